"""Decides which servers belong in the connect string of clients, and at which addresses.

A client tries the servers of its connect string one after the other. So a member that is down does
little harm there. A server that may leave again does: a client that knows only such servers is lost.
Observers serve clients like voters, so they belong in the string too.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, ClientAddress, HostPort, Server, loopback
from zkprov.model.errors import NotHealthyError, Unsafe, ZkprovError
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.ledger_entries import GONE
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State
from zkprov.plan.step import StepKind

STATUS = "zkprov status"


class LastRun(msgspec.Struct, frozen=True):
    """The run in the ensemble's ledger. `head`: the number of its current step."""

    plan: Plan
    state: State
    head: int

    @property
    def is_open(self) -> bool:
        return self.state in OPEN_STATES


class Wanted(msgspec.Struct, frozen=True):
    """What the user asked for.

    `tls`: whether clients must use TLS; otherwise they do only where there is no other way
    `secure_at`: server name → where it serves TLS, for servers that do not report that
    """

    tls: bool = False
    voters_only: bool = False
    secure_at: Mapping[str, HostPort] = {}


class Listed(msgspec.Struct, frozen=True):
    """A server in the connect string. `at`: where remote clients reach it. `serves`: whether it serves now."""

    id: int
    name: str
    role: str
    at: str
    serves: bool


class LeftOut(msgspec.Struct, frozen=True):
    """A member that is not in the connect string, and why."""

    id: int
    name: str
    reason: str


class Servers(msgspec.Struct, frozen=True):
    """The result. `tls`: whether the ports are for TLS."""

    listed: tuple[Listed, ...]
    left_out: tuple[LeftOut, ...] = ()
    tls: bool = False
    warnings: tuple[str, ...] = ()


def why_no_string(health: Health) -> ZkprovError | None:
    """Why no connect string may be given: it could lead to the wrong ensemble, or to none."""
    incident = next((i for i in health.incidents if not i.weak and not i.foreign), None)
    if incident is not None:
        return Unsafe(f"no connect string is safe now: {incident.sentence}", remedy=STATUS)
    leader = health.gate(Gate.ONE_LEADER)
    if leader.verdict is not Verdict.PASS:
        kind = Unsafe if leader.unsafe and leader.verdict is Verdict.FAIL else NotHealthyError
        return kind(f"no connect string is certain now: {leader.summary}", remedy=leader.remedy or STATUS)
    if health.topology.live is None or health.spare < 0:
        return NotHealthyError("no quorum serves clients", remedy=STATUS)
    return None


def choose_servers(health: Health, run: LastRun | None, wanted: Wanted) -> Servers:
    """The servers for clients. `run`: the last run, read before the survey in `health`.

    Raises `NotHealthyError` if no member serves remote clients.
    """
    topology = health.topology
    members = topology.live.servers if topology.live else ()
    tls = wanted.tls or any(_needs_tls(m, topology, wanted) for m in members)
    listed: list[Listed] = []
    leaving: list[Listed] = []
    left_out: list[LeftOut] = []
    for member in members:
        facts = topology.member(member.id)
        name = _name(topology, member, run)
        at = _secure(member, facts, wanted) if tls else _plain(member, facts)
        reason = _why_left_out(health, member, run)
        if not reason and wanted.voters_only and not member.votes:
            reason = "it is an observer"
        if not reason and at is None:
            reason = _why_no_port(member, facts, tls)
        row = Listed(member.id, name, str(member.role), str(at or ""), bool(facts and facts.serving))
        if not reason:
            listed.append(row)
            continue
        left_out.append(LeftOut(member.id, name, reason))
        if at is not None and run is not None and run.is_open and _leaves(member, run.plan):
            leaving.append(row)
    if not listed and leaving:
        # the run replaces all members; until the first new one is confirmed, these are the ensemble
        listed = leaving
        left_out = [x for x in left_out if x.id not in {row.id for row in leaving}]
    if not listed:
        why = "; ".join(f"{x.name}: {x.reason}" for x in left_out)
        raise NotHealthyError(f"no member can be in the connect string ({why})", remedy=STATUS)
    return Servers(tuple(listed), tuple(left_out), tls, tuple(_warnings(health, listed)))


def client_addresses_differ(before: Members, after: Members) -> bool:
    """Whether clients need another connect string. Roles, and the ports between servers, do not matter to them."""

    def addresses(members: Members) -> set[tuple[str, ClientAddress | None, ClientAddress | None]]:
        return {(server.address.host, server.client, server.secure) for server in members.servers}

    return addresses(before) != addresses(after)


def _warnings(health: Health, listed: list[Listed]) -> list[str]:
    down = [f"{x.name} does not serve clients now; it stays in the string, and clients try the next server"
            for x in listed if not x.serves]  # fmt: skip
    if health.condition is Condition.UNSAFE:
        down.append(f"the ensemble is unsafe: {health.headline}")
    return down


def _name(topology: Topology, member: Server, run: LastRun | None) -> str:
    if topology.member(member.id) is None and run is not None:
        return run.plan.name_of(member.id)
    return topology.name_of(member.id)


def _why_left_out(health: Health, member: Server, run: LastRun | None) -> str:
    """Why clients should not know this member, in words; empty if they should."""
    topology = health.topology
    ledger = ledger_in(topology)
    if ledger and any(r.id == member.id and r.fate not in GONE for r in ledger.retired):
        return "its removal is recorded"
    at = client_of(member)
    others = topology.with_standing(ServerStanding.ROGUE, ServerStanding.STRANGER)
    if topology.member(member.id) is None and any(f.client == at and f.up for f in others):
        return f"another server answers at {at}"
    if run is None or not run.is_open:
        return ""
    if _leaves(member, run.plan):
        return f"run {run.plan.id} removes it"
    if member.id in run.plan.base.ids:
        return ""
    joining = [s.number for s in run.plan.steps
               if s.server == member.id and s.kind in (StepKind.ADMIT, StepKind.PROMOTE)]  # fmt: skip
    if joining and run.head <= max(joining):
        return f"run {run.plan.id} has not confirmed it yet (step {run.head} of {len(run.plan.steps)})"
    return "" if _in_sync(health, member.id) else f"run {run.plan.id} has added it, but it is not in sync now"


def _leaves(member: Server, plan: Plan) -> bool:
    return member.id in plan.base.ids and member.id not in plan.final.ids


def _in_sync(health: Health, server_id: int) -> bool:
    facts = health.topology.member(server_id)
    gate = health.gate(Gate.SYNCED)
    behind = {e.server for e in gate.evidence} if gate.verdict is Verdict.FAIL else set()
    return facts is not None and facts.serving and facts.name not in behind


# -- addresses


def _needs_tls(member: Server, topology: Topology, wanted: Wanted) -> bool:
    """Whether remote clients reach this member only with TLS."""
    facts = topology.member(member.id)
    return _plain(member, facts) is None and _secure(member, facts, wanted) is not None


def _plain(member: Server, facts: ServerFacts | None) -> HostPort | None:
    """Where remote clients are served without TLS."""
    if member.client is not None:
        at = client_of(member)
        return at and _remote(member, facts, _host(member.client), at.port)
    # the line of a static configuration has no client part; zoo.cfg has it
    settings = _settings(facts)
    port = _port(settings, "clientPort")
    if port is not None:
        return _remote(member, facts, settings.get("clientPortAddress", ""), port)
    asked = facts is not None and not settings and facts.address is None
    return facts.client if facts is not None and asked else None


def _secure(member: Server, facts: ServerFacts | None, wanted: Wanted) -> HostPort | None:
    """Where remote clients are served with TLS."""
    if member.secure is not None:
        return _remote(member, facts, _host(member.secure), member.secure.port)
    settings = _settings(facts)
    port = _port(settings, "secureClientPort")
    if port is not None:
        return _remote(member, facts, settings.get("secureClientPortAddress", ""), port)
    return wanted.secure_at.get(facts.name) if facts is not None else None


def _why_no_port(member: Server, facts: ServerFacts | None, tls: bool) -> str:
    if tls:
        return "it has no port for TLS" if _settings(facts) else "its port for TLS is unknown"
    return "its client port is unknown" if member.client is None else "it serves clients only on its own host"


def _host(at: ClientAddress) -> str:
    return at.host or ""


def _remote(member: Server, facts: ServerFacts | None, host: str, port: int) -> HostPort | None:
    """`host:port` with the server's own address in place of a wildcard; None for a port on its loopback only."""
    asked = facts.client if facts is not None else None
    own = member.address_at(asked.host if asked else "").host
    if own in WILDCARDS and facts is not None and facts.client is not None:
        own = facts.client.host
    if not host or host in WILDCARDS:
        host = own
    return None if host in WILDCARDS or (loopback(host) and not loopback(own)) else HostPort(host, port)


def _settings(facts: ServerFacts | None) -> dict[str, str]:
    """The server's settings: those of its process, and from zoo.cfg what the process does not report."""
    if facts is None:
        return {}
    disk = facts.disk.value.settings if facts.disk.value else {}
    return {**disk, **(facts.conf.value.settings if facts.conf.value else {})}


def _port(settings: Mapping[str, str], key: str) -> int | None:
    text = settings.get(key, "").strip()
    return int(text) if text.isdecimal() and 0 < int(text) < 65536 else None
