"""Recognizes a second ensemble and how it came about, and unrelated ensembles on the hosts of the inventory."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.incidents.incident import (
    Dangers,
    Incident,
    Shape,
    describe_clients,
    describe_side,
    first_danger_of,
    make_incident,
    with_brokers,
)
from zkprov.checks.incidents.sides import SplitSide
from zkprov.checks.silence.silent_leaders import followers_of_silent_leaders
from zkprov.checks.silence.unread_hosts import suggest_reaching
from zkprov.checks.topology.server_reports import leads, member_at
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.checks.verdict import Evidence, GateResult
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import Mode


def second_ensembles(topology: Topology, sides: Sequence[SplitSide], dangers: Dangers) -> Iterator[Incident]:
    """One incident for each side with a leader besides ours."""
    unrelated_servers = topology.beside  # `unrelated_ensembles` reports these
    sides_with_leader = [side for side in sides if side.leader and side.leader not in unrelated_servers]
    gates = [Gate.ONE_LEADER, Gate.NO_ROGUE, Gate.NO_STANDALONE]
    if len(sides_with_leader) > 1:
        gates.append(Gate.SAME_HISTORY)
    danger = first_danger_of(gates, dangers)
    if danger is None:
        return

    our_side = _home_side(topology, sides_with_leader)
    other_sides = [side for side in sides_with_leader if side is not our_side]
    if not other_sides:
        incident = _incident_without_second_side(danger, dangers, sides)
        # `heal` judges no side without its leader
        silent = followers_of_silent_leaders(topology.survey.servers, topology.survey)
        yield msgspec.structs.replace(incident, steps=(*suggest_reaching(silent), *incident.steps))
        return

    for other in other_sides:
        shape = _shape(topology, our_side, other)
        evidence = list(_compare_sides(topology, our_side, other))
        if _is_same_config(other.members, topology.live):
            evidence.insert(0, Evidence("", danger.summary))
        both = _both(our_side, other)
        incident = make_incident(shape, _sentence(shape, topology, our_side, other), both, evidence)

        # the brokers of our side are only in the first incident
        is_first = other is other_sides[0]
        sides_with_brokers = both if is_first else (other,)
        yield with_brokers(incident, topology.survey, sides_with_brokers)


def _incident_without_second_side(danger: GateResult, dangers: Dangers, sides: Sequence[SplitSide]) -> Incident:
    """A gate has found `danger`, but the survey shows no other side with a leader.

    Then only a gate can describe the incident, so the most specific one is preferred.
    """
    most_specific_first = (Gate.NO_STANDALONE, Gate.NO_ROGUE, Gate.ONE_LEADER)
    danger = first_danger_of(most_specific_first, dangers) or danger
    shape = Shape.STANDALONE if danger.gate == Gate.NO_STANDALONE else Shape.SECOND_LEADER
    return make_incident(shape, danger.summary, sides, danger.evidence)


def _both(home: SplitSide | None, other: SplitSide) -> tuple[SplitSide, ...]:
    return (other,) if home is None else (home, other)


def unrelated_ensembles(topology: Topology, sides: Sequence[SplitSide]) -> Iterable[Incident]:
    """Unrelated ensembles at hosts of the inventory.

    A client that expects our ensemble there finds another one.
    """
    home = _home_side(topology, sides)
    place = "an address of --connect" if topology.survey.from_connect else "a host of the inventory"
    unrelated = [side for side in sides if side.leader in topology.beside]
    for other in unrelated:
        shape = _shape(topology, home=None, other=other)
        both = _both(home, other)
        what = _sentence(shape, topology, home, other) + f"; it has other data, but is at {place}"
        incident = make_incident(shape, what, both, _compare_sides(topology, home, other))
        yield msgspec.structs.replace(with_brokers(incident, topology.survey, both), foreign=True)
    if unrelated:
        return

    for facts in topology.with_standing(ServerStanding.STRANGER):
        if facts.name in topology.beside:
            what = f"{facts.name} belongs to an unrelated ensemble, but is at {place}"
            yield msgspec.structs.replace(make_incident(Shape.SECOND_LEADER, what, sides, evidence=()), foreign=True)


def _home_side(topology: Topology, sides: Iterable[SplitSide]) -> SplitSide | None:
    return next((side for side in sides if side.leader and _at_home(topology, side)), None)


def _at_home(topology: Topology, side: SplitSide) -> bool:
    """Whether the side belongs to the live configuration: its leader uses it and is a member."""
    if topology.live is None or topology.standing.get(side.leader) is not ServerStanding.MEMBER:
        return False
    return side.members is None or side.members.same_list(topology.live)


def _shape(topology: Topology, home: SplitSide | None, other: SplitSide) -> Shape:
    leader = topology.survey.by_name(other.leader)
    if leader is not None and leader.srvr.value and leader.srvr.value.mode is Mode.STANDALONE:
        return Shape.STANDALONE
    if home is not None and (shape := _shape_by_origin(topology, home, other)):
        return shape
    their_config = other.members
    if their_config is not None and len(their_config.voters) < 3 and not _is_same_config(their_config, topology.live):
        return Shape.PAIR if len(their_config.voters) == 2 else Shape.LONELY
    return Shape.SECOND_LEADER


def _shape_by_origin(topology: Topology, home: SplitSide, other: SplitSide) -> Shape | None:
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


def _our_voters_in(topology: Topology, side: SplitSide) -> list[str]:
    """The names of the side's servers that have the address and the id of a voter of the live configuration."""
    names = []
    for facts in filter(None, map(topology.survey.by_name, side.servers)):
        line = member_at(topology.live, facts) if topology.live else None
        if line is not None and line.votes and facts.id == line.id:
            names.append(facts.name)
    return names


def _sentence(shape: Shape, topology: Topology, home: SplitSide | None, other: SplitSide) -> str:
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


def _compare_sides(topology: Topology, home: SplitSide | None, other: SplitSide) -> Iterator[Evidence]:
    if home is not None:
        yield from describe_side(home)
    yield from describe_side(other)
    if other.clients:
        yield describe_clients(other)
    if home is not None and other.identity is not None and other.identity == home.identity:
        yield Evidence("", f"both sides have the same {other.identity.path}, perhaps from before the split")
    for facts in topology.with_standing(ServerStanding.ROGUE):
        if facts.name in other.servers and not leads(facts):
            yield Evidence(facts.name, topology.why[facts.name])
