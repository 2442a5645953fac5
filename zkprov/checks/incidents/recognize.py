"""Recognizes the known scenarios of a second ensemble, a lost history, or a leader that cannot lead.

A gate says that something is wrong. An incident says what it is, which servers are on which side,
and how to repair it.

A moment of an election is no incident. What one survey cannot decide is `suspected`, and decided in
the next survey, which is compared with this one.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import StrEnum

import msgspec

from zkprov.checks.cluster.server_reports import leads, member_at
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.disk_space import concerns_leader, members_with_full_disk, repair_steps, stop_command
from zkprov.checks.gates.leaders import Leader, followed_by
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
from zkprov.checks.incidents.uncommitted_reconfig import pending_reconfig
from zkprov.checks.incidents.uncommitted_reconfig import repair_steps as pending_steps
from zkprov.checks.incidents.unjoinable import members_that_cannot_join, origin, voters_left_alone
from zkprov.checks.verdict import REPEAT, Evidence, GateResult, Purpose, Verdict, listed, names_in
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import Mode, Survey
from zkprov.model.survey.znode_stats import Compared
from zkprov.model.text.shell import shell_command

LEADERS = Gate.ONE_LEADER
ROGUE = Gate.NO_ROGUE
ALONE = Gate.NO_STANDALONE
HISTORY = Gate.SAME_HISTORY
DIGESTS = Gate.DIGESTS
MOST = 12
"""Most lines of evidence for one incident."""


class Shape(StrEnum):
    """The name of an incident in `status`, JSON, notifications and metrics."""

    SECOND_LEADER = "second-leader"
    PROMOTED_ROGUE = "promoted-rogue"
    PAIR = "pair"
    LONELY = "lonely"
    STANDALONE = "standalone"
    RESTORED_FOUNDERS = "restored-founders"
    CAPTURED = "captured"
    WIPED = "wiped"
    MERGED = "merged"
    EPOCH_LOOP = "epoch-loop"
    CANNOT_COMMIT = "cannot-commit"
    FULL_DISK = "full-disk"


HEAL = "zkprov heal --plan    show the sides and the repair; changes nothing"
TREES = "zkprov check --trees    name the znodes that differ"
BESIDE_US = "do not (re)start any server: it could lose its data; keep clients off the side that you will not keep"


class Incident(msgspec.Struct, frozen=True):
    """One incident.

    `next`: what to type or to look at, in order
    `foreign`: whether it is an unrelated ensemble where ours is expected
    `weak`: whether writes still succeed, so that there is no danger
    """

    shape: Shape
    sentence: str
    sides: tuple[Side, ...] = ()
    evidence: tuple[Evidence, ...] = ()
    next: tuple[str, ...] = ()
    foreign: bool = False
    weak: bool = False

    def __str__(self) -> str:
        return f"{self.shape}: {self.sentence}"


class IncidentFindings(msgspec.Struct, frozen=True):
    """The result.

    `suspected`: what the next survey will decide, in words; never an incident by itself.
    """

    incidents: tuple[Incident, ...] = ()
    suspected: tuple[Evidence, ...] = ()


def find_incidents(
    topology: Topology,
    leaders: Sequence[Leader],
    gates: Sequence[GateResult],
    earlier: Survey | None = None,
    confirmed: LastHealthy | None = None,
    commits: bool | None = None,
    trees: Compared | None = None,
    shut_s: float = 0.0,
) -> IncidentFindings:
    """The incidents that a survey shows, after all gates have answered."""
    unsafe = {g.gate: g for g in gates if g.unsafe and g.verdict is Verdict.FAIL}
    sides = sides_of(topology, earlier)
    found = list(_second_ensembles(topology, sides, unsafe))
    ours = [x for x in leaders if not x.stranger]
    suspected: tuple[Evidence, ...] = ()
    if not found and len(ours) == 1 and ours[0].established:
        found, suspected = _under_one_leader(topology, ours[0], sides, earlier, confirmed, commits, shut_s)
    # a full disk may be why a leader commits nothing, or why there is no leader
    if not found or found[0].shape is Shape.CANNOT_COMMIT:
        full = list(_full_disks(topology, leaders, sides))
        found = full if any(not i.weak for i in full) else [*found, *full]
        doubtful = [x for x in members_with_full_disk(topology) if x.doubtful and concerns_leader(x, leaders)]
        suspected += tuple(e for one in doubtful for e in one.evidence)
    if not found and trees is not None and trees.differences:
        apart = by_groups(topology, trees.alike)
        what = f"{_groups(apart)} at {len(trees.differences)} of {trees.znodes} znodes"
        found = [_incident(Shape.MERGED, what, apart, _of_trees(trees), HEAL)]
    if not found and (bad := unsafe.get(DIGESTS) or unsafe.get(HISTORY)) is not None:
        apart = by_data(topology, earlier)
        led_by = f"one leader ({ours[0].name})" if len(ours) == 1 else "one ensemble"
        what = f"{led_by}, but {_groups(apart)}"
        found = [_incident(Shape.MERGED, what, apart, bad.evidence, TREES, HEAL)]
    named = any(not i.weak for i in found)
    return IncidentFindings((*found, *_strangers(topology, sides)), () if named else suspected)


def _full_disks(topology: Topology, leaders: Sequence[Leader], sides: Sequence[Side]) -> Iterable[Incident]:
    """One incident for each member without disk space, first those that stop all writes."""
    found = []
    for one in members_with_full_disk(topology):
        name = one.facts.name
        weak = not concerns_leader(one, leaders)
        if one.doubtful and not weak:
            continue  # it is only suspected
        if one.ended:
            what = f"{name} has stopped because it could not write to its disk"
        elif leads(one.facts):
            what = f"leader {name} cannot write to its disk, so no write succeeds"
        elif weak:
            what = f"{name} cannot write to its disk; the other members continue without it"
        else:
            what = f"{name} cannot write to its disk, and there is no leader: if it is elected, it fails again"
        incident = _incident(Shape.FULL_DISK, what, [s for s in sides if s.leader], one.evidence, *repair_steps(one))
        found.append(msgspec.structs.replace(incident, weak=weak))
    return sorted(found, key=lambda i: i.weak)


def _groups(sides: Iterable[Side]) -> str:
    """Which servers have equal data: `2 versions of the data (zk1, zk3 | zk2)`."""
    each = [", ".join(s.servers) for s in sides]
    return f"{len(each)} versions of the data ({' | '.join(each)})" if each[1:] else "different data on its servers"


def _of_trees(trees: Compared) -> Iterable[Evidence]:
    for one in trees.differences[:MOST]:
        by_value: dict[str, list[str]] = {}
        for name, found in one.on.items():
            by_value.setdefault("none" if found is None else str(found), []).append(name)
        yield Evidence(one.path, "; ".join(f"{', '.join(names)}: {value}" for value, names in by_value.items()))


def _under_one_leader(
    topology: Topology,
    leader: Leader,
    sides: Sequence[Side],
    earlier: Survey | None,
    confirmed: LastHealthy | None,
    commits: bool | None,
    shut_s: float,
) -> tuple[list[Incident], tuple[Evidence, ...]]:
    """What may be wrong under one established leader: the first proved incident, and what is suspected."""
    name = leader.name
    outside, suspected = members_that_cannot_join(topology, leader, earlier)
    if outside:
        what = f"{names_in(outside)} cannot join leader {name}: the epoch in acceptedEpoch is later than that of {name}"
        return [_incident(Shape.EPOCH_LOOP, what, sides, outside, HEAL)], ()
    if taken := captured_by(topology, leader, confirmed):
        what = f"leader {name} has taken over {names_in(taken)}, and serves other data than this ensemble had"
        return [_incident(Shape.CAPTURED, what, sides, taken, HEAL)], ()
    alone, second = voters_left_alone(topology, leader, earlier)
    if alone:
        who = names_in(alone)
        what = f"{who} has lost its quorum: other voters in its configuration follow leader {name}, which is not in it"
        begun = origin(topology, leader, alone)
        if not begun.own:
            what += f"; either they were taken over, or a manual change of the configuration stopped before {who}"
        steps = (HEAL,) if begun.own else (HEAL, *_roll_or_captured(who, name))
        return [_incident(Shape.CAPTURED, what, sides, (*alone, begun.evidence), *steps)], ()
    back, doubt = lost_transactions(topology, leader, earlier, confirmed)
    if lost := back or wiped_history(topology, leader) or history_started_over(topology, leader):
        what = f"data was lost: leader {name} does not have all that the ensemble had"
        left = [f for f in topology.members if not f.serving and any(e.server == f.name for e in lost)]
        known = {n for s in sides for n in s.servers}
        if left:
            what += f"; {listed(f.name for f in left)} may still have it"
        if left and not any(f.name in known for f in left):
            sides = (*sides, left_over(len(sides), left))
        return [_incident(Shape.WIPED, what, sides, lost, HEAL)], ()
    stopped, third = stuck_leader_evidence(topology, leader, earlier, commits, shut_s)
    if stopped and (pending := pending_reconfig(topology, leader.name)) is not None:
        evidence = (*stopped[:1], *pending.evidence, *stopped[1:])
        what = f"leader {name} cannot commit anything: {pending}"
        return [_incident(Shape.CANNOT_COMMIT, what, sides, evidence, *pending_steps(topology, pending))], ()
    if stopped:
        what = f"leader {name} has a quorum, but commits nothing: it opens no session, and no write succeeds"
        return [_incident(Shape.CANNOT_COMMIT, what, sides, stopped, *_restart(topology, leader))], ()
    return [], (*suspected, *second, *doubt, *third)


def incidents_gate(found: IncidentFindings, purpose: Purpose) -> GateResult:
    """The gate: a run continues only if there is no incident and nothing is suspected.

    For a change, two kinds of incidents are warnings. One is an unrelated ensemble at hosts that
    are no members: R6 refuses changes on such a host. The other is an incident without danger: its
    own gate decides whether it stops a change.
    """
    sources = ("all gates", "disks: epochs, marks, zxids", "the previous survey")
    passing = [i for i in found.incidents if (i.foreign or i.weak) and purpose is Purpose.CHANGE]
    warned = tuple(Evidence("", str(i)) for i in passing)
    stopping = [i for i in found.incidents if i not in passing]
    if stopping:
        said = tuple(Evidence("", str(i)) for i in stopping)
        summary = "; ".join(str(e) for e in said)
        step = stopping[0].next[0] if stopping[0].next else ""
        danger = any(not i.weak for i in stopping)
        return GateResult(
            Gate.NO_INCIDENT, Verdict.FAIL, summary, said, sources, unsafe=danger, remedy=step, warnings=warned
        )
    if found.suspected:
        summary = "; ".join(str(e) for e in found.suspected[:3])
        return GateResult(
            Gate.NO_INCIDENT, Verdict.UNKNOWN, summary, found.suspected, sources, remedy=REPEAT, warnings=warned
        )
    return GateResult(Gate.NO_INCIDENT, Verdict.PASS, "no known incident", (), sources, warnings=warned)


def _second_ensembles(topology: Topology, sides: Sequence[Side], unsafe: dict[str, GateResult]) -> Iterable[Incident]:
    """One incident for each side with a leader besides ours."""
    led = [s for s in sides if s.leader and s.leader not in topology.beside]
    names = (LEADERS, ROGUE, ALONE, *((HISTORY,) if len(led) > 1 else ()))
    bad = [unsafe[name] for name in names if name in unsafe]
    if not bad:
        return
    home = next((s for s in led if _at_home(topology, s)), None)
    others = [s for s in led if s is not home]
    for other in others:
        shape = _shape(topology, home, other)
        both = (*((home,) if home else ()), other)
        said = [Evidence("", g.summary) for g in bad[:1] if _same(other.members, topology.live)]
        evidence = (*said, *_figures(topology, home, other))
        incident = _incident(shape, _sentence(shape, topology, home, other), both, evidence, HEAL)
        # the brokers of our side are only in the first incident
        yield _with_brokers(incident, topology.survey, both if other is others[0] else (other,))
    if not others:
        rest = next((g for g in (unsafe.get(ALONE), unsafe.get(ROGUE), unsafe.get(LEADERS)) if g), bad[0])
        shape = Shape.STANDALONE if rest.gate == ALONE else Shape.SECOND_LEADER
        yield _incident(shape, rest.summary, sides, rest.evidence, HEAL)


def _strangers(topology: Topology, sides: Sequence[Side]) -> Iterable[Incident]:
    """Unrelated ensembles at hosts of the inventory.

    A client that expects our ensemble there finds another one.
    """
    home = next((s for s in sides if s.leader and _at_home(topology, s)), None)
    found = [s for s in sides if s.leader in topology.beside]
    for other in found:
        shape = _shape(topology, None, other)
        both = (*((home,) if home else ()), other)
        what = _sentence(shape, topology, home, other) + "; it has other data, but is at a host of the inventory"
        incident = _incident(shape, what, both, _figures(topology, home, other), HEAL)
        yield msgspec.structs.replace(_with_brokers(incident, topology.survey, both), foreign=True)
    if not found:
        for facts in topology.with_standing(ServerStanding.STRANGER):
            if facts.name in topology.beside:
                what = f"{facts.name} belongs to an unrelated ensemble, but is at a host of the inventory"
                yield msgspec.structs.replace(_incident(Shape.SECOND_LEADER, what, sides, (), HEAL), foreign=True)


def _at_home(topology: Topology, side: Side) -> bool:
    """Whether the side belongs to the live configuration: its leader uses it and is a member."""
    if topology.live is None or topology.standing.get(side.leader) is not ServerStanding.MEMBER:
        return False
    return side.members is None or side.members.same_list(topology.live)


def _shape(topology: Topology, home: Side | None, other: Side) -> Shape:
    leader = topology.survey.by_name(other.leader)
    if leader is not None and leader.srvr.value and leader.srvr.value.mode is Mode.STANDALONE:
        return Shape.STANDALONE
    live = topology.live
    own = other.members
    if home is not None and live is not None and live.version and own is not None:
        if 0 < own.version < live.version and other.identity is not None and other.identity == home.identity:
            return Shape.RESTORED_FOUNDERS
        seat = member_at(live, leader) if leader is not None else None
        if seat is not None and seat.votes and not _same(own, live):
            return Shape.PROMOTED_ROGUE
        if not own.same_list(live) and any(_is_voter(topology, name, live) for name in other.servers):
            return Shape.CAPTURED
    if own is not None and len(own.voters) < 3 and not _same(own, live):
        return Shape.LONELY if len(own.voters) < 2 else Shape.PAIR
    return Shape.SECOND_LEADER


def _same(one: Members | None, other: Members | None) -> bool:
    return one is not None and other is not None and one.same_list(other)


def _is_voter(topology: Topology, name: str, live: Members) -> bool:
    facts = topology.survey.by_name(name)
    seat = member_at(live, facts) if facts is not None else None
    return seat is not None and seat.votes and facts is not None and facts.id == seat.id


def _sentence(shape: Shape, topology: Topology, home: Side | None, other: Side) -> str:
    """The evidence has the servers and configurations of both sides."""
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
            taken = [n for n in other.servers if topology.live is not None and _is_voter(topology, n, topology.live)]
            what = f"{name} leads another ensemble, and has taken over {', '.join(taken)}"
        case _ if home is not None and home.established and other.established:
            return "two leaders, each followed by a quorum"
        case _:
            what = f"{name} leads another ensemble" if home is None else f"{home.leader} and {name}"
    return what if home is None else f"two leaders: {what}"


def _figures(topology: Topology, home: Side | None, other: Side) -> Iterable[Evidence]:
    for side in (*((home,) if home else ()), other):
        epoch = "" if side.epoch is None else f"epoch {side.epoch}, "
        config = f"; {side.members.config_text}" if side.members is not None and side.members.servers else ""
        yield Evidence(side.leader, f"{epoch}{followed_by(side.leader, side.servers)}{config}")
        yield Evidence(side.leader, f"last zxid {side.zxid:#x}; history: {side.identity or 'no permanent znode'}")
        clients = sorted({c.host for _, c, _ in side.clients})
        if clients and side is other:
            more = " …" if len(clients) > 5 else ""
            count = "1 client is" if len(side.clients) == 1 else f"{len(side.clients)} clients are"
            yield Evidence("", f"{count} connected to {side.leader}'s side: {', '.join(clients[:5])}{more}")
    if home is not None and other.identity is not None and other.identity == home.identity:
        yield Evidence("", f"both sides have the same {other.identity.path}, perhaps from before the split")
    for facts in topology.with_standing(ServerStanding.ROGUE):
        if facts.name in other.servers and not leads(facts):
            yield Evidence(facts.name, topology.why[facts.name])


def _incident(
    shape: Shape, sentence: str, sides: Iterable[Side], evidence: Iterable[Evidence], *steps: str
) -> Incident:
    return Incident(shape, sentence, tuple(sides), tuple(evidence)[:MOST], steps)


def _with_brokers(incident: Incident, survey: Survey, sides: Iterable[Side]) -> Incident:
    """The incident with all Kafka brokers on these sides."""
    found = broker_evidence(survey, sides)
    steps = (RESTART, KEEP_PROPERTIES) if found else ()
    return msgspec.structs.replace(incident, evidence=(*incident.evidence, *found), next=(*incident.next, *steps))


def _roll_or_captured(who: str, leader: str) -> tuple[str, ...]:
    """What an operator must check if the leader's files do not show where its data comes from."""
    return (
        f"it was a manual change if both sides have the same identity, and if {who} has nothing beyond "
        f"the newest snapshot of its epoch in version-2 of {leader} and its followers",
        f"after a manual change: write the server lines of {leader} into the zoo.cfg of {who}, and restart {who} manually",
        "after a takeover: keep the side that has the data: zkprov heal --keep SIDE",
    )


def _restart(topology: Topology, leader: Leader) -> tuple[str, ...]:
    """How to replace a leader that commits nothing.

    It may be unable to resolve its own name (ZOOKEEPER-4708), or to write to its disk.
    zkprov's own restart writes to the ledger first, which is impossible now.
    """
    facts = topology.survey.by_name(leader.name)
    line = topology.live.get(leader.id) if topology.live is not None and leader.id is not None else None
    look = shell_command("getent hosts {}; df -h", line.address.host) if line is not None else "getent hosts …; df -h"
    return (
        f"{look}    on {leader.name}: its own name must resolve, and its disk must have space",
        f"{stop_command(facts.disk.value if facts else None)}    on {leader.name}; the others then elect a new leader",
        f"zkprov restart --only {leader.name}    start it again",
        "zkprov check",
    )
