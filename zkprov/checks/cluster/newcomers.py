"""R2: which voters are newcomers, and whether newcomers and joiners could be a quorum.

Together they must not be a quorum of any configuration that a plan passes through. A voter is a
newcomer until it has voted on this disk for the newcomer period. A restart does not make it a
newcomer again; a wipe does.

A voter whose host gives no answer may have been wiped. It counts as a newcomer, unless its server
reports that it has served for the whole period.

The first servers of an ensemble are no newcomers while it has no data. `/zkprov/ensemble` records
that `bootstrap` continues, and any znode of another client at the root ends this state. So R2
applies again even if the run never ends.

The callers differ in two ways:

    caller                  uses `--season`           also uses the run's own clock
    a promotion             yes                       yes
    a new disk              yes                       no
    a removal, a handover   no                        no
    the wait                if it precedes a vote     yes

A removal counts each voter with the period with which it got its vote. The run's own
clock guards a series of promotions against a jump of the leader's clock.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Set

import msgspec

from zkprov.checks.silence.unread_hosts import suggest_reaching
from zkprov.checks.topology.server_reports import uptime_s
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import format_ids
from zkprov.model.host.disk_facts import History
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey
from zkprov.model.survey.ledger_entries import LedgerEntries, LedgerMember
from zkprov.model.text.durations import duration_text, in_whole_minutes

SEASON_S = 900.0
"""The newcomer period by default: 15 minutes."""
INIT_LIMIT = 10
TICK_MS = 2000
"""ZooKeeper's defaults, for a setting that is missing or not a number."""


class Newcomer(msgspec.Struct, frozen=True):
    """A newcomer.

    `age_s`: for how long it has voted; `left_s`: seconds until it is no newcomer any more.
    `is_assumed`: whether it counts as one only because its disk was not read
    `is_ageing`: False if waiting does not help, because its server reports no uptime either
    """

    id: int
    age_s: float
    left_s: float
    is_assumed: bool = False
    is_ageing: bool = True


def newcomers(
    members: Members,
    ledger: LedgerEntries | None,
    season_s: float | None = None,
    disks: dict[int, str] | None = None,
    old: Set[int] = frozenset(),
) -> tuple[Newcomer, ...]:
    """The newcomers among the voters, by id.

    If `ledger` is None, zkprov sees this ensemble for the first time, and no voter is a newcomer.
    Nor are the first servers while there is no data.

    A voter that the ledger does not know, or knows on another disk, is a newcomer from now on,
    unless it is in `old`. `season_s` replaces the newcomer period of each entry. But a period of
    the default length or more never shortens the one in an entry.
    """
    if ledger is None or not ledger.uuid or ledger.founding:
        return ()
    disks = disks or {}
    result = []
    for server_id in sorted(members.voters):
        entry = ledger.members.get(server_id)
        if entry is None and server_id in old:
            continue
        if entry is None or is_another_disk(entry, disks.get(server_id)):
            period_s = SEASON_S if season_s is None else season_s
            result.append(Newcomer(server_id, age_s=0.0, left_s=period_s))
        elif not entry.seasoned:
            period_s = _period_s(entry, season_s)
            age_s = max(0.0, (ledger.now_ms - entry.since_ms) / 1000)
            if age_s < period_s:
                result.append(Newcomer(server_id, age_s=age_s, left_s=period_s - age_s))
    return tuple(result)


def _period_s(entry: LedgerMember, season_s: float | None) -> float:
    """The newcomer period of a voter that the ledger knows. `season_s`: that of this run."""
    if season_s is None:
        return entry.season_s
    if season_s < SEASON_S:
        return season_s  # a shorter period needs its own reason
    # the default of one run must not shorten the time that another run must wait
    return max(season_s, entry.season_s)


def longest_join_s(settings: Iterable[Mapping[str, str]]) -> float:
    """The shortest newcomer period allowed (R2): 2 × initLimit × tickTime, the longest of all `settings`."""
    longest_s = max(map(_join_s, settings), default=0.0)
    return longest_s or _join_s({})


def _join_s(settings: Mapping[str, str]) -> float:
    return 2 * _number(settings, "initLimit", INIT_LIMIT) * _number(settings, "tickTime", TICK_MS) / 1000


def _number(settings: Mapping[str, str], key: str, default: int) -> int:
    text = settings.get(key, "").strip()
    return int(text) if text.isdecimal() else default


def least_season_of(topology: Topology) -> float:
    """The shortest newcomer period that the members' settings allow, in seconds."""
    sources = [source for facts in topology.members for source in (facts.conf.value, facts.disk.value)]
    return longest_join_s(source.settings for source in sources if source is not None)


def why_season_too_short(topology: Topology, season_s: float) -> str:
    """Why a newcomer period is too short for the members' settings; empty if it is not."""
    least_s = least_season_of(topology)
    if season_s >= least_s:
        return ""
    return f"{season_s:g} s is shorter than 2 × initLimit × tickTime of the members ({least_s:g} s)"


def ledger_of(survey: Survey) -> LedgerEntries | None:
    """The newest ledger that a member has.

    Another ensemble's ledger at a known address does not count.
    """
    return ledger_in(topology_of(survey))


def ledger_in(topology: Topology) -> LedgerEntries | None:
    """Like `ledger_of`, for a survey whose servers are already classified."""
    created = [ledger for ledger in members_ledgers(topology) if ledger.uuid]
    return max(created, key=lambda ledger: (ledger.now_ms, len(ledger.members)), default=None)


def members_ledgers(topology: Topology) -> list[LedgerEntries]:
    """The ledger as each member has it, where it was read."""
    return [facts.ledger.value for facts in topology.members if facts.ledger.value is not None]


def pause_reason(topology: Topology) -> str | None:
    """Asks every member's view, because a pause may exist before the ledger has its first entry."""
    return next((ledger.paused for ledger in members_ledgers(topology) if ledger.paused), None)


def invalid_entries(topology: Topology) -> list[str]:
    """The znodes of the members' ledger that no zkprov can have written."""
    return sorted({path for ledger in members_ledgers(topology) for path in ledger.invalid})


def is_ledger_known(topology: Topology) -> bool:
    """Whether a quorum of the members has reported the ledger, or that there is none.

    What none of them reported does not exist.
    """
    reporting = frozenset(
        topology.member_id(facts)
        for facts in topology.members
        if facts.ledger.value is not None or facts.ledger.outcome is FactOutcome.ABSENT
    )
    return topology.live is not None and topology.live.quorums.contains_quorum(reporting)


def disks_of(topology: Topology) -> dict[int, str]:
    """Id → the mark on the disk of each member that was read; empty if there is no mark."""
    return {topology.member_id(facts): facts.disk.value.disk_id for facts in topology.members if facts.disk.value}


def newcomers_in(topology: Topology, season_s: float | None = None, now_ms: int = 0) -> tuple[Newcomer, ...]:
    """The voters of the live configuration that R2 counts as newcomers.

    `now_ms`: the present time, if known better than by the survey.
    """
    by_id = {newcomer.id: newcomer for newcomer in _known_newcomers(topology, season_s, now_ms)}
    for assumed in _assumed_newcomers(topology, SEASON_S if season_s is None else season_s):
        known = by_id.get(assumed.id, assumed)
        left_s = max(known.left_s, assumed.left_s)
        by_id[assumed.id] = msgspec.structs.replace(known, left_s=left_s, is_ageing=assumed.is_ageing)
    return tuple(by_id[voter] for voter in sorted(by_id))


def _assumed_newcomers(topology: Topology, period_s: float) -> Iterator[Newcomer]:
    """The running voters that may have come back on a new disk within the period."""
    ledger = ledger_in(topology)
    if ledger is not None and ledger.founding:
        return
    for facts in topology.members:
        voter = topology.member_id(facts)
        if voter not in topology.live_voters or not facts.up or not facts.disk.is_unanswered:
            continue
        served_s = uptime_s(facts) if facts.serving else None
        if served_s is None:
            yield Newcomer(voter, age_s=0.0, left_s=period_s, is_assumed=True, is_ageing=False)
        elif served_s < period_s:
            yield Newcomer(voter, age_s=served_s, left_s=period_s - served_s, is_assumed=True)


def _known_newcomers(topology: Topology, season_s: float | None, now_ms: int) -> list[Newcomer]:
    """The newcomers that the ledger and the disks show."""
    ledger = ledger_in(topology)
    if topology.live is None:
        return []
    ages_s = _ages_of_unrecorded(topology, ledger)
    period_s = SEASON_S if season_s is None else season_s
    found = [Newcomer(voter, age_s, period_s - age_s) for voter, age_s in ages_s.items() if age_s < period_s]
    if len(found) == len(topology.live.voters):
        # they cannot all have joined lately, so autopurge has deleted older files
        found = [newcomer for newcomer in found if _has_first_snapshot(topology.member(newcomer.id))]

    if ledger is not None:
        ledger = msgspec.structs.replace(ledger, now_ms=now_ms or ledger.now_ms)
        old = old_voters(topology, ledger) | ages_s.keys()
        found += newcomers(topology.live, ledger, season_s, disks=disks_of(topology), old=old)
        unknown = _voters_of_unknown_age(topology, ledger)
        found = [msgspec.structs.replace(newcomer, is_assumed=newcomer.id in unknown) for newcomer in found]
    return found


def _voters_of_unknown_age(topology: Topology, ledger: LedgerEntries) -> set[int]:
    """Those that may be `old_voters`, which only their disks show, where zkprov has no way to read a disk."""
    unread = {topology.member_id(facts) for facts in topology.members if facts.disk.outcome is FactOutcome.NOT_ASKED}
    return {voter for voter in unread if voter in ledger.absent.ids and voter not in ledger.members}


def _ages_of_unrecorded(topology: Topology, ledger: LedgerEntries | None) -> dict[int, float]:
    """Id → the age of its data in seconds, for voters that were added to a static configuration without zkprov.

    Operators grow such ensembles themselves, so no ledger has the time. The age of the oldest file is the best fact
    there is. Without a ledger, the first servers are left out: they have files from before the data of any client.
    """
    live = topology.live
    if live is None or live.version or (ledger is not None and ledger.founding):
        return {}
    ages_s = {}
    for facts in topology.members:
        disk = facts.disk.value
        voter = topology.member_id(facts)
        if disk is None or disk.history.oldest_s is None or voter not in live.voters:
            continue
        if disk.recreation is None and topology.change is None:
            continue
        is_unrecorded = voter not in ledger.members if ledger else _began_after_data(facts, disk.history.oldest_s)
        if is_unrecorded:
            ages_s[voter] = max(0.0, topology.survey.began - disk.history.oldest_s)
    return ages_s


def _has_first_snapshot(facts: ServerFacts | None) -> bool:
    """Whether the server still has the empty snapshot of its first start, which a purge deletes first."""
    disk = facts.disk.value if facts else None
    return disk is not None and 0 in disk.history.snapshots


def _began_after_data(facts: ServerFacts, began_s: float) -> bool:
    identity = facts.identity.value
    return identity is not None and began_s > identity.ctime_ms / 1000


def old_voters(topology: Topology, ledger: LedgerEntries) -> frozenset[int]:
    """The voters without a ledger entry because they were down when the ledger was created.

    Their disks have files from before that time.
    """
    retired_ids = {retired.id for retired in ledger.retired}
    old = set()
    for facts in topology.members:
        server_id = topology.member_id(facts)
        if server_id not in ledger.absent.ids or server_id in retired_ids:
            continue
        history = facts.disk.value.history if facts.disk.value else History()
        if any(zxid < ledger.absent.zxid for zxid in (*history.snapshots, *history.logs)):
            old.add(server_id)
    return frozenset(old)


def is_another_disk(entry: LedgerMember, disk: str | None) -> bool:
    """Whether a voter's disk was wiped or replaced since its ledger entry.

    `disk`: the mark on it; None if the disk was not read, empty if it has no mark.
    """
    return bool(entry.disk) and disk is not None and disk != entry.disk


class NewMajority(msgspec.Struct, frozen=True):
    """Why R2 refuses a configuration: the newcomers and joiners in `unseasoned` are a quorum of it."""

    members: Members
    unseasoned: frozenset[int]

    def __str__(self) -> str:
        return f"newcomers: {format_ids(self.unseasoned)}; {self.members.quorums.describe()}"


def newcomers_rule(after: Members, unseasoned: Set[int]) -> NewMajority | None:
    """R2 for one configuration: None if it holds. `unseasoned`: joiners and newcomers."""
    new_voters = frozenset(unseasoned) & after.voters
    return NewMajority(after, new_voters) if after.quorums.contains_quorum(new_voters) else None


def newcomers_to_await(after: Members, present: Iterable[Newcomer], joiner: int) -> tuple[Newcomer, ...]:
    """The newcomers whose time must end before R2 allows `after`, the next to end first.

    `joiner`: the server that votes only in `after`, or is new again
    """
    others = [newcomer for newcomer in present if newcomer.id != joiner]
    still_new = {joiner, *(newcomer.id for newcomer in others)}
    awaited = []
    for newcomer in sorted(others, key=lambda newcomer: (not newcomer.is_ageing, newcomer.left_s)):
        if newcomers_rule(after, still_new) is None:
            break
        awaited.append(newcomer)
        still_new.discard(newcomer.id)
    return tuple(awaited)


def lasting_newcomers(after: Members, present: Iterable[Newcomer], joiner: int) -> frozenset[int]:
    """The voters with unread disks for which R2 forbids `after` even after all waits; empty if waiting helps."""
    lasting = frozenset(newcomer.id for newcomer in present if not newcomer.is_ageing) & after.voters
    return lasting if newcomers_rule(after, lasting | {joiner}) else frozenset()


def suggest_without_unread(topology: Topology, lasting: Set[int]) -> Suggestions:
    """What to do about `lasting_newcomers`."""
    names = [topology.name_of(voter) for voter in sorted(lasting)]
    remove = Verb.REMOVE_NODE.command(names, override="R4", reason=...)
    return *suggest_reaching(names), Suggestion(remove, "if that is impossible; then add new servers")


def wait_for_newcomers(topology: Topology, present: Iterable[Newcomer], server_id: int) -> Suggestions:
    """The wait that R2 demands before a member returns on an empty disk; empty if there is none."""
    if topology.live is None or server_id not in topology.live_voters:
        return ()

    serving = [newcomer for newcomer in present if newcomer.id in topology.serving_ids]
    awaited = newcomers_to_await(topology.live, serving, server_id)
    if not awaited:
        return ()
    names = topology.names_of(newcomer.id for newcomer in awaited)
    duration = duration_text(in_whole_minutes(awaited[-1].left_s))
    return (manual_step(f"wait {duration}, until the newcomer period of {names} ends (R2)"),)
