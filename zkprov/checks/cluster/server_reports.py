"""What one server says of itself: its configuration, its mode, its epoch, its history, and which member it is."""

from __future__ import annotations

from functools import lru_cache

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, loopback
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Mode, ServerFacts


def own_list(facts: ServerFacts) -> Members | None:
    """The configuration that a server uses, as far as known: by its own report, otherwise by its disk."""
    reported = reported_list(facts)
    return list_on_disk(facts) if reported is None else reported


def reported_list(facts: ServerFacts) -> Members | None:
    """The configuration that a server reports.

    `/zookeeper/config` is a znode, and for a static configuration it may show that of the former
    leader. `conf` is about the server itself. Measured on 3.9.5: restarted with five members, a
    server shows the three of its snapshot in the znode.
    """
    there = facts.config.value
    own = facts.conf.value.members if facts.conf.value else None
    if there is not None and (static := _static_in_force(facts)) is not None:
        return static
    if there is not None and (there.version or own is None or own.version or not own.servers):
        return there
    return own


def _static_in_force(facts: ServerFacts) -> Members | None:
    """The static configuration of a server that runs without `reconfigEnabled`; None if it has another one, or that is unknown.

    If such a server leads, its znode still has the configuration from before its restart.
    """
    disk = facts.disk.value
    if disk is None or disk.reconfig_enabled:
        return None
    own = facts.conf.value.members if facts.conf.value else None
    if own is None and disk.written_since is False:
        own = list_on_disk(facts)
    return own if own is not None and own.servers and not own.version else None


def member_at(live: Members, facts: ServerFacts) -> Server | None:
    """The member that this server is.

    It is found by its endpoint, otherwise by its id, if its own configuration gives our address to
    that id. The id alone is enough only if our configuration has no endpoint for it and the server
    shows no configuration. Ids are small, and every ensemble has a 1.
    """
    for member in live.servers:
        if is_at(facts, member):
            return member
    named = live.get(facts.id) if facts.id is not None else None
    if named is None:
        return None
    own = own_list(facts)
    if own is None:
        elsewhere = facts.address is not None and facts.address not in named.addresses
        return named if client_of(named) is None and not elsewhere else None
    return named if same_server(own.get(named.id), named) else None


def is_at(facts: ServerFacts, member: Server) -> bool:
    """Whether the server was asked at the member's client endpoint.

    If the member's line has no endpoint for remote clients (TLS), its host is enough, unless the
    server's own configuration has it elsewhere.
    """
    if facts.client is not None and client_of(member) == facts.client:
        return True
    if len(member.addresses) > 1 and client_of(member) is not None and facts.client in member.client_endpoints:
        return True
    if facts.address is None or facts.address not in member.addresses:
        return False
    own = own_list(facts)
    return own is None or member.id not in own.ids or same_server(own.get(member.id), member)


def expected_elsewhere(facts: ServerFacts) -> bool:
    """Whether a member that is down has another address in the inventory than in the configuration."""
    asked = facts.srvr.source.partition("@")[2]
    return not facts.up and facts.client is not None and asked not in ("", str(facts.client))


def same_server(one: Server | None, other: Server | None) -> bool:
    return one is not None and other is not None and bool(set(one.addresses) & set(other.addresses))


def has_list_on_disk(facts: ServerFacts, members: Members) -> bool:
    """Whether a server's disk has this configuration at this version, and no newer one waits in `.next`."""
    disk = facts.disk.value
    if disk is None or disk.acting is None or not disk.acting.members.same_config(members):
        return False
    return disk.next is None or disk.next.members.version <= members.version


def reports_mode(facts: ServerFacts) -> bool:
    """Whether a server reports if it leads."""
    return bool(facts.srvr.value or facts.leader.value or "zk_server_state" in (facts.mntr.value or {}))


def leads(facts: ServerFacts) -> bool:
    """Whether a server claims to lead. One that serves alone does."""
    if facts.srvr.value:
        return facts.srvr.value.mode in (Mode.LEADER, Mode.STANDALONE)
    if facts.mntr.value and "zk_server_state" in facts.mntr.value:
        return facts.mntr.value["zk_server_state"] in ("leader", "standalone")
    return facts.leader.value is not None and facts.leader.value.is_leading


def epoch_of(facts: ServerFacts) -> int | None:
    if facts.zabstate.value:
        return facts.zabstate.value.epoch
    return facts.srvr.value.epoch if facts.srvr.value else None


def list_on_disk(facts: ServerFacts) -> Members | None:
    return facts.disk.value.acting.members if facts.disk.value and facts.disk.value.acting else None


def names_us(own: Members | None, live: Members) -> tuple[int, ...]:
    """The ids of our members that another server's configuration has at our addresses."""
    if own is None:
        return ()
    both = (s.id for s in own.servers if (m := live.get(s.id)) is not None and set(m.addresses) & set(s.addresses))
    return tuple(both)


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
    return HostPort(server.address.host if host is None or host in WILDCARDS else host, server.client.port)


def reported_release(facts: ServerFacts) -> Release | None:
    """The release that a server reports."""
    return Release.read(
        facts.srvr.value.release if facts.srvr.value else (facts.mntr.value or {}).get("zk_version", "")
    )


def is_standalone(facts: ServerFacts) -> bool:
    """Whether a server reports that it serves alone."""
    said = facts.srvr.value.mode if facts.srvr.value else (facts.mntr.value or {}).get("zk_server_state")
    return said == Mode.STANDALONE


def predates_reconfig(facts: ServerFacts) -> bool:
    """Whether the server runs a release before 3.5.

    It uses its zoo.cfg as of its start, and reports the configuration nowhere else.
    """
    release = reported_release(facts)
    return release is not None and not release.has_reconfig and facts.serving and not is_standalone(facts)


def list_in_force(facts: ServerFacts) -> Members | None:
    """The configuration that a server uses, as it reports it.

    Before 3.5, that in zoo.cfg, if the file was not written since the server was started.
    """
    disk = facts.disk.value
    if facts.config.value is not None or disk is None or disk.acting is None or not predates_reconfig(facts):
        return reported_list(facts) if facts.config.value is not None else None
    return disk.acting.members if disk.written_since is False else None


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
    former, later = (one, right.czxid) if left.czxid < right.czxid else (other, left.czxid)
    return had_reached(former, later)


def had_reached(facts: ServerFacts, czxid: int) -> bool:
    """Whether the server had reached `czxid` before it was asked for its identity."""
    srvr = facts.srvr
    return srvr.value is not None and srvr.value.zxid >= czxid and srvr.at <= facts.identity.asked
