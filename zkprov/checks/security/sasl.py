"""The gate `sasl`: all servers authenticate to each other or none does, with equal access rules.

With DIGEST-MD5, FIPS mode must be off. ZooKeeper reports such faults only in its log, while a
joiner stays out or is accepted by only some of the members.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence, Set

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.security.findings import (
    Finding,
    ServerSecurity,
    access_findings,
    findings_result,
    labels,
    secured_members,
)
from zkprov.checks.verdict import Evidence, GateResult, Purpose, gate_result
from zkprov.model.cluster.server import Server
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.host.certificates import Stores
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import CONCERNS, Release
from zkprov.model.security.sasl import (
    ENABLED,
    FIPS,
    GUARDS,
    LEARNER,
    SERVER,
    SUPER_USER,
    client_sasl,
    in_fips_mode,
    is_true,
    quorum_sasl,
)

GATE = Gate.SASL
NO_SASL = "no SASL"
SOURCES = ("zoo.cfg on disk", "the running server's command line")
TO_KNOW = "give zkprov read access to zoo.cfg of every member"
SMALL_OBSERVER = next(c for c in CONCERNS if 4886 in c.issues)
_ROLL = "then restart them one at a time, the leader last"


def sasl(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Checks the members whose disks could be read. `excused` need not answer now."""
    servers, unread = secured_members(topology, excused)
    return _gate_result(servers, unread, _observers(topology, servers), required=purpose is Purpose.CHANGE)


def joiner_sasl(topology: Topology, host: InventoryHost, server: Server, excused: Set[int] = frozenset()) -> GateResult:
    """Checks the members and the joiner together. The joiner's settings come from the inventory."""
    servers, unread = secured_members(topology, excused, without=server.id)
    joiner = ServerSecurity(
        host.name,
        (),
        flags_of(host.jvm_flags).settings | host.posture_settings | host.settings,
        Stores(),
        Release.read(host.release or "") or max((s.release for s in servers if s.release), default=None),
        new=True,
        id=server.id,
    )
    found = [*_small_id(joiner, servers), *_observers(topology, [*servers, joiner])]
    return _gate_result([*servers, joiner], unread, found)


def _gate_result(
    servers: Sequence[ServerSecurity],
    unread: Sequence[Evidence],
    more: Sequence[Finding] = (),
    *,
    required: bool = True,
) -> GateResult:
    quorum = any(quorum_sasl(s.settings) for s in servers)
    clients = any(client_sasl(s.settings) for s in servers)
    if not quorum and not clients:
        # the gate `certificates` reports disks that were not read
        return gate_result(GATE, [], [], NO_SASL, SOURCES, required=required)
    # FIPS mode comes first: if it is on, no other check matters
    found = [*_fips(servers)]
    if not any(f.fails for f in found):
        found += [*_pairs(servers), *_provider(servers)]
        found += [*access_findings(servers, GUARDS, _guard_value, _guard_remedy), *(more if quorum else ())]
    which = " and ".join(w for w, on in (("quorum", quorum), ("client", clients)) if on)
    passed = f"{which} SASL on {len(servers)} servers"
    return findings_result(GATE, found, unread, passed, SOURCES, required=required, to_know=TO_KNOW)


def _fips(servers: Sequence[ServerSecurity]) -> Iterator[Finding]:
    """Check FIPS mode, in which DIGEST-MD5 does not work.

    Members alone only get a warning: they may use Kerberos, and only a restart would show the
    fault.
    """
    comes = any(s.new and quorum_sasl(s.settings) for s in servers)
    differ = {in_fips_mode(s.settings, s.release) for s in servers} == {True, False}
    for server in servers:
        if not in_fips_mode(server.settings, server.release) or not (comes or differ):
            continue
        why = f"is {server.settings[FIPS]}" if FIPS in server.settings else "is not set, which means true"
        what = f"{FIPS} {why}, so SASL with DIGEST-MD5 does not work"
        remedy = f"set {FIPS}=false in zoo.cfg of {server.label}" + ("" if server.new else f"; {_ROLL}")
        yield Finding(server.label, what, remedy, fails=comes)


def _hears(one: ServerSecurity, other: ServerSecurity) -> bool:
    """Whether `other` accepts `one` when that connects to it."""
    says = is_true(one.settings, LEARNER) and quorum_sasl(one.settings)
    asked = quorum_sasl(other.settings)
    return asked if says else not (asked and is_true(other.settings, SERVER))


def _pairs(servers: Sequence[ServerSecurity]) -> Iterator[Finding]:
    """Servers that would not accept each other. Reports the joiner, otherwise the smaller group."""
    kinds = [tuple(is_true(s.settings, k) for k in (ENABLED, LEARNER, SERVER)) for s in servers]
    members = [k for k, s in zip(kinds, servers, strict=True) if not s.new] or kinds
    usual = Counter(members).most_common(1)[0][0]
    others = [s for s, k in zip(servers, kinds, strict=True) if k == usual and not s.new]
    for server, kind in zip(servers, kinds, strict=True):
        if kind == usual:
            continue
        deaf = [o for o in servers if o is not server and not (_hears(server, o) and _hears(o, server))]
        what = f"quorum SASL is {_sasl_mode_text(kind)}, but {_sasl_mode_text(usual)} on {labels(others)} ({ENABLED})"
        remedy = _set_equally(server, "zkprov_quorum_sasl", f" ({_sasl_mode_text(usual)})")
        yield Finding(server.label, what, remedy, fails=bool(deaf))


def _sasl_mode_text(kind: tuple[bool, ...]) -> str:
    enabled, learner, server = kind
    if not enabled:
        return "disabled"
    if learner and server:
        return "enabled"
    return f"enabled, but not required by {'servers' if learner else 'learners' if server else 'any server'}"


def _provider(servers: Sequence[ServerSecurity]) -> Iterator[Finding]:
    on = [s for s in servers if client_sasl(s.settings)]
    off = [s for s in servers if not client_sasl(s.settings)]
    if not on or not off:
        return
    news = any(s.new for s in on)
    odd, others = (on, off) if news or (len(on) < len(off) and not any(s.new for s in off)) else (off, on)
    for server in odd:
        own, theirs = ("can", "cannot") if odd is on else ("cannot", "can")
        what = f"clients {own} authenticate with SASL, but {theirs} on {labels(others)} (authProvider.*)"
        yield Finding(server.label, what, _set_equally(server, "zkprov_client_sasl"), fails=server.new)


def _set_equally(server: ServerSecurity, variable: str, value: str = "") -> str:
    """`value`: what the members have, after a blank."""
    if server.new:
        return f"set {variable} for the whole group as the members have it{value}"
    return f"set this equally on all members; {_ROLL}"


def _guard_value(server: ServerSecurity, setting: str) -> str:
    return server.settings.get(setting, "").strip() or GUARDS[setting]


def _guard_remedy(server: ServerSecurity, setting: str) -> str:
    own = "zkprov_sasl_super and zkprov_sasl_user"
    return _set_equally(server, own if setting == SUPER_USER else "zkprov_enforce_auth")


def _small_id(joiner: ServerSecurity, members: Sequence[ServerSecurity]) -> Iterator[Finding]:
    """Refuse a joiner with a smaller id than a member if it requires SASL from other servers.

    Of two servers, the one with the larger id makes the connection. A member authenticates only to
    servers in its configuration, so the joiner would refuse it.
    """
    larger = [m for m in members if joiner.id is not None and m.id is not None and m.id > joiner.id]
    if larger and is_true(joiner.settings, SERVER):
        what = f"its id {joiner.id} is smaller than that of {labels(larger)}, so with quorum SASL it would refuse them"
        least = max(m.id or 0 for m in larger) + 1
        yield Finding(joiner.label, what, f"set zkprov_id of {joiner.label} to {least} or more, or remove it")


def _observers(topology: Topology, servers: Sequence[ServerSecurity]) -> list[Finding]:
    """Observers that could not return after a restart (ZOOKEEPER-4886).

    A voter with a larger id does not authenticate to them.
    """
    if topology.live is None:
        return []
    found = []
    for observer in sorted(topology.live.observers):
        own = next((s for s in servers if s.id == observer and not s.new), None)
        larger = [
            s
            for s in servers
            if s.id is not None and s.id > observer and s.release and SMALL_OBSERVER.concerns(s.release)
        ]
        if own is not None and larger and is_true(own.settings, SERVER):
            what = f"is an observer with a smaller id than {labels(larger)}: {SMALL_OBSERVER}"
            found.append(Finding(own.label, what, fails=False))
    return found
