"""The inventory's values for members, from what their ensemble and their hosts show. Their names are those of `InventoryHost`."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import ip_address
from typing import Any

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, loopback
from zkprov.model.config.zoo_cfg import RULES, SUPER_DIGEST, why_not_settable
from zkprov.model.disclosure import HIDDEN
from zkprov.model.host.certificates import client_tls, quorum_tls
from zkprov.model.host.server_setup import HostSetup, ServerSetup
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security import sasl
from zkprov.model.security.tls_mode import SUPER_DN, TlsMode
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.own_line import means_itself
from zkprov.operations.add_node.member_defaults import plain

Values = dict[str, Any]
"""Field of `InventoryHost` → its value."""
DEFAULTS: Values = {f.name: f.default for f in msgspec.structs.fields(InventoryHost)}
OTHER_INSTALL_DIR = "/opt/zookeeper-releases"
"""For hosts on which another tool has unpacked a release into the default of `zkprov_install_dir`."""
ADMIN_PORT = 8080
"""ZooKeeper's default for `admin.serverPort`."""
_OF_ONE_SERVER = re.compile(r"dataDir|dataLogDir|(client|secureClient)Port.*|peerType")
_REPORTED = ("tickTime", "initLimit", "syncLimit")
"""Settings that `conf` reports as they are in zoo.cfg. For others, it reports ZooKeeper's defaults too."""


class Member(msgspec.Struct, frozen=True):
    """A member of the ensemble, and what was found out about it.

    `name`: its name in the inventory
    `line`: its server line; None if no configuration could be read
    `facts`: what its ports answered
    `reach`: the address of its host from here; empty if the host is this machine
    `tunnel`: whether its ports are reached over SSH only, because its name does not resolve here
    `host`, `setup`: what its host showed, and the server there that is this member
    """

    name: str
    line: Server | None = None
    facts: ServerFacts | None = None
    reach: str = ""
    tunnel: bool = False
    host: HostSetup = HostSetup()
    setup: ServerSetup | None = None


class Given(msgspec.Struct, frozen=True):
    """What the operator said about access to the servers' ports: files on this machine, and a SASL user."""

    ca: str = ""
    sasl_user: str = ""


class Gap(msgspec.Struct, frozen=True):
    """Something that could not be determined.

    `servers`: their names in the inventory; empty for the whole ensemble
    `how`: how to fill it in
    `blind`: whether nothing is known of the server's files
    """

    servers: tuple[str, ...]
    what: str
    how: str
    blind: bool = False

    def __str__(self) -> str:
        text = f"{self.what}; {self.how}" if self.how else self.what
        return f"{', '.join(self.servers)}: {text}" if self.servers else text


class Secret(msgspec.Struct, frozen=True):
    """A password that zkprov needs, and never writes. `where`: where the operator puts it."""

    what: str
    where: str

    def __str__(self) -> str:
        return f"{self.what}: {self.where}"


class Security(msgspec.Struct):
    """How the members use TLS and SASL. `values`: for the whole group."""

    values: Values = {}
    gaps: list[Gap] = []
    secrets: list[Secret] = []

    def lacks(self, what: str, how: str) -> None:
        self.gaps.append(Gap((), what, how))


def values_of(member: Member, live: Members | None) -> Values:
    """What is known of one member. A value that equals the default is included, one that is unknown is not."""
    line = member.line
    facts = member.facts
    setup = member.setup
    own = setup.my_id if setup else None
    ident = line.id if line else own if own is not None else facts.id if facts else None
    found: Values = {"id": ident} if ident is not None else {}
    if line is not None:
        at = line.address_at(member.reach, facts.client.host if facts and facts.client else "")
        vague = at.host in WILDCARDS
        found |= {"address": member.reach if vague and member.reach else at.host}
        found |= {"quorum_port": at.quorum_port, "election_port": at.election_port, "role": line.role}
        if further := tuple(str(address) for address in line.addresses if address != at):
            found["further_addresses"] = further
        if live is not None and line.votes and (seat := live.seat(line.id)) is not None:
            found |= {"quorum_group": seat.group, "quorum_weight": seat.weight if seat.weight != 1 else None}
    found |= for_clients(member)
    if member.tunnel:
        found["tunnel"] = True
    if install_dir := _install_dir(member):
        found["install_dir"] = install_dir
    return found | (_on_host(setup) if setup and not setup.contained else _by_conf(facts))


def for_clients(member: Member) -> Values:
    """Where clients are served without TLS. An address that means all interfaces, or the member's own one, is left out."""
    line = member.line
    setup = member.setup
    settings = setup.settings if setup else {}
    host: str | None
    if line is not None and line.client is not None:
        port = line.client.port
        host = line.client.host
    elif settings.get("clientPort", "").isdigit():
        port = int(settings["clientPort"])
        host = settings.get("clientPortAddress")
    elif member.facts is not None and member.facts.client is not None and member.facts.up:
        port = member.facts.client.port
        host = None
    else:
        return {}
    return {"client_port": port, "client_host": None if host in (None, "", *WILDCARDS) else host}


def _by_conf(facts: ServerFacts | None) -> Values:
    """What `conf` says of a server whose host was not read."""
    settings = facts.conf.value.settings if facts and facts.conf.value else {}
    folders = {"data_dir": "dataDir", "data_log_dir": "dataLogDir"}
    return {
        f: settings[k].removesuffix("/version-2") for f, k in folders.items() if settings.get(k, "").startswith("/")
    }


def _on_host(setup: ServerSetup) -> Values:
    found: Values = {"config_dir": setup.config_dir, "user": setup.user, "java": setup.java or "java"}
    found |= {"data_dir": setup.data_dir, "data_log_dir": setup.data_log_dir, "log_dir": setup.log_dir}
    found |= {"unit": setup.unit, "heap": setup.heap}
    if not setup.zoo_cfg.endswith("/zoo.cfg"):
        # Kafka has its own files in that folder, so zkprov must never take it over or move it aside
        own = InventoryHost("", "", data_dir=setup.data_dir).own_config_dir if setup.data_dir else ""
        found |= {"config_file": setup.zoo_cfg, "config_dir": own}
    if (port := setup.settings.get("secureClientPort", "")).isdigit():
        found["secure_client_port"] = int(port)
    if setup.settings:
        found["admin_port"] = _admin_port(setup)
        address = setup.effective.get("admin.serverAddress", "")
        if address and address not in WILDCARDS and not loopback(address):
            found["admin_address"] = address
    return {field: value for field, value in found.items() if value != ""}


def _admin_port(setup: ServerSetup) -> int | None:
    """The port of the AdminServer; None if it has none, or could not open it."""
    settings = setup.effective
    port = settings.get("admin.serverPort", str(ADMIN_PORT))
    if settings.get("admin.enableServer", "true").strip().lower() == "false" or not port.isdigit():
        return None
    return int(port) if setup.ports is None or int(port) in {at.port for at in setup.ports} else None


def _install_dir(member: Member) -> str:
    """The folder for zkprov's releases; empty if the host was not read."""
    setup = member.setup
    if setup is None or setup.contained:
        return ""
    if setup.install_dir:
        return setup.install_dir
    if by_link := re.search(r"(?:\A|:)(/[^:]*?)/current/", setup.classpath):
        return by_link[1]
    return OTHER_INSTALL_DIR if member.host.install_dir_taken else DEFAULTS["install_dir"]


def running_release(member: Member) -> str:
    """The release that the member reports, otherwise that of its jars; empty if unknown."""
    if member.facts and member.facts.srvr.value:
        return member.facts.srvr.value.release
    return member.setup.release if member.setup else ""


def common_settings(members: Sequence[Member]) -> dict[str, str]:
    """The settings that all members have whose files were read, or that they report."""
    read = [m.setup.settings for m in members if m.setup and m.setup.settings]
    if not read:
        confs = [m.facts.conf.value.settings for m in members if m.facts and m.facts.conf.value]
        read = [{k: v for k, v in one.items() if k in _REPORTED} for one in confs]
    return {k: v for k, v in (read[0] if read else {}).items() if all(one.get(k) == v for one in read)}


def common_withheld(members: Sequence[Member]) -> dict[str, str]:
    """The real values of the hidden settings that all members have alike. Print them only through `public_value`."""
    read = [m.setup.withheld.revealed() for m in members if m.setup and m.setup.settings]
    return {k: v for k, v in (read[0] if read else {}).items() if all(one.get(k) == v for one in read)}


def hidden_settings(members: Sequence[Member]) -> list[str]:
    """`zkprov_kept_settings`: the settings of any member whose values an inventory must not have."""
    hidden = {key for m in members if m.setup for key, value in m.setup.settings.items() if HIDDEN in value}
    return sorted(key for key in hidden if key != SUPER_DIGEST and not why_not_settable(key))


def new_server_settings(common: Mapping[str, str], usual: Mapping[str, str], security: Values) -> dict[str, str]:
    """What a new server needs to have the members' settings. Hidden values stay as they are in `common`.

    `usual`: the settings that zkprov's template writes. `security`: see `security_of`
    """
    by_security = InventoryHost("", "", **security).posture_settings
    written = {**usual, **by_security}
    return {
        key: value
        for key, value in common.items()
        if key not in RULES
        and key != SUPER_DIGEST
        and not _OF_ONE_SERVER.fullmatch(key)
        and not why_not_settable(key, value)
        and plain(written.get(key, "")) != plain(value)
        and not (key.startswith("authProvider.") and value in by_security.values())
    }


def security_of(members: Sequence[Member], given: Given) -> Security:
    """How the members use TLS and SASL. It must be the same for all."""
    common = common_settings(members)
    read = [m.setup for m in members if m.setup and m.setup.settings]
    found = Security()
    for what, test in (("sslQuorum", quorum_tls), ("secureClientPort", client_tls), (sasl.ENABLED, sasl.quorum_sasl)):
        if len({test(one.settings) for one in read}) > 1:
            found.lacks(f"{what} differs between members", "set it equally on all members, then run this again")
            return found
    if quorum_tls(common):
        _add_tls(found, members, common, given)
    _add_sasl(found, read, common, given)
    logs_in = TlsMode(found.values.get("posture", TlsMode.PLAIN)).clients or "client_sasl" in found.values
    if common.get("enforce.auth.enabled", "").lower() == "true" and logs_in:
        found.values["enforce_auth"] = True
    if kept := hidden_settings(members):
        where = "they stay on the servers (zkprov_kept_settings); to change one, put it into zkprov_settings, vaulted"
        found.secrets.append(Secret(f"{', '.join(kept)} of zoo.cfg", where))
    return found


def _add_tls(found: Security, members: Sequence[Member], common: Mapping[str, str], given: Given) -> None:
    stores = {
        f: common.get(f"ssl.quorum.{k}.location", "")
        for f, k in (("key_store", "keyStore"), ("trust_store", "trustStore"))
    }
    if not all(store.startswith("/") for store in stores.values()):
        how = "set zkprov_posture, zkprov_key_store and zkprov_trust_store"
        found.lacks("the key and trust stores of the members", how)
        return
    values = found.values
    values |= {"posture": TlsMode.QUORUM, **stores}
    if not any(client_tls(m.setup.settings) for m in members if m.setup):
        return
    plain_ports = [for_clients(m) for m in members if m.line or m.setup]
    if any(at and not loopback(at["client_host"] or "") for at in plain_ports):
        values["posture"] = TlsMode.OPTIONAL
        return
    mode = TlsMode.TLS if any(plain_ports) else TlsMode.TLS_ONLY
    if not given.ca:
        how = f"add --ca-file FILE, or set zkprov_posture: {mode} and zkprov_ca_file"
        found.lacks("the CA of the members' certificates", how)
        return
    values["posture"] = mode
    if SUPER_DN in common:
        values["super_dn"] = common[SUPER_DN]


def _add_sasl(found: Security, read: Sequence[ServerSetup], common: Mapping[str, str], given: Given) -> None:
    values = found.values
    if any(one.kerberos for one in read):
        found.lacks("the members use Kerberos", "zkprov has no Kerberos: it reads the ensemble, but cannot add servers")
        return
    if sasl.quorum_sasl(common):
        user = next((one.quorum_user for one in read if one.quorum_user), "")
        values |= {"quorum_sasl": True, **({"quorum_sasl_user": user} if user else {})}
        where = "ZKPROV_QUORUM_SASL_PASSWORD; only new servers need it"
        found.secrets.append(Secret("the SASL password of the servers", where))
    if given.sasl_user:
        values |= {"client_sasl": True, "sasl_user": given.sasl_user}
        values["sasl_super"] = common.get(sasl.SUPER_USER, "") == given.sasl_user
    elif sasl.client_sasl(common):
        found.lacks("zkprov's own SASL user", "if clients must log in, add --sasl-user NAME")


_HOST_NAME = re.compile(r"(?!-)[A-Za-z0-9-]{1,63}(\.[A-Za-z0-9-]{1,63})*")


def named(members: Sequence[Member]) -> tuple[Member, ...]:
    """The members with their names for an inventory.

    That is the name in the server line, otherwise what the host calls itself, otherwise its address. Servers that would
    have equal names are called `zk` and their id.
    """
    names = [_name(m) for m in members]
    counts = Counter(names)
    if any(counts[name] > 1 for name in names):
        names = [f"zk{_id(m, n)}" for n, m in enumerate(members, 1)]
    return tuple(msgspec.structs.replace(m, name=name) for m, name in zip(members, names, strict=True))


def _name(member: Member) -> str:
    address = member.line.address_at(member.reach).host if member.line else member.reach
    if address and address not in WILDCARDS and not loopback(address) and not is_ip(address):
        return address
    own = member.host.hostname
    return own if _HOST_NAME.fullmatch(own) and own != "localhost" else address


def _id(member: Member, otherwise: int) -> int:
    if member.line:
        return member.line.id
    return member.setup.my_id if member.setup and member.setup.my_id is not None else otherwise


def is_ip(host: str) -> bool:
    try:
        return bool(ip_address(host.partition("%")[0]))
    except ValueError:
        return False


def members_on_disks(servers: Iterable[ServerSetup | None]) -> Members | None:
    """The newest configuration in the files of these servers. For an ensemble that reports none, because it has no quorum."""
    found = [s.acting.members for s in servers if s and s.acting and s.acting.members.servers]
    return max(found, key=lambda m: m.version, default=None)


def line_by_others(member: Member, members: Sequence[Member]) -> Server | None:
    """The member's line. If its own file has an address such as 0.0.0.0, the one on which the files of the others agree."""
    line = member.line
    own = members_on_disks([member.setup])
    if line is None or own is None or (written := own.get(line.id)) is None or not means_itself(written, own):
        return line
    others = [found for other in members if other is not member and (found := members_on_disks([other.setup]))]
    known = {theirs.addresses for found in others if (theirs := found.get(line.id))}
    return msgspec.structs.replace(line, addresses=known.pop()) if len(known) == 1 else line


def line_of(host: InventoryHost, live: Members, there: HostSetup, by_port: int | None) -> Server | None:
    """The member that runs on a host of the inventory, even if some of its values there are wrong. None if it runs none.

    `by_port`: the id of the member that answered at the host's client port
    """
    at = [s for s in live.servers if host.address in {a.host for a in s.addresses}]
    if len(at) > 1:
        exact = [s for s in at if host.is_server(s)] or [s for s in at if s.id == host.id]
        at = exact if len(exact) == 1 else [s for s in at if s.id == by_port]
    if len(at) == 1:
        return at[0]
    if by_port is not None and (line := live.get(by_port)):
        return line
    ours = [line for line in live.servers if any(runs_member(one, line) for one in there.servers)]
    return ours[0] if len(ours) == 1 else None


def runs_member(server: ServerSetup, line: Server) -> bool:
    """Whether the server's files say that it is the member with this line."""
    own = server.acting.members.get(server.my_id) if server.acting and server.my_id is not None else None
    return own is not None and own.id == line.id and own.same_place(line)
