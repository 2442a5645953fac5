"""Recognizes the known scenarios of a second ensemble, a lost history, or a leader that cannot lead.

A gate says that something is wrong. An incident says what it is, which servers are on which side,
and how to repair it.

A moment of an election is no incident. What one survey cannot decide is `suspected`, and decided in
the next survey, which is compared with this one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum

import msgspec

from zkprov.checks.cluster.server_reports import leads, member_at
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.disk_space import (
    FullDisk,
    concerns_leader,
    members_with_full_disk,
    stop_command,
    suggest_freeing_space,
)
from zkprov.checks.gates.leaders import Leader, followed_by, our_leaders
from zkprov.checks.incidents.lost_history import (
    LastHealthy,
    captured_by,
    history_started_over,
    lost_transactions,
    wiped_history,
)
from zkprov.checks.incidents.misplaced_brokers import KEEP_PROPERTIES, RESTART, broker_evidence
from zkprov.checks.incidents.sides import Side, by_data, by_groups, left_over, sides_of
from zkprov.checks.incidents.stuck_leader import stuck_leader_evidence
from zkprov.checks.incidents.uncommitted_reconfig import pending_reconfig, suggest_ending_wait
from zkprov.checks.incidents.unjoinable import members_that_cannot_join, origin, voters_left_alone
from zkprov.checks.verdict import REPEAT, Evidence, GateResult, Purpose, Signs, Verdict, listed, names_in
from zkprov.model.cluster.members import Members
from zkprov.model.suggestion import Suggestion, Suggestions, manual_step, suggestion_lines
from zkprov.model.survey.facts import Mode, Survey
from zkprov.model.survey.znode_stats import Compared
from zkprov.model.text.shell import shell_command

MOST_EVIDENCE = 12
"""Most lines of evidence for one incident."""
MOST_CLIENTS = 5
SOURCES = ("all gates", "disks: epochs, marks, zxids", "the previous survey")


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


HEAL = Suggestion("zkprov heal --plan", "show the sides and the repair; changes nothing")
NAME_DIFFERENCES = Suggestion("zkprov check --trees", "name the znodes that differ")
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
    sides: tuple[Side, ...] = ()
    evidence: tuple[Evidence, ...] = ()
    steps: Suggestions = ()
    foreign: bool = False
    weak: bool = False

    def __str__(self) -> str:
        return f"{self.shape}: {self.sentence}"

    @property
    def next(self) -> tuple[str, ...]:
        """The steps as documents have them."""
        return suggestion_lines(self.steps)


class IncidentFindings(msgspec.Struct, frozen=True):
    """The incidents of one survey.

    `suspected`: what the next survey will decide, in words; never an incident by itself.
    """

    incidents: tuple[Incident, ...] = ()
    suspected: tuple[Evidence, ...] = ()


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


_Dangers = Mapping[Gate, GateResult]
"""Gate → its result, for the gates that have found a danger."""


def find_incidents(
    topology: Topology, leaders: Sequence[Leader], gates: Sequence[GateResult], observations: Observations
) -> IncidentFindings:
    """The incidents that a survey shows, after all gates have answered.

    The first of these that finds something hides the later ones:

    1. second ensembles
    2. a problem under the one leader
    3. full disks; they are also looked for if 2 has found a leader that commits nothing
    4. different data on the servers

    Unrelated ensembles at hosts of the inventory are always added.
    """
    dangers = {result.gate: result for result in gates if result.is_danger}
    sides = sides_of(topology, observations.earlier)
    ours = our_leaders(leaders)

    incidents = list(_second_ensembles(topology, sides, dangers))
    suspected = list[Evidence]()
    if not incidents and len(ours) == 1 and ours[0].established:
        under_leader = _UnderOneLeader(topology, ours[0], sides, observations)
        if incident := under_leader.first_incident():
            incidents.append(incident)
        else:
            suspected += under_leader.suspected

    # a full disk may be why a leader commits nothing, or why there is no leader
    if not incidents or incidents[0].shape is Shape.CANNOT_COMMIT:
        full_disks = _full_disks(topology, leaders, sides)
        if _has_danger(full_disks):
            incidents = full_disks  # a disk that stops all writes explains CANNOT_COMMIT, and so replaces it
        else:
            incidents += full_disks
        suspected += _suspected_full_disks(topology, leaders)

    if not incidents and (merged := _different_data(topology, ours, dangers, observations)):
        incidents.append(merged)

    return IncidentFindings(
        incidents=(*incidents, *_unrelated_ensembles(topology, sides)),
        suspected=() if _has_danger(incidents) else tuple(suspected),
    )


def _has_danger(incidents: Iterable[Incident]) -> bool:
    return any(not incident.weak for incident in incidents)


def _full_disks(topology: Topology, leaders: Sequence[Leader], sides: Sequence[Side]) -> list[Incident]:
    """One incident for each member without disk space, first those that stop all writes."""
    sides_with_leader = [side for side in sides if side.leader]
    incidents = []
    for member in members_with_full_disk(topology):
        stops_writes = concerns_leader(member, leaders)
        if member.doubtful and stops_writes:
            continue  # it is only suspected
        sentence = _full_disk_sentence(member, stops_writes=stops_writes)
        steps = suggest_freeing_space(member)
        incident = _incident(Shape.FULL_DISK, sentence, sides_with_leader, member.evidence, steps)
        incidents.append(msgspec.structs.replace(incident, weak=not stops_writes))
    return sorted(incidents, key=lambda incident: incident.weak)


def _full_disk_sentence(member: FullDisk, *, stops_writes: bool) -> str:
    name = member.facts.name
    if member.ended:
        return f"{name} has stopped because it could not write to its disk"
    if leads(member.facts):
        return f"leader {name} cannot write to its disk, so no write succeeds"
    if stops_writes:
        return f"{name} cannot write to its disk, and there is no leader: if it is elected, it fails again"
    return f"{name} cannot write to its disk; the other members continue without it"


def _suspected_full_disks(topology: Topology, leaders: Sequence[Leader]) -> Iterator[Evidence]:
    for member in members_with_full_disk(topology):
        if member.doubtful and concerns_leader(member, leaders):
            yield from member.evidence


def _different_data(
    topology: Topology, leaders: Sequence[Leader], dangers: _Dangers, observations: Observations
) -> Incident | None:
    """Servers of one ensemble whose data differs: by a comparison of their trees, or by their digests or histories."""
    trees = observations.trees
    if trees is not None and trees.differences:
        sides = by_groups(topology, trees.alike)
        what = f"{_versions_text(sides)} at {len(trees.differences)} of {trees.znodes} znodes"
        return _incident(Shape.MERGED, what, sides, _differing_znodes(trees))

    danger = dangers.get(Gate.DIGESTS) or dangers.get(Gate.SAME_HISTORY)
    if danger is None:
        return None
    sides = by_data(topology, observations.earlier)
    led_by = f"one leader ({leaders[0].name})" if len(leaders) == 1 else "one ensemble"
    what = f"{led_by}, but {_versions_text(sides)}"
    return _incident(Shape.MERGED, what, sides, danger.evidence, steps=(NAME_DIFFERENCES, HEAL))


def _versions_text(sides: Iterable[Side]) -> str:
    """Which servers have equal data: `2 versions of the data (zk1, zk3 | zk2)`."""
    groups = [", ".join(side.servers) for side in sides]
    if len(groups) < 2:
        return "different data on its servers"
    return f"{len(groups)} versions of the data ({' | '.join(groups)})"


def _differing_znodes(trees: Compared) -> Iterable[Evidence]:
    for difference in trees.differences[:MOST_EVIDENCE]:
        by_value: dict[str, list[str]] = {}
        for name, znode in difference.on.items():
            by_value.setdefault("none" if znode is None else str(znode), []).append(name)
        yield Evidence(difference.path, "; ".join(f"{', '.join(names)}: {value}" for value, names in by_value.items()))


class _UnderOneLeader:
    """Looks for what may be wrong under one established leader.

    `suspected`: the signs that the next survey may confirm; complete only if there is no incident
    """

    def __init__(self, topology: Topology, leader: Leader, sides: Sequence[Side], observations: Observations) -> None:
        self._topology = topology
        self._leader = leader
        self._sides = sides
        self._observations = observations
        self.suspected: list[Evidence] = []

    def first_incident(self) -> Incident | None:
        return self._epoch_loop() or self._takeover() or self._left_alone() or self._lost_data() or self._stuck_leader()

    def _proved(self, signs: Signs) -> tuple[Evidence, ...]:
        """What the signs prove. The rest is kept as suspected."""
        self.suspected += signs.suspected
        return signs.proved

    def _epoch_loop(self) -> Incident | None:
        evidence = self._proved(members_that_cannot_join(self._topology, self._leader, self._observations.earlier))
        if not evidence:
            return None
        name = self._leader.name
        what = (
            f"{names_in(evidence)} cannot join leader {name}: the epoch in acceptedEpoch is later than that of {name}"
        )
        return _incident(Shape.EPOCH_LOOP, what, self._sides, evidence)

    def _takeover(self) -> Incident | None:
        evidence = captured_by(self._topology, self._leader, self._observations.confirmed)
        if not evidence:
            return None
        taken = names_in(evidence)
        what = f"leader {self._leader.name} has taken over {taken}, and serves other data than this ensemble had"
        return _incident(Shape.CAPTURED, what, self._sides, evidence)

    def _left_alone(self) -> Incident | None:
        evidence = self._proved(voters_left_alone(self._topology, self._leader, self._observations.earlier))
        if not evidence:
            return None
        alone = names_in(evidence)
        name = self._leader.name
        what = (
            f"{alone} has lost its quorum: other voters in its configuration follow leader {name}, which is not in it"
        )
        steps = [HEAL]
        leaders_origin = origin(self._topology, self._leader, evidence)
        if not leaders_origin.own:
            what += f"; either they were taken over, or a manual change of the configuration stopped before {alone}"
            steps += _tell_change_from_takeover(alone, name)
        return _incident(Shape.CAPTURED, what, self._sides, (*evidence, leaders_origin.evidence), steps)

    def _lost_data(self) -> Incident | None:
        topology = self._topology
        leader = self._leader
        signs = lost_transactions(topology, leader, self._observations.earlier, self._observations.confirmed)
        evidence = self._proved(signs) or wiped_history(topology, leader) or history_started_over(topology, leader)
        if not evidence:
            return None

        what = f"data was lost: leader {leader.name} does not have all that the ensemble had"
        sides = list(self._sides)
        named = {sign.server for sign in evidence}
        keepers = [facts for facts in topology.members if not facts.serving and facts.name in named]
        if keepers:
            what += f"; {listed(facts.name for facts in keepers)} may still have it"
            if not any(facts.name in side.servers for facts in keepers for side in sides):
                sides.append(left_over(len(sides), keepers))
        return _incident(Shape.WIPED, what, sides, evidence)

    def _stuck_leader(self) -> Incident | None:
        topology = self._topology
        leader = self._leader
        known = self._observations
        evidence = self._proved(stuck_leader_evidence(topology, leader, known.earlier, known.commits, known.shut_s))
        if not evidence:
            return None

        pending = pending_reconfig(topology, leader.name)
        if pending is None:
            what = f"leader {leader.name} has a quorum, but commits nothing: it opens no session, and no write succeeds"
            return _incident(Shape.CANNOT_COMMIT, what, self._sides, evidence, _replace_leader(topology, leader))
        about_leader, *about_followers = evidence
        evidence = (about_leader, *pending.evidence, *about_followers)
        what = f"leader {leader.name} cannot commit anything: {pending}"
        return _incident(Shape.CANNOT_COMMIT, what, self._sides, evidence, suggest_ending_wait(topology, pending))


def incidents_gate(findings: IncidentFindings, purpose: Purpose) -> GateResult:
    """The gate: a run continues only if there is no incident and nothing is suspected.

    For a change, two kinds of incidents are warnings. One is an unrelated ensemble at hosts that
    are no members: R6 refuses changes on such a host. The other is an incident without danger: its
    own gate decides whether it stops a change.
    """
    stopping = []
    warnings = []
    for incident in findings.incidents:
        if purpose is Purpose.CHANGE and (incident.foreign or incident.weak):
            warnings.append(Evidence("", str(incident)))
        else:
            stopping.append(incident)

    if stopping:
        result = GateResult(
            gate=Gate.NO_INCIDENT,
            verdict=Verdict.FAIL,
            summary="; ".join(map(str, stopping)),
            evidence=tuple(Evidence("", str(incident)) for incident in stopping),
            sources=SOURCES,
            unsafe=_has_danger(stopping),
            next=stopping[0].steps[:1],
        )
    elif findings.suspected:
        result = GateResult(
            gate=Gate.NO_INCIDENT,
            verdict=Verdict.UNKNOWN,
            summary="; ".join(map(str, findings.suspected[:3])),
            evidence=findings.suspected,
            sources=SOURCES,
            next=(REPEAT,),
        )
    else:
        result = GateResult(Gate.NO_INCIDENT, Verdict.PASS, "no known incident", sources=SOURCES)
    return result.with_warnings(warnings)


def _second_ensembles(topology: Topology, sides: Sequence[Side], dangers: _Dangers) -> Iterator[Incident]:
    """One incident for each side with a leader besides ours."""
    unrelated_servers = topology.beside  # `_unrelated_ensembles` reports these
    sides_with_leader = [side for side in sides if side.leader and side.leader not in unrelated_servers]
    gates = [Gate.ONE_LEADER, Gate.NO_ROGUE, Gate.NO_STANDALONE]
    if len(sides_with_leader) > 1:
        gates.append(Gate.SAME_HISTORY)
    danger = _first_danger_of(gates, dangers)
    if danger is None:
        return

    our_side = _home_side(topology, sides_with_leader)
    other_sides = [side for side in sides_with_leader if side is not our_side]
    if not other_sides:
        yield _incident_without_second_side(danger, dangers, sides)
        return

    for other in other_sides:
        shape = _shape(topology, our_side, other)
        evidence = list(_compare_sides(topology, our_side, other))
        if _is_same_config(other.members, topology.live):
            evidence.insert(0, Evidence("", danger.summary))
        both = _both(our_side, other)
        incident = _incident(shape, _sentence(shape, topology, our_side, other), both, evidence)

        # the brokers of our side are only in the first incident
        is_first = other is other_sides[0]
        sides_with_brokers = both if is_first else (other,)
        yield _with_brokers(incident, topology.survey, sides_with_brokers)


def _incident_without_second_side(danger: GateResult, dangers: _Dangers, sides: Sequence[Side]) -> Incident:
    """A gate has found `danger`, but the survey shows no other side with a leader.

    Then only a gate can describe the incident, so the most specific one is preferred.
    """
    most_specific_first = (Gate.NO_STANDALONE, Gate.NO_ROGUE, Gate.ONE_LEADER)
    danger = _first_danger_of(most_specific_first, dangers) or danger
    shape = Shape.STANDALONE if danger.gate == Gate.NO_STANDALONE else Shape.SECOND_LEADER
    return _incident(shape, danger.summary, sides, danger.evidence)


def _first_danger_of(gates: Iterable[Gate], dangers: _Dangers) -> GateResult | None:
    return next((dangers[gate] for gate in gates if gate in dangers), None)


def _both(home: Side | None, other: Side) -> tuple[Side, ...]:
    return (other,) if home is None else (home, other)


def _unrelated_ensembles(topology: Topology, sides: Sequence[Side]) -> Iterable[Incident]:
    """Unrelated ensembles at hosts of the inventory.

    A client that expects our ensemble there finds another one.
    """
    home = _home_side(topology, sides)
    unrelated = [side for side in sides if side.leader in topology.beside]
    for other in unrelated:
        shape = _shape(topology, home=None, other=other)
        both = _both(home, other)
        what = _sentence(shape, topology, home, other) + "; it has other data, but is at a host of the inventory"
        incident = _incident(shape, what, both, _compare_sides(topology, home, other))
        yield msgspec.structs.replace(_with_brokers(incident, topology.survey, both), foreign=True)
    if unrelated:
        return

    for facts in topology.with_standing(ServerStanding.STRANGER):
        if facts.name in topology.beside:
            what = f"{facts.name} belongs to an unrelated ensemble, but is at a host of the inventory"
            yield msgspec.structs.replace(_incident(Shape.SECOND_LEADER, what, sides, evidence=()), foreign=True)


def _home_side(topology: Topology, sides: Iterable[Side]) -> Side | None:
    return next((side for side in sides if side.leader and _at_home(topology, side)), None)


def _at_home(topology: Topology, side: Side) -> bool:
    """Whether the side belongs to the live configuration: its leader uses it and is a member."""
    if topology.live is None or topology.standing.get(side.leader) is not ServerStanding.MEMBER:
        return False
    return side.members is None or side.members.same_list(topology.live)


def _shape(topology: Topology, home: Side | None, other: Side) -> Shape:
    leader = topology.survey.by_name(other.leader)
    if leader is not None and leader.srvr.value and leader.srvr.value.mode is Mode.STANDALONE:
        return Shape.STANDALONE
    if home is not None and (shape := _shape_by_origin(topology, home, other)):
        return shape
    their_config = other.members
    if their_config is not None and len(their_config.voters) < 3 and not _is_same_config(their_config, topology.live):
        return Shape.PAIR if len(their_config.voters) == 2 else Shape.LONELY
    return Shape.SECOND_LEADER


def _shape_by_origin(topology: Topology, home: Side, other: Side) -> Shape | None:
    """The shape of a second ensemble that has the data or a voter of ours, whose configuration is dynamic."""
    live = topology.live
    their_config = other.members
    if live is None or not live.version or their_config is None:
        return None
    has_older_config = 0 < their_config.version < live.version
    has_our_history = other.identity is not None and other.identity == home.identity
    if has_older_config and has_our_history:
        return Shape.RESTORED_FOUNDERS
    if their_config.same_list(live):
        return None

    leader = topology.survey.by_name(other.leader)
    leaders_line = member_at(live, leader) if leader is not None else None
    if leaders_line is not None and leaders_line.votes:
        return Shape.PROMOTED_ROGUE
    return Shape.CAPTURED if _our_voters_in(topology, other) else None


def _is_same_config(one: Members | None, other: Members | None) -> bool:
    return one is not None and other is not None and one.same_list(other)


def _our_voters_in(topology: Topology, side: Side) -> list[str]:
    """The names of the side's servers that have the address and the id of a voter of the live configuration."""
    names = []
    for facts in filter(None, map(topology.survey.by_name, side.servers)):
        line = member_at(topology.live, facts) if topology.live else None
        if line is not None and line.votes and facts.id == line.id:
            names.append(facts.name)
    return names


def _sentence(shape: Shape, topology: Topology, home: Side | None, other: Side) -> str:
    """The headline of the incident. It omits the servers and configurations of the sides, which are in the evidence."""
    name = other.leader
    match shape:
        case Shape.STANDALONE:
            what = f"{name} runs standalone, and accepts writes of its own"
        case Shape.LONELY:
            what = f"{name} is the only voter of another ensemble"
        case Shape.PAIR:
            what = f"{', '.join(other.servers)} form an ensemble of their own"
            if len(other.servers) < 2:
                what = f"{name} leads another ensemble, which has two voters"
        case Shape.PROMOTED_ROGUE:
            what = f"{name} is a voter of this ensemble, but leads an ensemble of its own"
        case Shape.RESTORED_FOUNDERS:
            what = f"{name} leads with data of this ensemble, and with an old configuration"
        case Shape.CAPTURED:
            taken = _our_voters_in(topology, other)
            what = f"{name} leads another ensemble, and has taken over {', '.join(taken)}"
        case _ if home is not None and home.established and other.established:
            return "two leaders, each followed by a quorum"  # complete, without the prefix below
        case _:
            what = f"{name} leads another ensemble" if home is None else f"{home.leader} and {name}"
    return what if home is None else f"two leaders: {what}"


def _compare_sides(topology: Topology, home: Side | None, other: Side) -> Iterator[Evidence]:
    if home is not None:
        yield from _describe_side(home)
    yield from _describe_side(other)
    if other.clients:
        yield _describe_clients(other)
    if home is not None and other.identity is not None and other.identity == home.identity:
        yield Evidence("", f"both sides have the same {other.identity.path}, perhaps from before the split")
    for facts in topology.with_standing(ServerStanding.ROGUE):
        if facts.name in other.servers and not leads(facts):
            yield Evidence(facts.name, topology.why[facts.name])


def _describe_side(side: Side) -> Iterator[Evidence]:
    epoch = "" if side.epoch is None else f"epoch {side.epoch}, "
    config = f"; {side.members.config_text}" if side.members is not None and side.members.servers else ""
    yield Evidence(side.leader, f"{epoch}{followed_by(side.leader, side.servers)}{config}")
    history = side.identity or "no permanent znode"
    yield Evidence(side.leader, f"last zxid {side.zxid:#x}; history: {history}")


def _describe_clients(side: Side) -> Evidence:
    hosts = sorted({client.address.host for client in side.clients})
    shown = ", ".join(hosts[:MOST_CLIENTS])
    if len(hosts) > MOST_CLIENTS:
        shown += " …"
    clients_are = "1 client is" if len(side.clients) == 1 else f"{len(side.clients)} clients are"
    return Evidence("", f"{clients_are} connected to {side.leader}'s side: {shown}")


def _incident(
    shape: Shape,
    sentence: str,
    sides: Iterable[Side],
    evidence: Iterable[Evidence],
    steps: Iterable[Suggestion] = (HEAL,),
) -> Incident:
    return Incident(shape, sentence, sides=tuple(sides), evidence=tuple(evidence)[:MOST_EVIDENCE], steps=tuple(steps))


def _with_brokers(incident: Incident, survey: Survey, sides: Iterable[Side]) -> Incident:
    """The incident with all Kafka brokers on these sides."""
    brokers = broker_evidence(survey, sides)
    if not brokers:
        return incident
    steps = (*incident.steps, manual_step(RESTART), manual_step(KEEP_PROPERTIES))
    return msgspec.structs.replace(incident, evidence=(*incident.evidence, *brokers), steps=steps)


def _tell_change_from_takeover(alone: str, leader: str) -> Suggestions:
    """What an operator must check if the leader's files do not show where its data comes from."""
    return (
        manual_step(
            f"it was a manual change if both sides have the same identity, and if {alone} has nothing beyond "
            f"the newest snapshot of its epoch in version-2 of {leader} and its followers"
        ),
        manual_step(
            f"after a manual change: write the server lines of {leader} into the zoo.cfg of {alone}, "
            f"and restart {alone} manually"
        ),
        manual_step("after a takeover: keep the side that has the data: zkprov heal --keep SIDE"),
    )


def _replace_leader(topology: Topology, leader: Leader) -> Suggestions:
    """How to replace a leader that commits nothing.

    It may be unable to resolve its own name (ZOOKEEPER-4708), or to write to its disk.
    zkprov's own restart writes to the ledger first, which is impossible now.
    """
    line = topology.live_server(leader.id)
    diagnose = shell_command("getent hosts {}; df -h", line.address.host) if line else "getent hosts …; df -h"
    stop = stop_command(topology.survey.disk(leader.name))
    return (
        Suggestion(diagnose, f"on {leader.name}: its own name must resolve, and its disk must have space"),
        Suggestion(stop, f"on {leader.name}; the others then elect a new leader"),
        Suggestion(f"zkprov restart --only {leader.name}", "start it again"),
        Suggestion("zkprov check"),
    )
