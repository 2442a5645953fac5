"""The gates that check whether all servers have the same data: synced and same history."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Set
from typing import NamedTuple

from zkprov.checks.cluster.server_reports import had_reached, leads, two_histories
from zkprov.checks.cluster.time_limits import tick_s
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.membership import NO_LIST, members_to_check, why_unknown
from zkprov.checks.verdict import COMPARE_SIDES, REPEAT, Evidence, GateResult, Purpose, gate_result, names_in
from zkprov.model.survey.facts import LASTING, Identity, Outcome, ServerFacts, Survey

MAX_BEHIND = 1000
"""How many transactions a synced follower may be behind or ahead within one survey of an idle ensemble.

The answers of a survey are not simultaneous. Under writes, `_allowed_distance` adds to this.
"""
ON_ITS_WAY_S = 0.25
"""A follower may not have applied yet what the leader had less than this time before.

Two surveys may follow each other so closely.
"""
NO_HEAD = "the leader's zxid is unknown"


def synced(
    topology: Topology, purpose: Purpose, earlier: Survey | None = None, excused: Set[int] = frozenset()
) -> GateResult:
    """Whether every member follows the leader's transactions.

    Compares its zxid with that of the leader in the earlier survey, if there is one. A follower on
    a busy machine applies transactions late, but its zxid grows from one survey to the next. A
    follower that is behind the earlier survey and has not moved since is not in sync. This is a
    failure after half a tick, and unknown until then: the leader pings and checks its followers
    twice a tick, so ZooKeeper notices nothing in a shorter time.
    """
    leaders = [f for f in topology.members if leads(f)]
    leader = leaders[0] if len(leaders) == 1 else None
    head = zxid_of(leader)
    failed: list[Evidence] = []
    unknown: list[Evidence] = [] if topology.live else [NO_LIST]
    if len(leaders) > 1:
        unknown.append(Evidence("", "more than one member claims to lead"))
    for server, facts in members_to_check(topology, excused) if len(leaders) < 2 else ():
        own = zxid_of(facts)
        if facts is None:
            unknown.append(why_unknown(server, facts))
        elif leader is not None and own is not None and head is not None:
            if facts is leader:
                continue
            behind = _behind(facts, own, head)
            if behind is None and head & 0xFFFFFFFF == 0:
                what = f"is at zxid {own:#x}; the leader's epoch {head >> 32} has no transaction yet"
                unknown.append(Evidence(facts.name, what))
            elif behind is None:
                what = f"is in epoch {own >> 32}, but leader {leader.name} is in epoch {head >> 32}"
                failed.append(Evidence(facts.name, what))
            elif (stuck := _stuck(leader, head, earlier, facts, own, topology.survey)) is not None:
                since = f"although the leader was at {stuck.past:#x} then"
                what = f"has been at zxid {own:#x} for {stuck.for_s:.1f} s, {since}: {behind} behind"
                (failed if stuck.for_s >= tick_s(leader) / 2 else unknown).append(Evidence(facts.name, what))
            elif abs(behind) > _allowed_distance(leader, facts, earlier, topology.survey):
                where = f"{behind} transactions behind" if behind > 0 else f"{-behind} transactions ahead"
                failed.append(Evidence(facts.name, f"is at zxid {own:#x}, the leader at {head:#x}: {where}"))
        elif facts is not leader:
            what = f"its zxid cannot be read ({facts.srvr})" if own is None else NO_HEAD
            unknown.append(Evidence(facts.name, what))
    return gate_result(
        Gate.SYNCED,
        failed,
        unknown,
        "all members are in sync with the leader",
        ("srvr zxid", "zabstate zxid"),
        required=purpose is Purpose.CHANGE,
        remedy=f"check disk, load and network of {names_in(failed)}",
    )


def _allowed_distance(leader: ServerFacts, facts: ServerFacts, earlier: Survey | None, survey: Survey) -> float:
    """How many transactions may lie between the leader and a follower that is in sync.

    Clients write between the two answers. A follower may also be late by half a tick, which ZooKeeper does not notice.
    """
    between_s = max(leader.srvr.at, facts.srvr.at) - min(leader.srvr.asked, facts.srvr.asked)
    return MAX_BEHIND + _writes_per_s(leader, earlier, survey) * (between_s + tick_s(leader) / 2)


def _writes_per_s(leader: ServerFacts, earlier: Survey | None, survey: Survey) -> float:
    """The leader's transactions a second since the earlier survey; 0 if unknown."""
    before = earlier.by_name(leader.name) if earlier else None
    past = zxid_of(before)
    head = zxid_of(leader)
    if earlier is None or before is None or past is None or head is None or past >> 32 != head >> 32:
        return 0.0
    elapsed_s = (survey.began + leader.srvr.at) - (earlier.began + before.srvr.at)
    return max(0, head - past) / elapsed_s if elapsed_s > 0 else 0.0


class _Stuck(NamedTuple):
    """A follower that has not moved for `for_s` seconds, although the leader was at zxid `past` before that."""

    for_s: float
    past: int


def _stuck(
    leader: ServerFacts, head: int, earlier: Survey | None, facts: ServerFacts, own: int, later: Survey
) -> _Stuck | None:
    """None if the follower is not stuck."""
    led = earlier.by_name(leader.name) if earlier else None
    past = zxid_of(led)
    if earlier is None or led is None or past is None or past >> 32 != head >> 32 or not past & 0xFFFFFFFF:
        return None
    before = zxid_of(earlier.by_name(facts.name))
    moved = before is not None and before < own
    for_s = (later.began + facts.srvr.asked) - (earlier.began + led.srvr.at)
    return None if own >= past or moved or for_s < ON_ITS_WAY_S else _Stuck(for_s, past)


def _behind(facts: ServerFacts, own: int, head: int) -> int | None:
    """The number of transactions that a follower is behind; None if it is in another epoch than the leader.

    A follower that broadcasts in the leader's epoch has everything from earlier epochs. Its zxid
    shows that only with the first transaction of the new epoch.
    """
    if own >> 32 == head >> 32:
        return head - own
    zab = facts.zabstate.value
    if zab is not None and zab.phase == "BROADCAST" and zab.epoch == head >> 32 > own >> 32:
        return head & 0xFFFFFFFF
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
    """
    asked = [(s.id, topology.member(s.id)) for s, _ in members_to_check(topology, excused)]
    servers = [f for _, f in asked if f is not None] + list(topology.with_standing(ServerStanding.JOINER))
    # followers have their leader's history, so a leader that accepts no clients need not show it
    any_known = any(f.identity.value or f.identity.outcome is Outcome.ABSENT for f in servers)
    silent = next((f for f in servers if any_known and f.accepts_no_clients), None)
    unknown = [why_unknown(s, f) for s, f in members_to_check(topology, excused) if f is None]
    unknown += [] if topology.live else [NO_LIST]
    unknown += [
        Evidence(f.name, str(f.identity))
        for f in servers
        if f.identity.value is None and f.identity.outcome is not Outcome.ABSENT and f is not silent
    ]
    holders: dict[Identity, list[ServerFacts]] = defaultdict(list)
    for facts in servers:
        if facts.identity.value is not None:
            holders[facts.identity.value].append(facts)
    failed: list[Evidence] = []
    differing: list[Evidence] = []
    for v, who in sorted(holders.items(), key=lambda item: -len(item[1])):
        if any(w.path == v.path and w != v for w in holders):
            what = str(v)
            proved = any(two_histories(f, other) for f in who for other in servers)
            (failed if proved else differing).append(Evidence(", ".join(f.name for f in who), what))
    unknown = differing + unknown
    first = min(holders, key=lambda v: (LASTING.index(v.path) if v.lasting else len(LASTING), v.path), default=None)
    if first is not None and not failed:
        for facts in servers:
            own = facts.identity.value
            if (own is None and facts.identity.outcome is Outcome.ABSENT) or (own and own.path != first.path):
                surely = first.lasting and had_reached(facts, first.czxid)
                (failed if surely else unknown).append(
                    Evidence(
                        facts.name,
                        f"has no {first.path}" + (", although it has later transactions" if surely else " yet"),
                    )
                )
    return gate_result(
        Gate.SAME_HISTORY,
        failed,
        unknown,
        "all members have the same history" if holders else "no server has a permanent znode yet",
        ("identity znode (czxid, ctime)",),
        required=purpose is Purpose.CHANGE or bool(differing),
        unsafe=True,
        remedy=COMPARE_SIDES,
        to_know=REPEAT,
    )
