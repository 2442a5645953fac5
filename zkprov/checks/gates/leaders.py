"""Finds out which server leads: one, several, or unknown at this moment.

Two servers that claim to lead prove a second ensemble only if each has a quorum of its own
configuration or was seen to commit a write. A deposed leader says `leader` until it notices, for at
most (syncLimit + 1) × tickTime. Different histories prove two ensembles; equal ones prove nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Set
from itertools import combinations
from math import ceil

import msgspec

from zkprov.checks.cluster.last_result import keeps_last_result
from zkprov.checks.cluster.observer_masters import leader_followed
from zkprov.checks.cluster.server_reports import epoch_of, leads, own_list, reported_list, reports_mode, two_histories
from zkprov.checks.cluster.time_limits import SYNC_LIMIT, TICK_S, number_of, tick_s
from zkprov.checks.cluster.topology import ASK_ALL, ServerStanding, Topology, how_to_ask_all, how_to_bring_back
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import COMPARE_SIDES, OPEN_SRVR, REPEAT, Evidence, GateResult, Purpose, Verdict, listed
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import Mode, Outcome, ServerFacts, Survey

BESIDE = frozenset({ServerStanding.STRANGER, ServerStanding.DOWN})
SOURCES = ("srvr Mode", "AdminServer leader and zabstate", "mntr", "/zookeeper/config", "identity znode")


class Leader(msgspec.Struct, frozen=True):
    """A server that claims to lead.

    `followers`: ids that are known to follow it, with its own
    `names`: the same servers by name
    `has_quorum`: whether they are a quorum of its own configuration; None if unknown
    """

    name: str
    id: int | None
    epoch: int | None
    followers: frozenset[int]
    has_quorum: bool | None
    serves_writes: bool
    members: Members | None
    stranger: bool = False
    history: str = "not read"
    names: frozenset[str] = frozenset()

    @property
    def established(self) -> bool:
        return bool(self.has_quorum) or self.serves_writes

    def __str__(self) -> str:
        """Such as `zk2 (epoch 2, followed by zk1, zk3)`."""
        epoch = "" if self.epoch is None else f"epoch {self.epoch}, "
        return f"{self.name} ({epoch}{followed_by(self.name, self.names)})"


def followed_by(leader: str, names: Iterable[str]) -> str:
    """`followed by zk1, zk3`. `names`: the servers of the leader's side, with or without the leader."""
    rest = sorted(set(names) - {leader}, key=lambda n: (len(n), n))
    return f"followed by {listed(rest)}" if rest else "without followers"


def leaders_of(topology: Topology, earlier: Survey | None = None) -> tuple[Leader, ...]:
    """Every server that claims to lead, member or not, by id."""
    return _leaders_of(topology, earlier)


@keeps_last_result
def _leaders_of(topology: Topology, earlier: Survey | None) -> tuple[Leader, ...]:
    declared: list[ServerFacts] = []
    for facts in topology.survey.servers:
        if leads(facts) and not any(_same(facts, other) for other in declared):
            declared.append(facts)
    sides = {f.name: [f] for f in declared}
    for facts in topology.survey.servers:
        if (leader := _led_by(facts, declared, topology)) is not None:
            sides[leader.name].append(facts)
    found = [_leader(f, sides[f.name], topology, earlier) for f in declared]
    return tuple(sorted(found, key=lambda x: (x.stranger, x.id is None, x.id or 0, x.name)))


def followers_elsewhere(leaders: Iterable[Leader], voters: Set[int]) -> frozenset[int]:
    """Of these voters, those that do not serve the leader with most of them, but another one."""
    sides = [(x.followers | {x.id}) & voters for x in leaders if x.id is not None]
    return frozenset().union(*sides) - max(sides, key=len, default=frozenset())


def _id(facts: ServerFacts, topology: Topology) -> int:
    """The id that the server reports, otherwise the one that the configuration gives to its address.

    −1 if there is none.
    """
    return facts.id if facts.id is not None else topology.member_id(facts)


def _same(facts: ServerFacts, other: ServerFacts) -> bool:
    """Whether one server was asked under two names.

    Two servers with the same id, epoch, configuration and history cannot both lead.
    """
    same_list = facts.config.value is not None and facts.config.value.same_config(other.config.value)
    known = facts.id is not None and facts.identity.value is not None and same_list
    return (
        known
        and facts.id == other.id
        and facts.identity.value == other.identity.value
        and epoch_of(facts) == epoch_of(other)
    )


def _leader(facts: ServerFacts, side: Iterable[ServerFacts], topology: Topology, earlier: Survey | None) -> Leader:
    """`side`: the server and its followers."""
    own = _list_of(facts, topology)
    followers = frozenset(_id(f, topology) for f in side) - {-1}
    ident = _id(facts, topology)
    alone = facts.srvr.value is not None and facts.srvr.value.mode is Mode.STANDALONE
    rivals = frozenset(
        f.name
        for f in topology.survey.servers
        if leads(f) and not _same(f, facts) and topology.standing[f.name] not in BESIDE and f is not facts
    )
    return Leader(
        name=facts.name,
        id=None if ident < 0 else ident,
        epoch=epoch_of(facts),
        followers=followers,
        has_quorum=True if alone else _has_quorum(facts, own, followers, topology, alone=not rivals),
        serves_writes=alone or _wrote(facts, rivals, earlier),
        members=own,
        stranger=topology.standing[facts.name] in BESIDE,
        history=_history(facts),
        names=frozenset(f.name for f in side),
    )


def _list_of(facts: ServerFacts, topology: Topology) -> Members | None:
    own = reported_list(facts)
    if own is None and topology.live is not None and topology.standing[facts.name] is ServerStanding.MEMBER:
        view = facts.voting_view.value
        return topology.live if view is None or frozenset(view) == topology.live.voters else None
    return own


def _history(facts: ServerFacts) -> str:
    if facts.identity.value is not None:
        return str(facts.identity.value)
    return "no permanent znode" if facts.identity.outcome is Outcome.ABSENT else "not read"


def _led_by(facts: ServerFacts, declared: list[ServerFacts], topology: Topology) -> ServerFacts | None:
    """Which of `declared` a server follows.

    Its own report decides (AdminServer `leader`), otherwise an equal configuration, history and
    epoch. Without a report, exactly one leader must match. While the new epoch has no transaction,
    the old one matches too.
    """
    if leads(facts) or not facts.serving:
        return None
    followed = leader_followed(facts, topology.survey)
    if followed is not None:
        fits = [x for x in declared if x.id == followed and _may_follow(facts, x, topology)]
    else:
        fits = [x for x in declared if _may_follow(facts, x, topology) and _fits_epoch(facts, x, len(declared) == 1)]
        own = own_list(facts)
        if own is not None:
            fits = [x for x in fits if (led := _list_of(x, topology)) is None or own.same_list(led)]
    return fits[0] if len(fits) == 1 else None


def _fits_epoch(facts: ServerFacts, leader: ServerFacts, only: bool) -> bool:
    mine = epoch_of(facts)
    led = epoch_of(leader)
    if mine is None or led is None:
        return False
    # a follower shows the new epoch only with the first transaction in it
    young = only and leader.srvr.value is not None and leader.srvr.value.zxid & 0xFFFFFFFF == 0
    return mine == led or (young and mine < led)


def _may_follow(facts: ServerFacts, leader: ServerFacts, topology: Topology) -> bool:
    """Whether the server may follow this leader, because nothing contradicts it."""
    one = facts.identity.value
    other = leader.identity.value
    if one is not None and other is not None and one.path == other.path and one != other:
        return False
    mine = own_list(facts)
    led = _list_of(leader, topology)
    if mine is None or led is None or leader.id is None:
        return True
    known = mine.get(leader.id)
    real = led.get(leader.id)
    return known is None or real is None or bool(set(known.addresses) & set(real.addresses))


def _has_quorum(
    facts: ServerFacts, own: Members | None, followers: frozenset[int], topology: Topology, *, alone: bool
) -> bool | None:
    """Whether the followers are a quorum of the leader's own configuration; None if unknown.

    The servers' own reports come first. The leader's own count (`mntr`) matters only while no other
    server claims to lead, because a leader that was frozen still counts followers that have left
    it.
    """
    if own is None:
        return None
    if own.quorums.contains_quorum(followers):
        return True
    elsewhere = {_id(f, topology) for f in topology.survey.servers if f is not facts and f.up} - followers
    if not own.quorums.contains_quorum(own.voters - elsewhere):
        return False
    if alone and facts.mntr.value and not own.hierarchical:
        synced = number_in(facts.mntr.value, "zk_synced_followers")
        others = number_in(facts.mntr.value, "zk_synced_non_voting_followers") or 0
        if synced is not None:
            return 2 * (synced - others + 1) > len(own.voters)
    return None


def number_in(mntr: dict[str, str], key: str) -> int | None:
    """The whole number that `mntr` has under `key`; None if there is none."""
    try:
        return int(float(mntr[key]))
    except (KeyError, ValueError, OverflowError):
        return None


def _wrote(facts: ServerFacts, rivals: frozenset[str], earlier: Survey | None) -> bool:
    """Whether a quorum has acknowledged a write of this leader while a rival claimed to lead too.

    That is the case if its zxid has grown within its epoch since the earlier survey, and that
    survey already had a rival. What it committed before there was a rival proves nothing: a leader
    that is frozen between two surveys has done so too.
    """
    before = earlier.by_name(facts.name) if earlier else None
    if earlier is None or before is None or not before.srvr.value or not facts.srvr.value or not leads(before):
        return False
    if not any(leads(f) for f in earlier.servers if f.name in rivals):
        return False
    return before.srvr.value.epoch == facts.srvr.value.epoch and facts.srvr.value.zxid > before.srvr.value.zxid


def deposed_limit_s(survey: Survey) -> float:
    """How long a deposed leader may claim to lead: (syncLimit + 1) × tickTime, at most 120 s."""
    limits = [(number_of(f, "syncLimit", SYNC_LIMIT) + 1) * tick_s(f) for f in survey.servers if leads(f)]
    return min(max(limits, default=(SYNC_LIMIT + 1) * TICK_S), 120.0)


def one_leader(
    topology: Topology, purpose: Purpose = Purpose.LOOK, *, doubted_s: float = 0.0, earlier: Survey | None = None
) -> GateResult:
    ours = [x for x in leaders_of(topology, earlier) if not x.stranger]
    evidence = tuple(Evidence(x.name, _describe(x)) for x in ours)

    def result(verdict: Verdict, summary: str, remedy: str = "", *, unsafe: bool = False) -> GateResult:
        return GateResult(Gate.ONE_LEADER, verdict, summary, evidence, SOURCES, unsafe=unsafe, remedy=remedy)

    if not ours:
        return _no_leader(topology, purpose)
    if len(ours) == 1:
        leader = ours[0]
        evidence += tuple(astray := _following_others(topology, leader))
        if leader.has_quorum is False:
            return result(Verdict.UNKNOWN, f"{leader.name} leads without a quorum of its configuration", REPEAT)
        if leader.has_quorum is None:
            return result(
                Verdict.UNKNOWN, f"{leader.name} leads, but zkprov cannot determine whether a quorum follows it", REPEAT
            )
        if astray:
            return result(
                Verdict.UNKNOWN, f"one leader: {leader.name}; " + "; ".join(str(e) for e in astray[:3]), REPEAT
            )
        return result(Verdict.PASS, f"one leader: {leader.name}")
    summary = ("two leaders: " if len(ours) == 2 else f"{len(ours)} leaders: ") + " and ".join(str(x) for x in ours)
    claim = [f for x in ours if (f := topology.survey.by_name(x.name))]
    different = any(two_histories(one, other) for one, other in combinations(claim, 2))
    limit = deposed_limit_s(topology.survey)
    if all(x.established for x in ours) or different:
        why = "their data has different histories"
        if not different:
            why = "each has a quorum of its own configuration, or accepts writes"
        evidence += (Evidence("", why),)
        return result(Verdict.FAIL, summary, COMPARE_SIDES, unsafe=True)
    if doubted_s >= limit:
        return result(Verdict.FAIL, f"{summary}, for {doubted_s:.1f} s", COMPARE_SIDES, unsafe=True)
    doubt = f"one may not know yet that it was replaced: for {doubted_s:.1f} s, limit {limit:g} s"
    return result(
        Verdict.UNKNOWN, f"{summary}; {doubt}", f"zkprov check    repeat it in {max(1, ceil(limit - doubted_s))} s"
    )


def _no_leader(topology: Topology, purpose: Purpose) -> GateResult:
    """The result if no server claims to lead: a failure if members answer, unknown if none can be asked.

    A quorum may serve all the same.
    """

    def result(verdict: Verdict, summary: str, remedy: str, evidence: tuple[Evidence, ...] = ()) -> GateResult:
        return GateResult(Gate.ONE_LEADER, verdict, summary, evidence, SOURCES, remedy=remedy)

    if topology.live is None:
        return result(Verdict.UNKNOWN, "no configuration could be read from any server", ASK_ALL)
    if quiet := _unreported_leader(topology):
        verdict = Verdict.PASS if purpose is Purpose.LOOK else Verdict.UNKNOWN
        return result(verdict, quiet, OPEN_SRVR)
    remedy = how_to_bring_back(topology)
    evidence = tuple(
        Evidence(f.name, str(f.srvr) if f.srvr.value is None else f"reports mode {f.srvr.value.mode}")
        for f in topology.members
    )
    if silent := topology.unasked:
        names = ", ".join(f.name for f in silent)
        summary = f"no leader among the servers asked; not asked: {names}"
        return result(Verdict.UNKNOWN, summary, how_to_ask_all(topology), evidence)
    if followed := _silent_leaders(topology):
        summary = f"no leader answers; members that serve follow {topology.names_of(followed)}"
        return result(Verdict.FAIL, summary, remedy, evidence)
    if any(f.up for f in topology.members):
        return result(Verdict.FAIL, "no leader", remedy, evidence)
    return result(Verdict.UNKNOWN, "no member answers", remedy, evidence)


def _silent_leaders(topology: Topology) -> list[int]:
    """The ids of the members that do not answer, but that a serving member reports as its leader."""
    followed = {leader_followed(f, topology.survey) for f in topology.members if f.serving}
    silent = (topology.member_id(f) for f in topology.members if not f.up)
    return sorted(server_id for server_id in silent if server_id in followed)


def _following_others(topology: Topology, leader: Leader) -> list[Evidence]:
    """The members that serve and report another leader than the one that was seen."""
    followed = {f.name: leader_followed(f, topology.survey) for f in topology.members if f.serving and not leads(f)}
    return [
        Evidence(name, f"follows server {other}, which does not claim to lead")
        for name, other in followed.items()
        if other not in (None, -1, leader.id)
    ]


def _unreported_leader(topology: Topology) -> str:
    """Says that there is one leader although no server says which; empty if that is not certain.

    It is certain if a quorum of the live configuration serves sessions, with one configuration and
    one history. A server serves only while it follows an established leader, and two disjoint
    quorums of one configuration do not exist.
    """
    if all(reports_mode(f) for f in topology.members if f.serving):
        return ""
    serving = [f for f in topology.members if f.config.value is not None and f.identity.value is not None]
    if topology.live is None or any(not topology.live.same_config(f.config.value) for f in serving):
        return ""
    ids = frozenset(topology.member_id(f) for f in serving)
    if len({f.identity.value for f in serving}) != 1 or not topology.live.quorums.contains_quorum(ids):
        return ""
    return "one leader, but no server reports which: a quorum serves with one configuration and one history"


def _describe(leader: Leader) -> str:
    quorum = {True: "has a quorum", False: "has no quorum", None: "has an unknown number of followers"}
    own = f" of {leader.members.config_text}" if leader.members is not None and leader.has_quorum is not None else ""
    by = followed_by(leader.name, leader.names)
    return f"leads, {by}; {quorum[leader.has_quorum]}{own}; history: {leader.history}"
