"""An incident, what it is recognized from, and the parts that incidents of all kinds share."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.leaders import followed_by
from zkprov.checks.incidents.lost_history import LastHealthy
from zkprov.checks.incidents.misplaced_brokers import KEEP_PROPERTIES, RESTART, broker_evidence
from zkprov.checks.incidents.sides import SplitSide
from zkprov.checks.verdict import Evidence, GateResult, Unanswered
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.znode_stats import Compared

MOST_EVIDENCE = 12
"""Most lines of evidence for one incident."""


MOST_CLIENTS = 5


class Shape(StrEnum):
    """The name of an incident in `status`, JSON, notifications and metrics."""

    SECOND_LEADER = "second-leader"  # two leaders, and no other shape fits
    PROMOTED_ROGUE = "promoted-rogue"  # a voter of ours leads an ensemble of its own
    PAIR = "pair"  # another ensemble with two voters
    LONELY = "lonely"  # another ensemble with one voter
    STANDALONE = "standalone"  # a server runs standalone, and accepts writes
    RESTORED_FOUNDERS = "restored-founders"  # a second leader has our history, and an older configuration
    CAPTURED = "captured"  # voters of ours follow a leader with another configuration or history
    WIPED = "wiped"  # the leader lacks data that the ensemble had
    MERGED = "merged"  # one ensemble, but its servers have different data
    EPOCH_LOOP = "epoch-loop"  # members cannot join, because they accepted a later epoch than the leader's
    CANNOT_COMMIT = "cannot-commit"  # a leader has a quorum, but commits nothing
    FULL_DISK = "full-disk"  # a member cannot write to its disk


SPLITS = frozenset({Shape.SECOND_LEADER, Shape.PROMOTED_ROGUE, Shape.PAIR, Shape.RESTORED_FOUNDERS, Shape.MERGED})
HEAL = Verb.HEAL.suggest(plan=True, purpose="show the sides and the repair; changes nothing")


NAME_DIFFERENCES = Verb.CHECK.suggest(trees=True, purpose="name the znodes that differ")


ADVICE_DURING_SPLIT = (
    "do not (re)start any server: it could lose its data; keep clients off the side that you will not keep"
)


class Incident(msgspec.Struct, frozen=True):
    """One incident.

    `steps`: what to type or to look at, in order
    `foreign`: whether it is an unrelated ensemble where ours is expected
    `weak`: whether writes still succeed, so that there is no danger
    """

    shape: Shape
    sentence: str
    sides: tuple[SplitSide, ...] = ()
    evidence: tuple[Evidence, ...] = ()
    steps: Suggestions = ()
    foreign: bool = False
    weak: bool = False

    def __str__(self) -> str:
        return f"{self.shape}: {self.sentence}"


class IncidentFindings(msgspec.Struct, frozen=True):
    """The incidents of one survey.

    `suspected`: what the next survey will decide, in words; never an incident by itself.
    """

    incidents: tuple[Incident, ...] = ()
    suspected: tuple[Evidence, ...] = ()
    unanswered: tuple[Unanswered, ...] = ()
    """The missing answers that may hide an incident."""


class Observations(msgspec.Struct, frozen=True):
    """What a caller knows besides the survey.

    `earlier`: the previous survey
    `confirmed`: what a watch saw when all was well
    `commits`: whether the leader has just opened a new session; None if it was not asked to
    `trees`: the result of a comparison of the members' data
    `shut_s`: for how long no survey could open a session, in seconds
    """

    earlier: Survey | None = None
    confirmed: LastHealthy | None = None
    commits: bool | None = None
    trees: Compared | None = None
    shut_s: float = 0.0


Dangers = Mapping[Gate, GateResult]
"""Gate → its result, for the gates that have found a danger."""


def first_danger_of(gates: Iterable[Gate], dangers: Dangers) -> GateResult | None:
    return next((dangers[gate] for gate in gates if gate in dangers), None)


def make_incident(
    shape: Shape,
    sentence: str,
    sides: Iterable[SplitSide],
    evidence: Iterable[Evidence],
    steps: Iterable[Suggestion] = (HEAL,),
) -> Incident:
    return Incident(shape, sentence, sides=tuple(sides), evidence=tuple(evidence)[:MOST_EVIDENCE], steps=tuple(steps))


def with_brokers(incident: Incident, survey: Survey, sides: Iterable[SplitSide]) -> Incident:
    """The incident with all Kafka brokers on these sides."""
    brokers = broker_evidence(survey, sides)
    if not brokers:
        return incident
    steps = (*incident.steps, manual_step(RESTART), manual_step(KEEP_PROPERTIES))
    return msgspec.structs.replace(incident, evidence=(*incident.evidence, *brokers), steps=steps)


def describe_side(side: SplitSide) -> Iterator[Evidence]:
    epoch = "" if side.epoch is None else f"epoch {side.epoch}, "
    config = f"; {side.members.config_text}" if side.members is not None and side.members.servers else ""
    yield Evidence(side.leader, f"{epoch}{followed_by(side.leader, side.servers)}{config}")
    history = side.identity or side.why_identity_unread or "no permanent znode"
    yield Evidence(side.leader, f"last zxid {side.zxid:#x}; history: {history}")


def describe_clients(side: SplitSide) -> Evidence:
    hosts = sorted({client.address.host for client in side.clients})
    shown = ", ".join(hosts[:MOST_CLIENTS])
    if len(hosts) > MOST_CLIENTS:
        shown += " …"
    clients_are = "1 client is" if len(side.clients) == 1 else f"{len(side.clients)} clients are"
    return Evidence("", f"{clients_are} connected to {side.leader}'s side: {shown}")
