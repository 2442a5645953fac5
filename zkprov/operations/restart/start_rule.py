"""Rule R5 for a start without a quorum: the first quorum must have every acknowledged write.

The planner applies it to the whole plan, and the run again before each step.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from typing import NamedTuple

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.copies.all_copies import copies_of
from zkprov.checks.copies.dropped import LostByElection, lost_by_election
from zkprov.checks.copies.table import describe_surplus
from zkprov.checks.start.advice import (
    damaged_winners,
    newer_than,
    ways_despite_doubts,
    ways_to_keep_newer,
    ways_to_quorum,
    wins_only_by_epoch,
)
from zkprov.checks.start.commands import OLDER_DATA, accepting_start, start_command
from zkprov.checks.start.member_states import MemberState, doubts_about_data, ids_with, member_states
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import History
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step, step_then
from zkprov.plan.plan import Refusal

SHOW_STATUS = Suggestion("zkprov status", "shows all servers")


class Extent(NamedTuple):
    """The epoch and the last zxid on a disk. An election compares them in this order."""

    epoch: int = 0
    zxid: int = 0

    @classmethod
    def of(cls, history: History) -> Extent:
        return cls(epoch=history.current or 0, zxid=history.end or 0)


class MembersStart:
    """A start of the members `wanted`, which are down.

    `reached`: id → the extent of its data, for each member whose data was read
    """

    def __init__(self, topology: Topology, live: Members, wanted: Set[int], reached: Mapping[int, Extent]) -> None:
        self.topology = topology
        self.live = live
        self.wanted = frozenset(wanted)
        self.reached = reached
        self.parts = member_states(topology)
        self.doubts = doubts_about_data(topology)
        self.running = ids_with(self.parts, MemberState.WAITS)
        self.together = self.running | self.wanted
        """The members with data that run after the start."""
        self.intact = (self.together & live.voters) - frozenset(self.doubts)
        """The voters among them whose data is not in doubt."""
        empty_voters = ids_with(self.parts, MemberState.EMPTY) & live.voters
        self.empty = frozenset(server_id for server_id in empty_voters if _runs(topology, server_id))
        """The voters that run without data."""

    def is_quorum(self, ids: Set[int]) -> bool:
        return self.live.quorums.contains_quorum(frozenset(ids))

    def newest_of(self, ids: Set[int]) -> Extent:
        return max((self.reached.get(server_id, Extent()) for server_id in ids), default=Extent())

    @property
    def order(self) -> list[int]:
        """Voters with intact data come first, the newest one before the others. Observers come last."""

        def rank(server_id: int) -> tuple[bool, bool, Extent, int]:
            return server_id in self.intact, server_id in self.live.voters, self.newest_of({server_id}), server_id

        return sorted(self.wanted, key=rank, reverse=True)

    @property
    def newer(self) -> frozenset[int]:
        """The voters that stay down, and have newer data than all intact ones that run after the start."""
        best = self.newest_of(self.intact or self.together & self.live.voters)
        stay_down = {server_id: self.newest_of({server_id}) for server_id in self.live.voters - self.together}
        return newer_than(best, stay_down, self.doubts)

    @property
    def lost(self) -> LostByElection | None:
        """The copies, of voters or not, whose committed writes the first leader would lack."""
        return lost_by_election(copies_of(self.topology), self.intact)

    @property
    def risky(self) -> frozenset[int]:
        """The voters with doubtful data that the quorum needs, or that would win the election with older data."""
        doubtful = self.together & frozenset(self.doubts)
        if not self.is_quorum(self.intact):
            return doubtful
        best = self.newest_of(self.intact)
        by_epoch = {server_id for server_id in doubtful if wins_only_by_epoch(self.newest_of({server_id}), best)}
        return damaged_winners(self.topology, self.intact) | by_epoch

    def extent_lines(self, ids: Set[int]) -> tuple[str, ...]:
        return tuple(
            f"{self.topology.name_of(server_id)}: {_extent_text(self.reached.get(server_id))}"
            for server_id in sorted(ids)
        )


def _runs(topology: Topology, server_id: int) -> bool:
    facts = topology.member(server_id)
    return facts is not None and facts.up


def refuse_data_loss(start: MembersStart, accepted: Sequence[str]) -> Refusal | None:
    """The first reason why the start could lose acknowledged writes. `accepted`: the words of `--accept`."""
    if not start.is_quorum(start.together | start.empty):
        return None
    if refusal := _empty_completes_quorum(start) or _empty_wins_election(start):
        return refusal
    if OLDER_DATA in accepted:
        return None
    return _data_in_doubt(start, accepted) or _newer_stays_down(start, accepted) or _newer_cannot_win(start, accepted)


def refuse_data_loss_in_step(
    start: MembersStart, server_id: int, earlier: Set[int], accepted: Sequence[str]
) -> Refusal | None:
    """Like `refuse_data_loss`, before `server_id` is started.

    `start`: what remains of the plan. `earlier`: the members that the plan has started
    """
    topology = start.topology
    if fallen := earlier - start.running:
        headline = f"the run has started {topology.names_of(fallen)}, which no longer runs with its data."
        return Refusal(
            Rule.EMPTY_JOINER,
            headline,
            evidence=("a quorum without it could lack acknowledged writes",),
            next=(SHOW_STATUS,),
        )
    first = start.running | {server_id}
    is_overtaken = start.newest_of(start.intact - first) > start.newest_of(start.intact & first)
    if is_overtaken and start.is_quorum(first | start.empty):
        headline = f"{topology.name_of(server_id)} would complete a quorum before the newest data runs."
        return Refusal(Rule.EMPTY_JOINER, headline, evidence=start.extent_lines(start.intact), next=(SHOW_STATUS,))
    return refuse_data_loss(start, accepted)


def _empty_completes_quorum(start: MembersStart) -> Refusal | None:
    if start.is_quorum(start.together):
        return None
    names_of = start.topology.names_of
    evidence = (f"running without data: {names_of(start.empty)}", f"with data: {names_of(start.together)}")
    suggestions = (*ways_to_quorum(start.topology), SHOW_STATUS)
    return Refusal(
        Rule.EMPTY_JOINER, "a server without data would complete the quorum.", evidence=evidence, next=suggestions
    )


def _empty_wins_election(start: MembersStart) -> Refusal | None:
    """An election compares the epochs first, and a server can have kept its epoch without its data."""
    topology = start.topology
    best_epoch, _ = start.newest_of(start.together & start.live.voters)
    for name in map(topology.name_of, sorted(start.empty)):
        disk = topology.survey.disk(name)
        if disk is not None and (disk.history.current or 0) > best_epoch:
            evidence = (f"{name}: epoch {disk.history.current}, no transaction", *start.extent_lines(start.together))
            suggestions = (manual_step(f"stop the server on {name}"), SHOW_STATUS)
            return Refusal(
                Rule.EMPTY_JOINER, "a server without data would win the election.", evidence=evidence, next=suggestions
            )
    return None


def _data_in_doubt(start: MembersStart, accepted: Sequence[str]) -> Refusal | None:
    topology = start.topology
    risky = start.risky
    if not risky:
        return None
    doubts = tuple(f"{topology.name_of(server_id)}: {start.doubts[server_id]}" for server_id in sorted(risky))
    evidence = (*doubts, *start.extent_lines(start.together & start.live.voters))
    suggestions = list(ways_despite_doubts(topology, start.wanted, accepted))
    startable = ids_with(start.parts, MemberState.STARTABLE) - frozenset(start.doubts)
    if start.is_quorum(start.intact | startable):
        first = Suggestion(start_command(topology, startable), "starts the intact data") if startable else SHOW_STATUS
        suggestions.insert(0, first)
    if start.is_quorum(start.intact) and (winners := risky & start.running):
        suggestions.insert(
            0, manual_step(f"first stop the server on {topology.names_of(winners)}: it would win the election")
        )
    return Refusal(
        Rule.EMPTY_JOINER,
        f"the data on {topology.names_of(risky)} may be incomplete.",
        evidence=evidence,
        next=tuple(suggestions),
    )


def _newer_stays_down(start: MembersStart, accepted: Sequence[str]) -> Refusal | None:
    topology = start.topology
    newer = start.newer
    if not newer:
        return None
    accepting = accepting_start(topology, start.wanted, [*accepted, OLDER_DATA])
    last_resort = Suggestion(accepting, "if it cannot start; what only it has is then lost")
    if unstartable := newer - ids_with(start.parts, MemberState.STARTABLE):
        first = step_then(f"bring {topology.names_of(unstartable)} back; if a server hangs, stop it", "zkprov status")
    else:
        first = (Suggestion(start_command(topology, newer | start.wanted), "starts the newest data first"),)
    evidence = start.extent_lines((start.together & start.live.voters) | newer)
    return Refusal(
        Rule.EMPTY_JOINER,
        f"newer data is on {topology.names_of(newer)}, which would stay down.",
        evidence=evidence,
        next=(*first, last_resort),
    )


def _newer_cannot_win(start: MembersStart, accepted: Sequence[str]) -> Refusal | None:
    """An observer is no candidate, and old disks that have elected a leader once have the higher epoch."""
    lost = start.lost
    if lost is None:
        return None
    return Refusal(
        Rule.EMPTY_JOINER,
        f"{lost.winner.name} would lead, but lacks committed writes.",
        evidence=tuple(describe_surplus(copy, lost.winner) for copy in lost.ahead),
        next=ways_to_keep_newer(start.topology, lost, start.wanted, accepted),
    )


def _extent_text(extent: Extent | None) -> str:
    if extent is None:
        return "its data was not read"
    epoch, zxid = extent
    return f"epoch {epoch}, up to {zxid:#x}"
