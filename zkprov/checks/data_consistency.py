"""The gates that check whether all servers have the same data: synced, same history, digests."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Set
from typing import NamedTuple

from zkprov.checks.gates import NO_LIST, members_to_check, why_unknown
from zkprov.checks.server_reports import had_reached, leads, two_histories
from zkprov.checks.time_limits import tick_s
from zkprov.checks.topology import ServerStanding, Topology
from zkprov.checks.verdict import COMPARE_SIDES, REPEAT, Evidence, GateResult, Purpose, gate_result, listed, names_in
from zkprov.model.facts import LASTING, MISMATCHES, Identity, Outcome, ServerFacts, Survey

MAX_BEHIND = 1000
"""How many transactions a synced follower may be behind or ahead within one survey.

The answers of a survey are not simultaneous.
"""
ON_ITS_WAY_S = 0.25
"""A follower may not have applied yet what the leader had less than this time before.

Two surveys may follow each other so closely.
"""
NO_HEAD = "the leader's zxid is unknown"
UNTOLD = frozenset({Outcome.NOT_ASKED, Outcome.CLOSED, Outcome.REFUSED, Outcome.DENIED, Outcome.ABSENT})
"""Outcomes of the question for digests at a server that has none to report, now or in the next survey."""

LOST = frozenset({Outcome.TIMEOUT, Outcome.TRUNCATED})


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
    head = _zxid(leader)
    failed: list[Evidence] = []
    unknown: list[Evidence] = [] if topology.live else [NO_LIST]
    if len(leaders) > 1:
        unknown.append(Evidence("", "more than one member claims to lead"))
    for server, facts in members_to_check(topology, excused) if len(leaders) < 2 else ():
        own = _zxid(facts)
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
            elif abs(behind) > MAX_BEHIND:
                where = f"{behind} transactions behind" if behind > 0 else f"{-behind} transactions ahead"
                failed.append(Evidence(facts.name, f"is at zxid {own:#x}, the leader at {head:#x}: {where}"))
        elif facts is not leader:
            what = f"its zxid cannot be read ({facts.srvr})" if own is None else NO_HEAD
            unknown.append(Evidence(facts.name, what))
    return gate_result(
        "synced",
        failed,
        unknown,
        "all members are in sync with the leader",
        ("srvr zxid", "zabstate zxid"),
        required=purpose is Purpose.CHANGE,
        remedy=f"check disk, load and network of {names_in(failed)}",
    )


class _Stuck(NamedTuple):
    """A follower that has not moved for `for_s` seconds, although the leader was at zxid `past` before that."""

    for_s: float
    past: int


def _stuck(
    leader: ServerFacts, head: int, earlier: Survey | None, facts: ServerFacts, own: int, later: Survey
) -> _Stuck | None:
    """None if the follower is not stuck."""
    led = earlier.by_name(leader.name) if earlier else None
    past = _zxid(led)
    if earlier is None or led is None or past is None or past >> 32 != head >> 32 or not past & 0xFFFFFFFF:
        return None
    before = _zxid(earlier.by_name(facts.name))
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


def _zxid(facts: ServerFacts | None) -> int | None:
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
        "same history",
        failed,
        unknown,
        "all members have the same history" if holders else "no server has a permanent znode yet",
        ("identity znode (czxid, ctime)",),
        required=purpose is Purpose.CHANGE or bool(differing),
        unsafe=True,
        remedy=COMPARE_SIDES,
        to_know=REPEAT,
    )


def digests_equal(topology: Topology, purpose: Purpose, earlier: Survey | None = None) -> GateResult:
    """Whether digests are equal at each common zxid, and no server has counted a mismatch.

    Digests are used if there are any; 3.5 has none, which is only reported.

    A server that joined by a snapshot while clients wrote sometimes counts a few mismatches before
    it has caught up (measured: 2, in 2 of 70 joins on 3.9.5 at 50 writes/s). Only a later equal
    digest clears the count. Every server logs one at each zxid that 128 divides
    (`DataTree.logZxidDigest`). Until then the answer is unknown and stops a change.

    A count that grows while its server serves is a failure. So is a count on a server that has no
    digests to report, unless a new transaction has not raised it. A server that was stopped during
    the survey does not count as one without digests.

    If only the digests are missing while the AdminServer answered other questions, the answer is
    unknown and stops a change, because a difference from the previous survey could stay hidden.
    """
    failed: list[Evidence] = []
    waiting: list[Evidence] = []
    serving = [f for f in (*topology.members, *topology.with_standing(ServerStanding.JOINER)) if f.serving]
    for facts in serving:
        count = _mismatches(facts)
        if not count:
            continue
        what = f"zk_digest_mismatches_count is {count}"
        counted = Evidence(facts.name, what)
        before = _before(facts, earlier)
        grown = before is not None and _mismatches(before) < count
        if before is not None and grown and _same_process(before, facts):
            failed.append(counted)
        elif facts.hash.value is None:
            if _matches_leader(facts, serving):
                continue
            interrupted = facts.new_mismatches.outcome in (*LOST, Outcome.NOT_SERVING) or _was_stopping(facts, earlier)
            if facts.hash.outcome in UNTOLD and not interrupted:
                failed.append(counted)
            else:
                waiting.append(Evidence(facts.name, f"{what}, and its digests could not be read ({facts.hash})"))
        elif not _mismatch_is_cleared(facts, serving, (_zxid(before) or 0) if grown else 0):
            waiting.append(counted)
    # the AdminServer answered other questions, so the missing digests may hide a difference
    waiting += [
        Evidence(f.name, f"its digests could not be read ({f.hash})")
        for f in serving
        if f.hash.outcome in LOST and (f.zabstate.value or f.leader.value) and not _mismatches(f)
    ]
    with_digests = [(f, f.hash.value.by_zxid) for f in serving if f.hash.value and f.hash.value.by_zxid]
    compared = 0
    for i, (one, left) in enumerate(with_digests):
        differ = dict[tuple[int, int], list[str]]()
        for other, right in with_digests[i + 1 :]:
            common = sorted(left.keys() & right.keys())
            compared += bool(common)
            bad = next((z for z in common if left[z] != right[z]), None)
            if bad is not None:
                differ.setdefault((bad, right[bad]), []).append(other.name)
        for (zxid, digest), names in differ.items():
            what = f"its data differs from {listed(names)} at zxid {zxid:#x} (digests {left[zxid]:#x}, {digest:#x})"
            failed.append(Evidence(one.name, what))
    alone = topology.live is not None and len(topology.live.servers) == 1 and len(serving) == 1
    unknown = waiting or (
        [] if compared or alone else [Evidence("", "not compared yet: servers make them every 128 writes")]
    )
    return gate_result(
        "digests",
        failed,
        unknown,
        f"equal in {compared} pair{'' if compared == 1 else 's'} of servers",
        ("AdminServer hash", "mntr zk_digest_mismatches_count"),
        required=bool(waiting),
        unsafe=True,
        remedy="zkprov check --trees    find the znodes that differ",
        to_know="zkprov check    repeat it after the next common digest, at most 128 transactions later"
        if waiting
        else "",
    )


def _matches_leader(facts: ServerFacts, serving: list[ServerFacts]) -> bool:
    """Whether a server without digests to report had the leader's digest after a new transaction.

    The leader must send digests. If it is this server, only the count of another one would show a difference.
    """
    comparing = [f for f in serving if _compares_digests(f)]
    compared = any(map(leads, comparing)) and len(comparing) >= min(2, len(serving))
    return facts.hash.outcome in UNTOLD and facts.new_mismatches.value == 0 and compared


def _compares_digests(facts: ServerFacts) -> bool:
    settings = facts.disk.value.settings if facts.disk.value else {}
    return MISMATCHES in (facts.mntr.value or {}) and settings.get("digest.enabled", "").lower() != "false"


def _was_stopping(facts: ServerFacts, earlier: Survey | None) -> bool:
    """Whether the server reported its count and stopped before it was asked for its digests.

    Then the AdminServer refuses although it answered something now or in the earlier survey, or the
    client port refuses by now.
    """
    if facts.hash.outcome is not Outcome.REFUSED:
        return False
    before = earlier.by_name(facts.name) if earlier else None
    reports = [f for one in (facts, before) if one is not None for f in (one.zabstate, one.leader, one.hash)]
    gone = any(f.outcome in (Outcome.REFUSED, Outcome.TRUNCATED) for f in (facts.config, facts.identity))
    return gone or any(f.value is not None for f in reports)


def _before(facts: ServerFacts, earlier: Survey | None) -> ServerFacts | None:
    """The server in the earlier survey, if it served and reported its count."""
    before = earlier.by_name(facts.name) if earlier else None
    return before if before is not None and before.serving and MISMATCHES in (before.mntr.value or {}) else None


def _mismatch_is_cleared(facts: ServerFacts, serving: list[ServerFacts], since: int) -> bool:
    """Whether another server has a digest at the last zxid, after `since`, at which this server logged one.

    If the two differ, the comparison of digests reports it.
    """
    digests = facts.hash.value.by_zxid if facts.hash.value else {}
    last = max(digests, default=0)
    doubted = max(facts.hash.value.twice, default=0) if facts.hash.value else 0
    return last > max(since, doubted) and any(
        o is not facts and o.hash.value and last in o.hash.value.by_zxid for o in serving
    )


def _same_process(before: ServerFacts, facts: ServerFacts) -> bool:
    """Whether it is the same process, by `zk_uptime`. That starts again with each process and change of role.

    If it is not reported, the process counts as the same.
    """
    earlier, now = ((f.mntr.value or {}).get("zk_uptime", "") for f in (before, facts))
    return not (earlier.isdecimal() and now.isdecimal() and int(now) < int(earlier))


def _mismatches(facts: ServerFacts) -> int:
    """`zk_digest_mismatches_count`; 0 if it is not reported, 1 if it is not a number."""
    text = (facts.mntr.value or {}).get(MISMATCHES, "0").strip()
    try:
        return int(float(text or "0"))
    except (ValueError, OverflowError):
        return 1
