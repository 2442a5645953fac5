"""Servers with their TLS and SASL settings, and what the gates `certificates` and `sasl` find about them.

A server with another TLS mode cannot connect to the others. One with other access rules may accept
clients that the others refuse.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set

import msgspec

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.membership import members_to_check, why_unknown
from zkprov.checks.verdict import Evidence, GateResult, gate_result, in_short, listed
from zkprov.model.cluster.server import WILDCARDS, Server
from zkprov.model.host.certificates import GUARDS, Stores, client_tls, quorum_tls
from zkprov.model.host.disk_facts import Disk
from zkprov.model.release.release import Release
from zkprov.model.security.sasl import in_fips_mode
from zkprov.model.security.tls_mode import SUPER_DN


class ServerSecurity(msgspec.Struct, frozen=True):
    """A server with its settings and stores.

    `new`: whether it is a joiner; its settings then come from the inventory
    `release`, `id`: None if unknown
    `idle`: settings that were given as flags, although ZooKeeper reads them only from zoo.cfg
    `unseen`: why not all of its flags are known
    `outdated`: whether the running server may not have read these settings yet
    """

    label: str
    addresses: tuple[str, ...]
    settings: Mapping[str, str]
    stores: Stores
    release: Release | None = None
    new: bool = False
    id: int | None = None
    idle: Mapping[str, str] = {}
    unseen: str = ""
    outdated: bool = False

    @property
    def quorum(self) -> bool:
        return quorum_tls(self.settings)

    @property
    def clients(self) -> bool:
        return client_tls(self.settings)

    @property
    def accepts_both(self) -> bool:
        """Whether other servers can surely connect to it with and without TLS."""
        return not self.outdated and self.settings.get("portUnification", "").strip().lower() == "true"

    @property
    def wants_names(self) -> bool:
        """Whether its settings require that other servers' certificates contain their names."""
        return self.settings.get("ssl.quorum.hostnameVerification", "true").strip().lower() != "false"

    @property
    def compares_names(self) -> bool:
        """Whether it really compares these names.

        It does not in FIPS mode, the default from 3.9 on (measured on 3.9.5).
        """
        return self.wants_names and not in_fips_mode(self.settings, self.release)


class Finding(msgspec.Struct, frozen=True):
    """One finding about one server. `fails`: False for a warning, None if it is unknown."""

    server: str
    what: str
    remedy: str = ""
    fails: bool | None = True

    @property
    def evidence(self) -> Evidence:
        return Evidence(self.server, self.what)


def labels(servers: Sequence[ServerSecurity]) -> str:
    return listed(s.label for s in servers)


def findings_result(
    gate: str,
    found: Sequence[Finding],
    unread: Sequence[Evidence],
    passed: str,
    sources: tuple[str, ...],
    *,
    required: bool,
    to_know: str,
) -> GateResult:
    """Like `gate_result`, by findings. A pass also says the warnings."""
    failed = [f for f in found if f.fails]
    unknown = [f for f in found if f.fails is None]
    warned = tuple(f.evidence for f in found if f.fails is False)
    result = gate_result(
        gate,
        [f.evidence for f in failed],
        [*(f.evidence for f in unknown), *unread],
        "; ".join(filter(None, (passed, in_short(warned)))),
        sources,
        required=required,
        remedy=next((f.remedy for f in failed if f.remedy), ""),
        to_know=next((f.remedy for f in unknown if f.remedy), to_know),
    )
    return msgspec.structs.replace(result, warnings=warned)


def secured_members(
    topology: Topology, excused: Set[int] = frozenset(), without: int | None = None
) -> tuple[list[ServerSecurity], list[Evidence]]:
    """The members by their disks and flags, and evidence for each member whose disk was not read."""
    servers = []
    unread = []
    for server, facts in members_to_check(topology):
        if server.id == without:
            continue
        disk = facts.disk.value if facts else None
        if (facts is None or disk is None) and server.id in excused:
            continue
        if facts is None or disk is None:
            unread.append(why_unknown(server, facts, *((facts.disk,) if facts else ())))
        else:
            release = Release.read(facts.srvr.value.release) if facts.srvr.value else None
            addresses = addresses_of(server)
            idle = disk.flags.idle if disk.flags else {}
            servers.append(
                ServerSecurity(
                    facts.name,
                    addresses,
                    disk.effective,
                    disk.stores,
                    release,
                    id=server.id,
                    idle={k: v for k, v in idle.items() if k not in disk.settings},
                    unseen=_unseen(disk),
                    outdated=disk.active is not False
                    and disk.written_since is not False
                    and not disk.written_by_server,
                )
            )
    return servers, unread


def _unseen(disk: Disk) -> str:
    if disk.flags is not None:
        return disk.flags.unseen
    # a server that does not run gets its flags from its unit, and has none yet
    return "" if disk.active is False else "the flags of the running server are unknown"


def addresses_of(server: Server) -> tuple[str, ...]:
    """The names and addresses by which others reach the server."""
    return tuple(dict.fromkeys(a.host for a in server.addresses if a.host not in WILDCARDS))


def tls_mode_findings(servers: Sequence[ServerSecurity]) -> Iterator[Finding]:
    """Servers that differ in their use of TLS. Reports the joiner, otherwise the smaller group."""
    kinds = (
        ("connections between servers use", "sslQuorum", [s.quorum for s in servers]),
        ("clients connect with", "secureClientPort", [s.clients for s in servers]),
    )
    for what, setting, has in kinds:
        on = [s for s, tls in zip(servers, has, strict=True) if tls]
        off = [s for s, tls in zip(servers, has, strict=True) if not tls]
        if not on or not off:
            continue
        if setting == "sslQuorum" and changes_mode(servers):
            mixed = f"connections between servers use TLS on {labels(on)}, but not on {labels(off)}; all accept both"
            yield Finding(labels(servers), mixed, fails=False)
            continue
        news = all(s.new for s in on), all(s.new for s in off)
        odd, others = (on, off) if (news[0] if news[0] != news[1] else len(on) < len(off)) else (off, on)
        remedy = f"set {setting} equally in zoo.cfg of all members; then restart them one at a time, the leader last"
        if odd[0].new:
            remedy = f"set zkprov_posture of {odd[0].label} as the others have it"
        own, theirs = ("TLS", "no TLS") if odd is on else ("no TLS", "TLS")
        for server in odd:
            said = f"{what} {own}, but {theirs} on {labels(others)} ({setting})"
            # members get or lose the port for clients one after the other
            yield Finding(server.label, said, remedy, fails=server.new or setting == "sslQuorum")


def changes_mode(servers: Sequence[ServerSecurity]) -> bool:
    """Whether servers with and without TLS can connect to each other, as in a rolling change to TLS or back."""
    return len({s.quorum for s in servers}) > 1 and all(s.accepts_both for s in servers)


def access_findings(
    servers: Sequence[ServerSecurity],
    settings: Iterable[str],
    value: Callable[[ServerSecurity, str], str],
    remedy: Callable[[ServerSecurity, str], str],
) -> Iterator[Finding]:
    """Compare the access rules for clients. A joiner must have the same settings as a member.

    Members that differ only get a warning: they already take part, and a rolling restart may be in
    progress.
    """
    members = [s for s in servers if not s.new] or servers
    for setting in settings:
        usual = Counter(value(s, setting) for s in members).most_common(1)[0][0]
        others = [s for s in members if value(s, setting) == usual]
        for server in servers:
            own = value(server, setting)
            if own == usual or (server.new and any(own == value(m, setting) for m in members if m is not server)):
                continue
            what = f"{setting} is {own or 'unset'}, but {usual or 'unset'} on {labels(others)}"
            yield Finding(server.label, what, remedy(server, setting), fails=server.new)


def client_access_findings(servers: Sequence[ServerSecurity]) -> Iterator[Finding]:
    return access_findings(servers, GUARDS, _effective_value, _remedy)


def _effective_value(server: ServerSecurity, setting: str) -> str:
    found = server.settings.get(setting, "").strip()
    return found if setting == SUPER_DN else (found.lower() or GUARDS[setting])


def _remedy(server: ServerSecurity, setting: str) -> str:
    variable = {
        SUPER_DN: "zkprov_super_dn",
        "enforce.auth.enabled": "zkprov_enforce_auth",
        "enforce.auth.schemes": "zkprov_enforce_auth",
    }.get(setting, f"{setting} in zkprov_settings")
    if server.new:
        return f"set {variable} for the whole group as the members have it"
    return f"set {setting} equally in zoo.cfg of all members; then restart them one at a time, the leader last"
