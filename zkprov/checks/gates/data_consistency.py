"""The gates that check whether all servers have the same data: synced and same history."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence, Set
from typing import NamedTuple

from zkprov.checks.cluster.digest_comparison import Agreement, compare_digests
from zkprov.checks.cluster.time_limits import tick_s
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.members_to_check import (
    NO_RESTARTS,
    Objections,
    Restarts,
    members_to_check,
    not_asked,
    why_unknown,
)
from zkprov.checks.silence.broken_members import opens_no_session
from zkprov.checks.topology.server_reports import had_reached, leads, two_histories
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.checks.verdict import (
    COMPARE_SIDES,
    REPEAT,
    Evidence,
    GateResult,
    Purpose,
    Undecided,
    gate_result,
    names_in,
    unknown_from,
)
from zkprov.model.suggestion import Verb, manual_step
from zkprov.model.survey.facts import FactOutcome, HistoryIdentity, ServerFacts, Survey

MAX_BEHIND = 1000
"""How many transactions a synced follower may be behind or ahead within one survey of an idle ensemble.

The answers of a survey are not simultaneous. Under writes, `_allowed_distance` adds to this.
"""
ON_ITS_WAY_S = 0.25
"""A follower may not have applied yet what the leader had less than this time before.

Two surveys may follow each other so closely.
"""
ALLOW_READING = manual_step(
    "give zkprov the permission READ on one permanent znode directly below /, and on / itself; "
    "or give it the super user's password in ZKPROV_SUPER_PASSWORD"
)


def synced(
    topology: Topology,
    purpose: Purpose,
    earlier: Survey | None = None,
    excused: Set[int] = frozenset(),
    restarts: Restarts = NO_RESTARTS,
) -> GateResult:
    """Whether every member follows the leader's transactions.

    Compares its zxid with that of the leader in the earlier survey, if there is one. A follower on
    a busy machine applies transactions late, but its zxid grows from one survey to the next. A
    follower that is behind the earlier survey and has not moved since is not in sync. This is a
    failure after half a tick, and unknown until then: the leader pings and checks its followers
    twice a tick, so ZooKeeper notices nothing in a shorter time.
    """
    objections = Objections(topology)
    leaders = [facts for facts in topology.members if leads(facts)]
    if len(leaders) > 1:
        objections.unknown.append(Undecided("", "more than one member claims to lead"))
    else:
        leader = leaders[0] if leaders else None
        for server, facts in members_to_check(topology, excused):
            if facts is None:
                objections.unknown.append(not_asked(topology, server))
            elif facts is not leader:
                is_cured = server.id == restarts.stopping and _is_behind(facts, leader)
                objections.add(_check_follower(facts, leader, topology.survey, earlier), is_cured=is_cured)
        if joiner := joining_voter(topology):
            objections.add(_check_follower(joiner, leader, topology.survey, earlier))

    remedy = [manual_step(f"check disk, load and network of {names_in(objections.failed)}")]
    if len(leaders) == len(objections.failed) == 1:
        name = objections.failed[0].server
        if _is_behind(topology.survey.by_name(name), leaders[0]):
            remedy.append(Verb.RESTART.suggest(only=name, purpose="if it stays behind"))
    return gate_result(
        Gate.SYNCED,
        objections.failed,
        objections.unknown,
        passed="all members are in sync with the leader",
        sources=("srvr zxid", "zabstate zxid"),
        required=purpose is Purpose.CHANGE,
        if_failed=remedy,
    ).with_warnings(objections.cured)


def _is_behind(facts: ServerFacts | None, leaders_facts: ServerFacts | None) -> bool:
    """A follower that is ahead, or in another epoch, may have transactions that a restart would discard."""
    follower = _position_of(facts)
    leader = _position_of(leaders_facts)
    return (
        follower is not None and leader is not None and follower.epoch == leader.epoch and follower.zxid < leader.zxid
    )


def joining_voter(topology: Topology) -> ServerFacts | None:
    """The extra server of a change by one, if it follows a leader that does not count its vote. Other members do."""
    change = topology.change
    if change is None or change.is_only_extra_left:
        return None
    joiners = [facts for facts in topology.with_standing(ServerStanding.JOINER) if facts.name not in topology.unclear]
    return next((facts for facts in joiners if facts.id == change.extra), None)


class _Position(NamedTuple):
    """A server, and the last transaction that it has applied."""

    facts: ServerFacts
    zxid: int

    @property
    def epoch(self) -> int:
        return self.zxid >> 32

    @property
    def transactions_in_epoch(self) -> int:
        return self.zxid & 0xFFFFFFFF


def _position_of(facts: ServerFacts | None) -> _Position | None:
    zxid = zxid_of(facts)
    return None if facts is None or zxid is None else _Position(facts, zxid)


def _earlier_in_same_epoch(leader: _Position, earlier: Survey) -> _Position | None:
    """Where the leader was in the earlier survey; None if that is unknown, or was another epoch."""
    before = _position_of(earlier.by_name(leader.facts.name))
    return before if before is not None and before.epoch == leader.epoch else None


def _check_follower(
    facts: ServerFacts, leaders_facts: ServerFacts | None, survey: Survey, earlier: Survey | None
) -> Evidence | None:
    follower = _position_of(facts)
    leader = _position_of(leaders_facts)
    if follower is None:
        return unknown_from(
            facts.name, f"its zxid cannot be read ({facts.srvr})", is_unanswered=facts.srvr in facts.lost_answers
        )
    if leader is None:
        return Undecided(facts.name, "the leader's zxid is unknown")

    behind = _transactions_behind(follower, leader)
    if behind is None:
        return _object_to_other_epoch(follower, leader)
    if earlier is not None and (stuck := _object_if_stuck(follower, leader, behind, survey, earlier)):
        return stuck
    if abs(behind) > _allowed_distance(follower, leader, survey, earlier):
        distance = f"{behind} transactions behind" if behind > 0 else f"{-behind} transactions ahead"
        return Evidence(facts.name, f"is at zxid {follower.zxid:#x}, the leader at {leader.zxid:#x}: {distance}")
    return None


def _object_to_other_epoch(follower: _Position, leader: _Position) -> Evidence:
    name = follower.facts.name
    if leader.transactions_in_epoch == 0:
        what = f"is at zxid {follower.zxid:#x}; the leader's epoch {leader.epoch} has no transaction yet"
        return Undecided(name, what)
    return Evidence(name, f"is in epoch {follower.epoch}, but leader {leader.facts.name} is in epoch {leader.epoch}")


def _allowed_distance(follower: _Position, leader: _Position, survey: Survey, earlier: Survey | None) -> float:
    """How many transactions may lie between the leader and a follower that is in sync.

    Clients write between the two answers. A follower may also be late by half a tick, which ZooKeeper does not notice.
    """
    if earlier is None:
        return MAX_BEHIND
    answers = (leader.facts.srvr, follower.facts.srvr)
    between_s = max(answer.at for answer in answers) - min(answer.asked for answer in answers)
    return MAX_BEHIND + _writes_per_s(leader, survey, earlier) * (between_s + tick_s(leader.facts) / 2)


def _writes_per_s(leader: _Position, survey: Survey, earlier: Survey) -> float:
    """The leader's transactions a second since the earlier survey; 0 if unknown."""
    before = _earlier_in_same_epoch(leader, earlier)
    if before is None:
        return 0.0
    elapsed_s = (survey.began + leader.facts.srvr.at) - (earlier.began + before.facts.srvr.at)
    writes = max(0, leader.zxid - before.zxid)
    return writes / elapsed_s if elapsed_s > 0 else 0.0


def _object_if_stuck(
    follower: _Position, leader: _Position, behind: int, survey: Survey, earlier: Survey
) -> Evidence | None:
    """Finds a follower that has not moved since the earlier survey, although the leader was ahead of it then."""
    leader_before = _earlier_in_same_epoch(leader, earlier)
    if leader_before is None or leader_before.transactions_in_epoch == 0 or follower.zxid >= leader_before.zxid:
        return None
    zxid_before = zxid_of(earlier.by_name(follower.facts.name))
    if zxid_before is not None and zxid_before < follower.zxid:
        return None
    for_s = (survey.began + follower.facts.srvr.asked) - (earlier.began + leader_before.facts.srvr.at)
    if for_s < ON_ITS_WAY_S:
        return None
    since = f"although the leader was at {leader_before.zxid:#x} then"
    what = f"has been at zxid {follower.zxid:#x} for {for_s:.1f} s, {since}: {behind} behind"
    is_certain = for_s >= tick_s(leader.facts) / 2
    return Evidence(follower.facts.name, what) if is_certain else Undecided(follower.facts.name, what)


def _transactions_behind(follower: _Position, leader: _Position) -> int | None:
    """The number of transactions that a follower is behind; None if it is in another epoch than the leader.

    A follower that broadcasts in the leader's epoch has everything from earlier epochs. Its zxid
    shows that only with the first transaction of the new epoch.
    """
    if follower.epoch == leader.epoch:
        return leader.zxid - follower.zxid
    zabstate = follower.facts.zabstate.value
    is_broadcasting = zabstate is not None and zabstate.phase == "BROADCAST" and zabstate.epoch == leader.epoch
    if is_broadcasting and follower.epoch < leader.epoch:
        return leader.transactions_in_epoch
    return None


def zxid_of(facts: ServerFacts | None) -> int | None:
    """The last transaction that the server has applied; None if unknown."""
    if facts is None:
        return None
    if facts.srvr.value:
        return facts.srvr.value.zxid
    return facts.zabstate.value.zxid if facts.zabstate.value else None


def same_history(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether every server has the same permanent znode, created at the same zxid and time.

    Equal znodes alone prove nothing. Different creations of one path mean two histories, or a
    server that lags behind an application that has recreated its znode (`two_histories`). A server
    that lacks a znode which is never deleted lags behind too, unless it was past the creation when
    it was asked.

    A server whose ACLs hide all such znodes is compared by what it shows without a right.
    """
    members = members_to_check(topology, excused)
    servers = [facts for _, facts in members if facts is not None]
    joiners = topology.with_standing(ServerStanding.JOINER)
    servers += [facts for facts in joiners if not (facts.id in excused and opens_no_session(facts))]
    holders: dict[HistoryIdentity, list[ServerFacts]] = defaultdict(list)
    for facts in servers:
        if facts.identity.value is not None:
            holders[facts.identity.value].append(facts)

    conflicts = list(_different_creations(holders, servers))
    undecided_conflicts = [conflict for conflict in conflicts if isinstance(conflict, Undecided)]
    objections = Objections(topology)
    objections.extend(conflicts)
    objections.extend(not_asked(topology, server) for server, facts in members if facts is None)
    objections.extend(_unread_identities(servers))
    about_hidden = list(_hidden_identities(servers))
    objections.extend(about_hidden)
    if holders and conflicts == undecided_conflicts:
        objections.extend(_lacking_znode(min(holders, key=lambda identity: identity.preference), servers))

    passed = "all members have the same history" if holders else "no server has a permanent znode yet"
    sources: tuple[str, ...] = ("identity znode (czxid, ctime)",)
    if any(facts.is_identity_hidden for facts in servers):
        passed = "ACLs hide the top-level znodes; the members agree on the stat of /, or on a digest"
        sources = ("stat of / (pzxid, cversion)", "hash")
    return gate_result(
        Gate.SAME_HISTORY,
        objections.failed,
        objections.unknown,
        passed=passed,
        sources=sources,
        required=purpose is Purpose.CHANGE or bool(undecided_conflicts),
        unsafe=True,
        if_failed=COMPARE_SIDES,
        if_unknown=(REPEAT, ALLOW_READING) if about_hidden else REPEAT,
    )


def _different_creations(
    holders: Mapping[HistoryIdentity, Sequence[ServerFacts]], servers: Sequence[ServerFacts]
) -> Iterator[Evidence]:
    """Each creation of a znode that other servers show with another creation, the most common one first."""
    for identity in sorted(holders, key=lambda identity: -len(holders[identity])):
        if not any(other.path == identity.path and other != identity for other in holders):
            continue
        names = ", ".join(holder.name for holder in holders[identity])
        is_proved = any(two_histories(holder, other) for holder in holders[identity] for other in servers)
        yield Evidence(names, str(identity)) if is_proved else Undecided(names, str(identity))


def _unread_identities(servers: Sequence[ServerFacts]) -> Iterator[Evidence]:
    unread = [facts for facts in servers if facts.identity.value is None and not _has_no_identity(facts)]
    # followers have their leader's history, so a leader that accepts no clients need not show it
    exempt = None
    if len(unread) < len(servers):
        exempt = next((facts for facts in servers if facts.accepts_no_clients), None)
    for facts in unread:
        if facts is not exempt and not facts.is_identity_hidden:
            yield why_unknown(facts, facts.identity)


def _hidden_identities(servers: Sequence[ServerFacts]) -> Iterator[Evidence]:
    """Compares each server whose identity is hidden with one other: the leader, unless a server shows its identity."""
    hidden = [facts for facts in servers if facts.is_identity_hidden]
    if not hidden:
        return
    showing = [facts for facts in servers if facts.identity.value is not None or _has_no_identity(facts)]
    reference = max(showing or hidden, key=leads)
    for facts in hidden:
        if facts is not reference and (objection := _compare_top_levels(facts, reference)):
            yield objection


def _compare_top_levels(facts: ServerFacts, reference: ServerFacts) -> Evidence | None:
    """Within one history, two servers that have reached the same change of `/` show the same stat.

    A server lags behind if its last change is older, unless it was past the newer one when it was
    asked. Where the stats decide nothing, equal digests show one history.
    """
    own = facts.top_level.value
    theirs = reference.top_level.value
    if own is None or theirs is None:
        unread = facts if own is None else reference
        doubt = unknown_from(unread.name, str(unread.top_level), is_unanswered=unread.top_level.is_lost)
    elif own == theirs:
        return None
    else:
        doubt = Undecided(facts.name, f"has {own}; {reference.name} has {theirs}")
        older = facts if own.changed_at < theirs.changed_at else reference
        if own.changed_at == theirs.changed_at or had_reached(older, max(own.changed_at, theirs.changed_at)):
            return Evidence(doubt.server, doubt.what)

    digests = compare_digests(facts, reference)
    return None if digests is not None and digests.agreement is Agreement.EQUAL else doubt


def _has_no_identity(facts: ServerFacts) -> bool:
    """Whether the server has answered that it has no permanent znode."""
    return facts.identity.value is None and facts.identity.outcome is FactOutcome.ABSENT


def _lacking_znode(expected: HistoryIdentity, servers: Sequence[ServerFacts]) -> Iterator[Evidence]:
    for facts in servers:
        own = facts.identity.value
        shows_another = own is not None and own.path != expected.path
        if not shows_another and not _has_no_identity(facts):
            continue
        if expected.lasting and had_reached(facts, expected.czxid):
            yield Evidence(facts.name, f"has no {expected.path}, although it has later transactions")
        else:
            yield Undecided(facts.name, f"has no {expected.path} yet")
