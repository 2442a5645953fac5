"""Decides whether the first quorum has every acknowledged write, if members start while none serves (R5).

Each acknowledged write is on one disk of any quorum of intact disks, and the newest data wins the election. But a disk
that was restored from a backup looks intact. So the voters that stay down, and all other copies, are compared too.
"""

from __future__ import annotations

from collections.abc import Collection, Set
from enum import Enum, auto

from zkprov.checks.blocker import Blocker, first_of
from zkprov.checks.copies.all_copies import copies_of
from zkprov.checks.copies.dropped import LostByElection, lost_by_election, was_started_after
from zkprov.checks.copies.table import describe_surplus
from zkprov.checks.copies.writes import files_of, writes_in_survey
from zkprov.checks.start.commands import OLDER_DATA, accepting_start, start_command, suggest_keeping
from zkprov.checks.start.member_states import MemberState, doubt_about_data, doubts_about_data, ids_with, member_states
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import Disk, Extent, is_blank
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step, step_then
from zkprov.model.survey.facts import ServerFacts

SHOW_STATUS = Verb.STATUS.suggest(purpose="shows all servers")


class Occasion(Enum):
    """Why members are started. It decides how much certainty the start needs, and what the operator can do instead."""

    COMMAND = auto()
    """The operator has named them, and can name others or accept a risk."""
    ADVICE = auto()
    """zkprov is about to suggest that command. Long logs were not read to their end."""
    RUN = auto()
    """A run has stopped the member. It can start no other, so it demands only what the writes need."""
    REFILL = auto()
    """The member is empty as planned, and gets its data from the leader."""


class FirstQuorum:
    """The voters that elect a leader after the members `wanted` were started.

    `states`: in place of `member_states`, if the caller knows more than the survey
    """

    def __init__(
        self,
        topology: Topology,
        live: Members,
        wanted: Set[int],
        occasion: Occasion = Occasion.COMMAND,
        states: dict[int, MemberState] | None = None,
    ) -> None:
        self.topology = topology
        self.live = live
        self.wanted = frozenset(wanted)
        self.occasion = occasion
        self.states = states or member_states(topology)
        self.running = ids_with(self.states, MemberState.WAITS)
        processes = {topology.member_id(facts) for facts in topology.members if facts.has_process} & live.voters
        self.empty = ids_with(self.states, MemberState.EMPTY) & processes
        """The voters that run without data."""
        self.late = frozenset(processes - self.empty - self.running - self.wanted)
        """The voters that run, but do not answer. They may hang for ever, or join the election at any moment."""
        self.together = self._with_needed_late_voters(self.running | self.wanted)
        """The members with data that take part in the election."""
        self.doubts = doubts_about_data(topology, also=self.together)
        self.intact = (self.together & live.voters) - frozenset(self.doubts)
        """The voters among them whose data is not in doubt."""

    def _with_needed_late_voters(self, ids: frozenset[int]) -> frozenset[int]:
        """Adds as many late voters as a quorum needs, those with the worst data first. A quorum need not wait for more."""
        if not self.is_quorum(ids | self.empty | self.late):
            return ids

        def quality(server_id: int) -> tuple[bool, Extent]:
            return not doubt_about_data(self.topology.member(server_id)), self.newest_of({server_id})

        for server_id in sorted(self.late, key=quality):
            if not self.is_quorum(ids | self.empty):
                ids |= {server_id}
        return ids

    def is_quorum(self, ids: Set[int]) -> bool:
        return self.live.quorums.contains_quorum(frozenset(ids))

    def facts_of(self, ids: Set[int]) -> list[ServerFacts]:
        return [facts for facts in map(self.topology.member, sorted(ids)) if facts is not None]

    def disk_of(self, server_id: int) -> Disk | None:
        facts = self.topology.member(server_id)
        return facts.disk.value if facts else None

    def newest_of(self, ids: Set[int]) -> Extent:
        disks = filter(None, map(self.disk_of, ids))
        return max((disk.history.extent for disk in disks if not is_blank(disk)), default=Extent())

    @property
    def order(self) -> list[int]:
        """The order of the starts. Voters with intact data come first, the newest one before the others. Observers come last."""

        def rank(server_id: int) -> tuple[bool, bool, Extent, int]:
            return server_id in self.intact, server_id in self.live.voters, self.newest_of({server_id}), server_id

        return sorted(self.wanted, key=rank, reverse=True)

    @property
    def startable(self) -> frozenset[int]:
        """The members that are down, and can be started with intact data."""
        return ids_with(self.states, MemberState.STARTABLE) - frozenset(self.doubts)

    @property
    def newer(self) -> frozenset[int]:
        """The voters that stay down, and have newer data than all intact ones in the election."""
        best = self.newest_of(self.intact or self.together & self.live.voters)
        stay_down = self.live.voters - self.together
        ahead = frozenset(server_id for server_id in stay_down if self.newest_of({server_id}) > best)
        return ahead - self._ahead_only_by_epoch(best)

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
        return self.doubtful_winners

    @property
    def doubtful_winners(self) -> frozenset[int]:
        """The voters that could win against the intact ones without their writes. A gap does not lower a zxid."""
        best = self.newest_of(self.intact)
        started = (self.together - self.wanted) & self.live.voters
        damaged = {server_id for server_id in started if (disk := self.disk_of(server_id)) and disk.history.is_damaged}
        by_zxid = {server_id for server_id in damaged if self.newest_of({server_id}) >= best}
        return (self.together & self._ahead_only_by_epoch(best)) | by_zxid

    def _ahead_only_by_epoch(self, best: Extent) -> frozenset[int]:
        """On a doubtful disk, a later epoch alone proves nothing."""
        return frozenset(server_id for server_id in self.doubts if self.newest_of({server_id}).wins_only_by_epoch(best))

    def extent_lines(self, ids: Set[int]) -> tuple[str, ...]:
        return tuple(f"{self.topology.name_of(number)}: {_extent_text(self.disk_of(number))}" for number in sorted(ids))


def _extent_text(disk: Disk | None) -> str:
    if disk is None or is_blank(disk):
        return "its data was not read"
    epoch, zxid = disk.history.extent
    return f"epoch {epoch}, up to {zxid:#x}"


def data_blocker(quorum: FirstQuorum, accepted: Collection[str] = ()) -> Blocker | None:
    """The first reason why the election could lose acknowledged writes. `accepted`: the words of `--accept`."""
    if not quorum.is_quorum(quorum.together | quorum.empty):
        return None
    if blocker := _empty_completes_quorum(quorum) or _empty_wins_election(quorum):
        return blocker
    if OLDER_DATA in accepted:
        return None
    checks = (_data_in_doubt, _newer_stays_down, _newer_cannot_win)
    return first_of(*(check(quorum, accepted) for check in checks), waived_by=OLDER_DATA)


def order_blocker(quorum: FirstQuorum, server_id: int, earlier: Set[int]) -> Blocker | None:
    """Why `server_id` must not be the next of the wanted members to start. `earlier`: those that the plan has started."""
    topology = quorum.topology
    if fallen := earlier - quorum.running:
        what = f"the run has started {topology.names_of(fallen)}, which no longer runs with its data"
        return Blocker(Rule.EMPTY_JOINER, what, ("a quorum without it could lack acknowledged writes",), (SHOW_STATUS,))
    first = quorum.running | {server_id}
    later = quorum.wanted - first
    is_overtaken = quorum.newest_of(quorum.intact & later) > quorum.newest_of(quorum.intact & first)
    if is_overtaken and quorum.is_quorum(first | quorum.empty):
        what = f"{topology.name_of(server_id)} would complete a quorum before the newest data runs"
        return Blocker(Rule.EMPTY_JOINER, what, quorum.extent_lines(quorum.intact), (SHOW_STATUS,))
    return None


def _empty_completes_quorum(quorum: FirstQuorum) -> Blocker | None:
    if quorum.is_quorum(quorum.together):
        return None
    names_of = quorum.topology.names_of
    evidence = (f"running without data: {names_of(quorum.empty)}", f"with data: {names_of(quorum.together)}")
    # after a command, the planner says how to get a quorum
    stop = (manual_step(f"stop the server on {names_of(quorum.empty)}"),) if quorum.occasion is Occasion.RUN else ()
    return Blocker(Rule.EMPTY_JOINER, "a server without data would complete the quorum", evidence, stop)


def _empty_wins_election(quorum: FirstQuorum) -> Blocker | None:
    """Finds a server that has kept its epoch without its data. An election compares the epochs first."""
    best = quorum.newest_of(quorum.together & quorum.live.voters)
    for facts in quorum.facts_of(quorum.empty):
        epoch = files_of(facts).extent.epoch
        if epoch > best.epoch:
            evidence = (f"{facts.name}: epoch {epoch}, no transaction", *quorum.extent_lines(quorum.together))
            suggestions = (manual_step(f"stop the server on {facts.name}"), SHOW_STATUS)
            return Blocker(Rule.EMPTY_JOINER, "a server without data would win the election", evidence, suggestions)
    return None


def _data_in_doubt(quorum: FirstQuorum, accepted: Collection[str]) -> Blocker | None:
    topology = quorum.topology
    is_run = quorum.occasion is Occasion.RUN
    risky = quorum.doubtful_winners if is_run and _intact_have_all_writes(quorum) else quorum.risky
    if not risky:
        return None
    doubts = tuple(f"{topology.name_of(server_id)}: {quorum.doubts[server_id]}" for server_id in sorted(risky))
    evidence = (*doubts, *quorum.extent_lines(quorum.together & quorum.live.voters))
    suggestions = (*_ways_around(quorum, risky), *_ways_despite_doubts(quorum, accepted))
    what = f"the data on {topology.names_of(risky)} may be incomplete"
    return Blocker(Rule.EMPTY_JOINER, what, evidence, suggestions)


def _intact_have_all_writes(quorum: FirstQuorum) -> bool:
    """Whether the intact voters in the election have every acknowledged write, although they may be no quorum."""
    disks = [quorum.disk_of(server_id) for server_id in quorum.together & frozenset(quorum.doubts)]
    if any(disk and disk.wiped for disk in disks):
        return False
    if not all(disks):
        # no write was acknowledged without the wanted members
        return not any(disks) and not quorum.is_quorum(quorum.live.voters - quorum.wanted)
    # an intact quorum has each write, also if some of its servers are down
    known = quorum.intact | (quorum.startable & quorum.live.voters)
    return quorum.is_quorum(known) and quorum.newest_of(quorum.intact) == quorum.newest_of(known)


def _ways_around(quorum: FirstQuorum, risky: Set[int]) -> list[Suggestion]:
    """How to get a quorum without the voters `risky`."""
    topology = quorum.topology
    running = risky - quorum.wanted
    if quorum.occasion is Occasion.RUN:
        read = {server_id for server_id in running if quorum.disk_of(server_id)}
        return [manual_step(f"stop the server on {topology.names_of(read)}")] if read else []

    suggestions = []
    if running and quorum.is_quorum(quorum.intact):
        stop = f"first stop the server on {topology.names_of(running)}: it would win the election"
        suggestions.append(manual_step(stop))
    if quorum.is_quorum(quorum.intact | quorum.startable):
        start_intact = Suggestion(start_command(topology, quorum.startable), "starts the intact data")
        suggestions.append(start_intact if quorum.startable else SHOW_STATUS)
    return suggestions


def _ways_despite_doubts(quorum: FirstQuorum, accepted: Collection[str]) -> Suggestions:
    topology = quorum.topology
    doubtful = topology.names_of(quorum.doubts)
    suggestions = [manual_step(f"make all data of {doubtful} readable; mount a disk that is missing")]
    if away := ids_with(member_states(topology), MemberState.UNREAD, MemberState.UNFIT) & quorum.live.voters:
        suggestions.append(manual_step(f"or bring {topology.names_of(away)} back, with the disks that they had"))
    may_recover = quorum.occasion is not Occasion.RUN and all(map(quorum.disk_of, quorum.doubts))
    if may_recover and not quorum.is_quorum(quorum.intact | quorum.startable):
        suggestions.append(Verb.RECOVER.suggest(purpose="if that is impossible: rebuilds from the intact data"))
    condition = "only if that is impossible; acknowledged writes can be lost"
    return (*suggestions, _last_resort(quorum, quorum.wanted, accepted, condition))


def _newer_stays_down(quorum: FirstQuorum, accepted: Collection[str]) -> Blocker | None:
    topology = quorum.topology
    newer = quorum.newer
    if not newer or (quorum.occasion is Occasion.ADVICE and not _were_logs_read(quorum)):
        return None
    evidence = quorum.extent_lines((quorum.together & quorum.live.voters) | newer)
    if quorum.occasion is Occasion.RUN:
        # a crashed leader is often a few writes ahead; they were not acknowledged if the others have run since then
        restarted = _started_after(quorum, newer)
        if not restarted:
            return None
        evidence = (f"{', '.join(restarted)} may have started with an old disk", *evidence)

    names = topology.names_of(newer)
    last_resort = _last_resort(quorum, quorum.wanted, accepted, f"instead; what only {names} has is then lost")
    suggestions = (*_ways_to_start_newer(quorum, newer), last_resort)
    return Blocker(Rule.EMPTY_JOINER, f"newer data is on {names}, which would stay down", evidence, suggestions)


def _were_logs_read(quorum: FirstQuorum) -> bool:
    """Whether the logs of the intact voters were read to their end. Otherwise their data only seems to be older."""
    writes = map(writes_in_survey, quorum.facts_of(quorum.intact))
    return all(one is not None and one.is_exact for one in writes)


def _started_after(quorum: FirstQuorum, newer: Set[int]) -> list[str]:
    """The names of the running voters that were started after the last write on one of the voters `newer`."""
    newer_data = [files_of(facts) for facts in quorum.facts_of(newer)]
    voters = (quorum.together | quorum.empty | quorum.late) & quorum.live.voters
    others = quorum.facts_of(voters - newer)
    return [facts.name for facts in others if any(was_started_after(facts, data) for data in newer_data)]


def _ways_to_start_newer(quorum: FirstQuorum, newer: frozenset[int]) -> Suggestions:
    topology = quorum.topology
    damaged = {topology.member_id(facts) for facts in quorum.facts_of(newer) if files_of(facts).doubt}
    if broken := damaged | (newer - ids_with(quorum.states, MemberState.STARTABLE)):
        correct = f"the newest data is on {topology.names_of(broken)}: correct its fault; if it hangs, stop it"
        return (manual_step(correct),) if quorum.occasion is Occasion.RUN else step_then(correct, Verb.STATUS.command())
    # only `resume` and `abort` start a member that a run has stopped
    ids = newer if quorum.occasion is Occasion.RUN else newer | quorum.wanted
    return (Suggestion(start_command(topology, ids), "starts the newest data first"),)


def _newer_cannot_win(quorum: FirstQuorum, accepted: Collection[str]) -> Blocker | None:
    """Finds committed writes that the winner lacks, such as on an observer, or under a later epoch of old disks."""
    lost = quorum.lost
    if lost is None:
        return None
    # the newer disks stay down, so that `heal` can save them
    older = quorum.wanted - {copy.line.id for copy in lost.ahead if copy.is_member}
    is_enough = bool(older) and quorum.is_quorum(older | quorum.running)
    ids = older if is_enough else quorum.wanted
    last_resort = _last_resort(quorum, ids, accepted, "instead, to serve without those writes")
    evidence = tuple(describe_surplus(copy, lost.winner) for copy in lost.ahead)
    what = f"{lost.winner.name} would lead, but lacks committed writes"
    return Blocker(Rule.EMPTY_JOINER, what, evidence, (suggest_keeping(lost), last_resort))


def _last_resort(quorum: FirstQuorum, ids: Set[int], accepted: Collection[str], purpose: str) -> Suggestion:
    """How to start the members `ids` nevertheless."""
    if quorum.occasion is Occasion.RUN:
        names = quorum.topology.names_of(quorum.wanted)
        return manual_step(f"if that is impossible, start {names} manually; acknowledged writes can be lost")
    return Suggestion(accepting_start(quorum.topology, ids, [*accepted, OLDER_DATA]), purpose)
