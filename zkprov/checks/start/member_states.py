"""Says what each member can contribute to an ensemble that has no quorum."""

from __future__ import annotations

from collections.abc import Set
from enum import StrEnum

from zkprov.checks.cluster.quorum_state import refusing_members
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.topology.server_reports import expected_elsewhere
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.server import Server
from zkprov.model.host.disk_facts import is_blank
from zkprov.model.survey.facts import FactOutcome, ServerFacts


class MemberState(StrEnum):
    """The state of a member while there is no quorum."""

    WAITS = "waits"  # it runs, and has data or an unread disk
    STARTABLE = "startable"  # it is down, and may be started with its own data
    EMPTY = "empty"  # it has lost its data; it may be running
    UNREAD = "unread"  # it does not answer, and its disk was not read
    UNFIT = "unfit"  # it has data, but hangs, or cannot be started with its files


def lacks_quorum(topology: Topology) -> bool:
    """Whether the members are known, and none of them serves. Members that refuse zkprov may serve other clients."""
    none_serves = topology.live is not None and not any(facts.serving for facts in topology.members)
    return none_serves and not refusing_members(topology)


def member_states(topology: Topology) -> dict[int, MemberState]:
    """Id → the state of each member of the live configuration."""
    return {server.id: _part_of(server, topology.member(server.id)) for server in topology.live_servers}


def _part_of(server: Server, facts: ServerFacts | None) -> MemberState:
    if facts is None:
        return MemberState.UNREAD
    disk = facts.disk.value
    if facts.disk.outcome is FactOutcome.ABSENT or (disk is not None and is_blank(disk)):
        return MemberState.EMPTY
    if facts.up or facts.may_vote_unseen:
        return MemberState.WAITS
    if disk is None:
        return MemberState.UNREAD
    if not _is_stopped(facts) or why_not_start(disk, server):
        return MemberState.UNFIT
    return MemberState.STARTABLE


def _is_stopped(facts: ServerFacts) -> bool:
    """Whether the member is down, and its host is where the configuration has it.

    A process whose port is closed counts as down: systemd starts a failing server again and again.
    """
    runs = facts.disk.value.active if facts.disk.value else None
    is_down = runs is False or facts.is_port_closed
    return is_down and not expected_elsewhere(facts)


def ids_with(parts: dict[int, MemberState], *wanted: MemberState) -> frozenset[int]:
    return frozenset(server_id for server_id, part in parts.items() if part in wanted)


def doubts_about_data(topology: Topology, also: Set[int] = frozenset()) -> dict[int, str]:
    """Id → `doubt_about_data`, for the voters that run or can be started, and for the voters in `also`."""
    ids = ids_with(member_states(topology), MemberState.WAITS, MemberState.STARTABLE) | also
    doubts = {number: doubt_about_data(topology.member(number)) for number in sorted(ids & topology.live_voters)}
    return {number: doubt for number, doubt in doubts.items() if doubt}


def doubt_about_data(facts: ServerFacts | None) -> str:
    """Why a member may lack writes that it has acknowledged; empty if nothing shows that."""
    disk = facts.disk.value if facts else None
    if facts and facts.may_vote_unseen:
        return "zkprov cannot reach it, but it may be running without its data"
    if disk is None:
        return "it runs, but its disk was not read; it may be empty"
    if disk.wiped:
        return "its dataDir or dataLogDir was wiped, or is not mounted"
    return disk.history.doubt


def not_serving(topology: Topology) -> frozenset[int]:
    """The ids of the members that do not serve. They must not keep another member from being started."""
    ids = topology.live.ids if topology.live else frozenset()
    return ids - topology.serving_ids
