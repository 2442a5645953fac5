"""The document of `status` and `check`. Its keys are stable, and described by JSON Schema (docs/schema)."""

from __future__ import annotations

import re

import msgspec

from zkprov.checks.cluster.due_restart import uncompared_notes
from zkprov.checks.cluster.newcomers import ledger_of, pause_reason
from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.gate_names import label_of
from zkprov.checks.health import Condition, Health
from zkprov.checks.incidents.incident import Incident, Shape
from zkprov.checks.incidents.sides import SplitSide
from zkprov.checks.overall import Overall, Severity, is_fragile
from zkprov.checks.silence.absent_members import suggest_bringing_back
from zkprov.checks.topology.releases import table_age_notes
from zkprov.checks.topology.shared_addresses import shared_address_notes
from zkprov.checks.topology.topology import ServerStanding
from zkprov.checks.verdict import GateResult, Hazard, Verdict
from zkprov.engine.journal.events import rfc3339
from zkprov.model.suggestion import Advice, Suggestions
from zkprov.model.survey.facts import FactOutcome, ServerFacts
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.survey.znode_stats import Compared
from zkprov.reports.status.advice import status_advice
from zkprov.reports.status.dependent_rows import DependentRow, dependent_rows
from zkprov.reports.status.run_advice import RunsHere
from zkprov.reports.status.run_row import RunRow, run_row
from zkprov.reports.status.server_rows import ServerRow, is_rogue, server_row, unasked_row
from zkprov.reports.status.zone_row import ZoneRow, zone_row

ANY_RUN = re.compile(r'(\{"run":"[\w-]{1,40}","state":"[a-z]{1,20}","head":\d{1,4}),')


class EnsembleRow(msgspec.Struct, frozen=True):
    """The verdict and what it rests on. `spare`: voters that may fail, −1 without quorum. `config_version` in hex.

    `groups`: of a list with groups, who votes in which: `{1*3,2}`, with the weights that are not 1; only those that count.
    `indispensable`: of a list with groups, the voters that every quorum needs.
    `sole_quorum`: the voter that is a quorum without the other voters.
    `histories`: what the permanent znode is → the servers that hold it. `clients_beside`: client sessions on rogues.
    `run`: the last run as JSON, with `run` (its id), `state` and `head` (its step).
    `unfinished`: the id of a run that was interrupted and has not been resumed or aborted.
    `quorum`: whether clients can write. `severity`: what `check --output nagios` reports.
    `zones`: null if no host has a zone, or if the members are unknown.
    """

    name: str
    verdict: Condition
    headline: str
    leaders: list[int]
    epoch: int | None
    config_version: str | None
    members: list[int]
    voters: list[int]
    observers: list[int]
    newcomers: dict[str, float]
    rogues: list[str]
    strangers: list[str]
    histories: dict[str, list[str]]
    clients_beside: int
    spare: int
    asked: int
    answered: int
    took_s: float
    uuid: str | None
    paused: str | None
    run: str | None
    groups: dict[int, str] = {}
    indispensable: list[str] = []
    sole_quorum: str | None = None
    unfinished: str | None = None
    quorum: QuorumState = QuorumState.UNKNOWN
    severity: Severity = Severity.UNKNOWN
    zones: ZoneRow | None = None

    @property
    def overall(self) -> Overall:
        """The verdict from which this row was made."""
        fragile = is_fragile(self.verdict, len(self.voters), self.spare)
        return Overall(self.verdict, self.quorum, self.unfinished is not None, fragile)


class SideRow(msgspec.Struct, frozen=True):
    """One side of an incident: who acts as one ensemble. `leader`: its name. `zxid`: the highest shown. `clients`: sessions on it."""

    name: str
    ids: list[int]
    servers: list[str]
    leader: str | None
    leader_id: int | None
    epoch: int | None
    zxid: str
    members: list[int]
    config_version: str | None
    history: str | None
    clients: int


class IncidentRow(msgspec.Struct, frozen=True):
    """A shape of a second, a lost or a stuck ensemble. `foreign`: it has nothing of ours, at hosts of the inventory.

    `weak`: writes go on all the same, so the verdict is degraded, and not unsafe.
    """

    shape: Shape
    sentence: str
    sides: list[SideRow]
    evidence: list[str]
    next: Suggestions
    foreign: bool
    weak: bool


class GateRow(msgspec.Struct, frozen=True):
    gate: str
    verdict: Verdict
    required: bool
    unsafe: bool
    summary: str
    evidence: list[str]
    sources: list[str]
    remedy: Advice
    warnings: list[str] = []
    hazards: list[str] = []
    """The kind of each warning that will become an outage or lose data."""

    @property
    def label(self) -> str:
        return label_of(self.gate)

    @property
    def is_problem(self) -> bool:
        """Whether the gate fails, or is required and unknown."""
        return self.verdict is Verdict.FAIL or (self.verdict is not Verdict.PASS and self.required)


class RetiredRow(msgspec.Struct, frozen=True):
    id: int
    host: str
    since_ms: int
    where: str
    fate: str


class StatusDocument(msgspec.Struct, frozen=True):
    """`zkprov status` and `zkprov check`. `time`: when the look was begun, RFC 3339. `trees`: with `--trees`.

    `notes`: about zkprov itself, and how it found the servers; they never change the verdict.
    """

    ensemble: EnsembleRow
    servers: list[ServerRow]
    gates: list[GateRow]
    retired: list[RetiredRow]
    next: Suggestions
    incidents: list[IncidentRow] = []
    time: str = ""
    trees: Compared | None = None
    dependents: list[DependentRow] = []
    notes: list[str] = []
    open_run: RunRow | None = None
    format: int = 1

    @property
    def cause_lines(self) -> list[str]:
        return [f"{server.name}: {server.cause.text}" for server in self.servers if server.cause]


def status_document(health: Health, trees: Compared | None = None, here: RunsHere | None = None) -> StatusDocument:
    """Everything that `status` reports. The text for people has nothing that is not in here."""
    topology = health.topology
    survey = health.topology.survey
    members = topology.live.servers if topology.live else ()
    ledger = ledger_of(survey)
    retired = ledger.retired if ledger else ()

    rows = [server_row(facts, health) for facts in survey.servers if not _idle(facts, health)]
    rows += [unasked_row(server) for server in members if topology.member(server.id) is None]
    advice = tuple(status_advice(health, here or RunsHere()))
    # without a quorum, a gate would advise a manual start; `advice` starts the servers in a safe order
    manual_start = suggest_bringing_back(topology) if health.overall.quorum is QuorumState.LOST else None
    gates = [msgspec.structs.replace(gate, next=advice) if gate.next == manual_start else gate for gate in health.gates]
    return StatusDocument(
        ensemble=_ensemble_row(health),
        servers=sorted(rows, key=lambda r: (r.id is None, r.id or 0, r.name)),
        gates=[gate_row(gate) for gate in gates],
        retired=[_retired_row(entry) for entry in retired],
        next=tuple(advice),
        incidents=[_incident(i) for i in health.incidents],
        time=rfc3339(survey.began),
        trees=trees,
        dependents=dependent_rows(topology),
        notes=shared_address_notes(survey) + table_age_notes(survey.began) + uncompared_notes(topology),
        open_run=run_row(health),
    )


def _ensemble_row(health: Health) -> EnsembleRow:
    topology = health.topology
    survey = topology.survey
    live = topology.live
    ledger = ledger_of(survey)
    ours = [leader for leader in health.leaders if not leader.stranger]
    strangers = topology.with_standing(ServerStanding.STRANGER)
    outsiders = topology.with_standing(ServerStanding.ROGUE, ServerStanding.STRANGER)
    rogues = [facts for facts in outsiders if is_rogue(facts, health)]
    overall = health.overall
    return EnsembleRow(
        name=survey.ensemble,
        verdict=overall.condition,
        headline=health.headline or _leader_text(health),
        leaders=[leader.id for leader in ours if leader.id is not None],
        epoch=ours[0].epoch if len(ours) == 1 else None,
        config_version=live.version_hex if live else None,
        members=sorted(live.ids) if live else [],
        voters=sorted(live.voters) if live else [],
        observers=sorted(live.observers) if live else [],
        newcomers={str(n.id): round(n.left_s, 1) for n in health.known_newcomers},
        rogues=[topology.id_and_name(facts) for facts in rogues],
        strangers=[topology.id_and_name(facts) for facts in strangers if facts not in rogues],
        histories=_histories(health),
        clients_beside=sum(len(facts.cons.value) for facts in rogues if facts.cons.value),
        spare=health.spare,
        asked=sum(facts.client is not None and not _is_gone(facts, health) for facts in survey.servers),
        answered=sum(facts.up for facts in survey.servers),
        took_s=survey.took,
        uuid=ledger.uuid if ledger else None,
        paused=pause_reason(topology),
        run=_run(ledger.run) if ledger else None,
        groups=live.seated if live else {},
        indispensable=[topology.name_of(voter) for voter in live.indispensable] if live and live.groups else [],
        sole_quorum=topology.name_of(live.sole_quorum) if live and live.sole_quorum is not None else None,
        unfinished=ledger.open_run.run if overall.unfinished and ledger and ledger.open_run else None,
        quorum=overall.quorum,
        severity=overall.severity,
        zones=zone_row(health),
    )


def _retired_row(entry: Retired) -> RetiredRow:
    return RetiredRow(id=entry.id, host=entry.host, since_ms=entry.since_ms, where=entry.where, fate=entry.fate)


def _incident(incident: Incident) -> IncidentRow:
    return IncidentRow(
        shape=incident.shape,
        sentence=incident.sentence,
        sides=[_side(side) for side in incident.sides],
        evidence=[str(line) for line in incident.evidence],
        next=incident.steps,
        foreign=incident.foreign,
        weak=incident.weak,
    )


def _side(side: SplitSide) -> SideRow:
    return SideRow(
        name=side.name,
        ids=sorted(side.ids),
        servers=list(side.servers),
        leader=side.leader or None,
        leader_id=side.leader_id,
        epoch=side.epoch,
        zxid=f"{side.zxid:#x}",
        members=sorted(side.members.ids) if side.members else [],
        config_version=side.members.version_hex if side.members else None,
        history=side.identity.tag if side.identity else None,
        clients=len(side.clients),
    )


def _histories(health: Health) -> dict[str, list[str]]:
    """History → the servers that hold it."""
    holders: dict[str, list[str]] = {}
    for facts in health.topology.with_standing(ServerStanding.MEMBER, ServerStanding.JOINER, ServerStanding.ROGUE):
        value = facts.identity.value
        if value is not None:
            history = f"{value.tag}: {value.path} of {rfc3339(value.ctime_ms / 1000)}"
        elif facts.identity.outcome is FactOutcome.ABSENT and facts.serving:
            history = "none: no permanent znode"
        else:
            continue
        holders.setdefault(history, []).append(health.topology.id_and_name(facts))
    return holders


def gate_row(gate: GateResult) -> GateRow:
    return GateRow(
        gate=gate.gate,
        verdict=gate.verdict,
        required=gate.required,
        unsafe=gate.unsafe,
        summary=gate.summary,
        evidence=[str(line) for line in (*gate.evidence, *gate.warnings)],
        sources=list(gate.sources),
        remedy=Advice(gate.next),
        warnings=[str(warning) for warning in gate.warnings],
        hazards=[warning.kind.value for warning in gate.warnings if isinstance(warning, Hazard)],
    )


def _is_gone(facts: ServerFacts, health: Health) -> bool:
    """Whether the host is marked absent, and shows no member, no server and no data."""
    has_data = facts.disk.value is not None and facts.disk.value.has_data
    is_down = health.topology.standing[facts.name] is ServerStanding.DOWN
    return facts.is_gone_as_wanted and is_down and not has_data and health.topology.live is not None


def _idle(facts: ServerFacts, health: Health) -> bool:
    """Whether this is an empty host of the inventory, or an absent one without a server. These get no row.

    Any other host that refuses access may have anything, so it gets one.
    """
    if _is_gone(facts, health):
        return True
    is_down = health.topology.standing[facts.name] is ServerStanding.DOWN and not facts.up
    has_no_files = facts.disk.outcome in (FactOutcome.ABSENT, FactOutcome.NOT_ASKED)
    has_no_data = facts.disk.value is not None and not facts.disk.value.has_data
    is_named = "retired" in facts.known_as or "connect" in facts.known_as
    return is_down and (has_no_files or has_no_data) and not is_named and facts.srvr.outcome is not FactOutcome.DENIED


def _leader_text(health: Health) -> str:
    leader = next((leader for leader in health.leaders if not leader.stranger), None)
    text = f"one leader: {leader.name}" if leader else "one leader, name unknown"
    return f"{text}; tolerates no failure" if health.overall.fragile else text


def _run(text: str) -> str | None:
    """The beginning of the ledger's entry about the last run. The whole plan follows it there."""
    if beginning := ANY_RUN.match(text):
        return beginning[1] + "}"
    return text or None
