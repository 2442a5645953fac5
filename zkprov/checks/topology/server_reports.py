"""What one server says of itself: its configuration, its mode, its epoch, its history, and which member it is."""

from __future__ import annotations

from functools import lru_cache

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, loopback
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import FactOutcome, Mode, ServerFacts


def own_config(facts: ServerFacts) -> Members | None:
    """The configuration that a server uses, as far as known: by its own report, otherwise by its disk."""
    reported = reported_config(facts)
    return config_on_disk(facts) if reported is None else reported


def reported_config(facts: ServerFacts) -> Members | None:
    """The configuration that a server reports.

    `/zookeeper/config` is a znode, and for a static configuration it may show that of the former
    leader. `conf` is about the server itself. Measured on 3.9.5: restarted with five members, a
    server shows the three of its snapshot in the znode.
    """
    by_znode = facts.config.value
    by_conf = config_by_conf(facts)
    if by_znode is None:
        return by_conf
    static = _static_in_force(facts)
    if static is not None:
        return static
    if not by_znode.version and is_static(by_conf):
        return by_conf
    return by_znode


def config_by_conf(facts: ServerFacts) -> Members | None:
    """The configuration in the server's answer to `conf`."""
    return facts.conf.value.members if facts.conf.value else None


def is_static(config: Members | None) -> bool:
    """Whether the configuration has servers, but no version."""
    return config is not None and bool(config.servers) and not config.version


def _static_in_force(facts: ServerFacts) -> Members | None:
    """The static configuration of a server that runs without `reconfigEnabled`; None if it has another one, or that is unknown.

    If such a server leads, its znode still has the configuration from before its restart.
    """
    disk = facts.disk.value
    if disk is None or disk.reconfig_enabled:
        return None
    own = config_by_conf(facts)
    if own is None and disk.written_since is False:
        own = config_on_disk(facts)
    return own if is_static(own) else None


def member_at(live: Members, facts: ServerFacts) -> Server | None:
    """The member that this server is.

    It is found by its endpoint, otherwise by its id, if its own configuration gives our address to
    that id. The id alone is enough only if our configuration has no endpoint for it and the server
    shows no configuration. Ids are small, and every ensemble has a 1.
    """
    for member in live.servers:
        if is_at(facts, member):
            return member

    member_with_id = live.get(facts.id) if facts.id is not None else None
    if member_with_id is None:
        return None
    own = own_config(facts)
    if own is not None:
        return member_with_id if same_server(own.get(member_with_id.id), member_with_id) else None

    is_elsewhere = facts.address is not None and facts.address not in member_with_id.addresses
    if is_elsewhere or client_of(member_with_id) is not None:
        return None
    return member_with_id


def is_at(facts: ServerFacts, member: Server) -> bool:
    """Whether the server was asked at the member's client endpoint.

    If the member's line has no endpoint for remote clients, its host is enough, unless the
    server's own configuration has it elsewhere.
    """
    if facts.client is not None and client_of(member) == facts.client:
        return True
    if len(member.addresses) > 1 and client_of(member) is not None and facts.client in member.client_endpoints:
        return True
    if facts.address not in member.addresses and facts.listed_as not in member.addresses:
        return False
    own = own_config(facts)
    return own is None or member.id not in own.ids or same_server(own.get(member.id), member)


def expected_elsewhere(facts: ServerFacts) -> bool:
    """Whether a member that is down has another address in the inventory than in the configuration."""
    return not facts.up and facts.client is not None and facts.srvr.place not in ("", str(facts.client))


def is_at_client_port(facts: ServerFacts, server: Server) -> bool:
    """Whether the server was asked at the client endpoint of this line, or at the port that its container publishes for that.

    A line without such an endpoint, as with `clientPort` in zoo.cfg, agrees with any port.
    """
    endpoint = client_of(server)
    if endpoint is None or facts.client is None:
        return endpoint is None
    published = (facts.disk.value.published if facts.disk.value else None) or {}
    return facts.client == endpoint or facts.client.port == published.get(endpoint.port)


def same_server(one: Server | None, other: Server | None) -> bool:
    """Whether two server lines have an address in common."""
    return one is not None and other is not None and bool(set(one.addresses) & set(other.addresses))


def has_config_on_disk(facts: ServerFacts, members: Members) -> bool:
    """Whether a server's disk has this configuration at this version, and no newer one waits in `.next`."""
    disk = facts.disk.value
    if disk is None or disk.start_config is None or not disk.start_config.members.same_config(members):
        return False
    return disk.next is None or disk.next.members.version <= members.version


def reports_mode(facts: ServerFacts) -> bool:
    """Whether a server reports if it leads."""
    return reported_mode(facts) is not None or facts.leader.value is not None


def leads(facts: ServerFacts) -> bool:
    """Whether a server claims to lead. One that serves alone does."""
    mode = reported_mode(facts)
    if mode is not None:
        return mode in (Mode.LEADER, Mode.STANDALONE)
    return facts.leader.value is not None and facts.leader.value.is_leading


def epoch_of(facts: ServerFacts) -> int | None:
    if facts.zabstate.value:
        return facts.zabstate.value.epoch
    return facts.srvr.value.epoch if facts.srvr.value else None


def config_on_disk(facts: ServerFacts) -> Members | None:
    return facts.disk.value.start_config.members if facts.disk.value and facts.disk.value.start_config else None


def our_ids_in(own: Members | None, live: Members) -> tuple[int, ...]:
    """The ids of our members that another server's configuration has at our addresses."""
    if own is None:
        return ()
    return tuple(server.id for server in own.servers if same_server(server, live.get(server.id)))


@lru_cache(maxsize=4096)
def client_of(server: Server) -> HostPort | None:
    """Where clients reach a member: its client part, or its first address if that part has a wildcard.

    None if the line does not say where remote clients are served. Then it has no client part, or
    one on loopback although the server has another address (TLS). All members may have the same
    client part on loopback.
    """
    if server.client is None:
        return None
    host = server.client.host
    if host is not None and loopback(host) and not loopback(server.address.host):
        return None
    if host is None or host in WILDCARDS:
        host = server.address.host
    return HostPort(host, server.client.port)


def reported_release(facts: ServerFacts) -> Release | None:
    if facts.srvr.value:
        return Release.read(facts.srvr.value.release)
    return Release.read((facts.mntr.value or {}).get("zk_version", ""))


def is_standalone(facts: ServerFacts) -> bool:
    """Whether a server reports that it serves alone."""
    return reported_mode(facts) == Mode.STANDALONE


def reported_mode(facts: ServerFacts) -> str | None:
    """The mode by `srvr`, otherwise by `mntr`; None if the server reports none."""
    if facts.srvr.value:
        return facts.srvr.value.mode
    return (facts.mntr.value or {}).get("zk_server_state")


def predates_reconfig(facts: ServerFacts) -> bool:
    """Whether the server runs a release before 3.5.

    It uses its zoo.cfg as of its start, and reports the configuration nowhere else.
    """
    release = reported_release(facts)
    return release is not None and not release.has_reconfig and facts.serving and not is_standalone(facts)


def config_in_force(facts: ServerFacts) -> Members | None:
    """The configuration that a server uses, as it reports it.

    Before 3.5, that in zoo.cfg, if the file was not written since the server was started.
    """
    if facts.config.value is not None:
        return reported_config(facts)
    if leads_with_empty_znode(facts):
        return _static_in_force(facts)
    disk = facts.disk.value
    if disk is not None and disk.written_since is False and predates_reconfig(facts):
        return config_on_disk(facts)
    return None


def leads_with_empty_znode(facts: ServerFacts) -> bool:
    """Whether a leader has no members in `/zookeeper/config`, although its release has that znode.

    Without `reconfigEnabled`, only followers fill it. A leader keeps that of its snapshot, which is empty if a standalone
    server or 3.4 has written it. Debian's package starts a standalone server when it is installed.
    """
    return facts.config.outcome is FactOutcome.ABSENT and leads(facts) and not predates_reconfig(facts)


def two_histories(one: ServerFacts, other: ServerFacts) -> bool:
    """Whether the identities of two servers cannot belong to one history. Different paths prove nothing.

    A znode that is never deleted is created once. Any other may be deleted and recreated, and a
    server that lags behind shows the older creation. It cannot do so once it is past the newer one.
    """
    left = one.identity.value
    right = other.identity.value
    if left is None or right is None or left.path != right.path or left == right:
        return False
    if left.lasting or left.czxid == right.czxid:
        return True
    if left.czxid < right.czxid:
        return had_reached(one, right.czxid)
    return had_reached(other, left.czxid)


def had_reached(facts: ServerFacts, czxid: int) -> bool:
    """Whether the server had reached `czxid` before it was asked for its identity."""
    srvr = facts.srvr
    return srvr.value is not None and srvr.value.zxid >= czxid and srvr.at <= facts.identity.asked


def number_in(mntr: dict[str, str], key: str) -> int | None:
    """The whole number that `mntr` has under `key`; None if there is none."""
    try:
        return int(float(mntr[key]))
    except (KeyError, ValueError, OverflowError):
        return None


def uptime_s(facts: ServerFacts) -> float | None:
    """Seconds since the server's last start, election or change of role, including its sync; None if unknown."""
    uptime_ms = number_in(facts.mntr.value or {}, "zk_uptime")
    return None if uptime_ms is None else uptime_ms / 1000
