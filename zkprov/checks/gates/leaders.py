"""Finds out which server leads: one, several, or unknown at this moment.

Two servers that claim to lead prove a second ensemble only if each has a quorum of its own
configuration or was seen to commit a write. A deposed leader says `leader` until it notices, for at
most (syncLimit + 1) × tickTime. Different histories prove two ensembles; equal ones prove nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence, Set
from itertools import combinations
from math import ceil

import msgspec

from zkprov.checks.cluster.quorum_state import refusal_of, refusing_members
from zkprov.checks.cluster.time_limits import SYNC_LIMIT, TICK_S, number_of, tick_s
from zkprov.checks.gate_names import Gate
from zkprov.checks.silence.absent_members import suggest_asking_all, suggest_bringing_back
from zkprov.checks.silence.leader_count import synced_voters_in
from zkprov.checks.silence.silent_leaders import followers_of_silent_leaders
from zkprov.checks.topology.last_result import keeps_last_result
from zkprov.checks.topology.observer_masters import leader_followed
from zkprov.checks.topology.server_reports import (
    epoch_of,
    leads,
    own_config,
    reported_config,
    reports_mode,
    same_server,
    two_histories,
)
from zkprov.checks.topology.shared_addresses import doubts_behind
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.checks.verdict import (
    COMPARE_SIDES,
    OPEN_SRVR,
    REPEAT,
    Evidence,
    GateResult,
    Purpose,
    Verdict,
    listed,
)
from zkprov.model.cluster.members import Members
from zkprov.model.suggestion import Remedy, Verb, as_suggestions, manual_step
from zkprov.model.survey.facts import AVOID_BALANCER, FactOutcome, Mode, ServerFacts, Survey

UNRELATED = frozenset({ServerStanding.STRANGER, ServerStanding.DOWN})
"""The standings of a server whose leadership is not that of our ensemble."""
LONGEST_DEPOSED_S = 120.0
SOURCES = ("srvr Mode", "AdminServer leader and zabstate", "mntr", "/zookeeper/config", "identity znode")
REFUSES_ZKPROV = "zkprov's certificate or login fails at the members, which may serve other clients"
GIVE_ACCESS = (
    manual_step(
        "for TLS, set zkprov_cert_file and zkprov_key_file to a certificate that the servers trust, "
        "and zkprov_ca_file to their CA"
    ),
    manual_step("for SASL, correct zkprov_sasl_user and its password, or the Kerberos ticket"),
)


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
    followers = sorted(set(names) - {leader}, key=lambda name: (len(name), name))
    return f"followed by {listed(followers)}" if followers else "without followers"


def leaders_of(topology: Topology, earlier: Survey | None = None) -> tuple[Leader, ...]:
    """Every server that claims to lead, member or not, by id."""
    return _leaders_of(topology, earlier)


@keeps_last_result
def _leaders_of(topology: Topology, earlier: Survey | None) -> tuple[Leader, ...]:
    claimants: list[ServerFacts] = []
    for facts in filter(leads, topology.survey.servers):
        if not any(_is_same_leader(facts, other) for other in claimants):
            claimants.append(facts)

    sides = {claimant.name: [claimant] for claimant in claimants}
    for facts in topology.survey.servers:
        if (claimant := _followed_claimant(facts, claimants, topology)) is not None:
            sides[claimant.name].append(facts)

    leaders = [_leader(claimant, sides[claimant.name], topology, earlier) for claimant in claimants]
    return tuple(sorted(leaders, key=lambda leader: (leader.stranger, leader.id is None, leader.id or 0, leader.name)))


def our_leaders(leaders: Iterable[Leader]) -> list[Leader]:
    """The leaders without those of unrelated ensembles."""
    return [leader for leader in leaders if not leader.stranger]


def followers_elsewhere(leaders: Iterable[Leader], voters: Set[int]) -> frozenset[int]:
    """Of these voters, those that do not serve the leader with most of them, but another one."""
    sides = [(leader.followers | {leader.id}) & voters for leader in leaders if leader.id is not None]
    largest = max(sides, key=len, default=frozenset())
    return frozenset().union(*sides) - largest


def _id(facts: ServerFacts, topology: Topology) -> int:
    """The id that the server reports, otherwise the one that the configuration gives to its address.

    −1 if there is none.
    """
    return facts.id if facts.id is not None else topology.member_id(facts)


def _is_same_leader(facts: ServerFacts, other: ServerFacts) -> bool:
    """Whether one server was asked under two names.

    Two servers with the same id, epoch, configuration and history cannot both lead.
    """
    if facts.id is None or facts.identity.value is None or facts.config.value is None:
        return False
    return (
        facts.id == other.id
        and facts.config.value.same_config(other.config.value)
        and facts.identity.value == other.identity.value
        and epoch_of(facts) == epoch_of(other)
    )


def _leader(facts: ServerFacts, side: Sequence[ServerFacts], topology: Topology, earlier: Survey | None) -> Leader:
    """`side`: the server and its followers."""
    own = _config_of(facts, topology)
    followers = frozenset(_id(follower, topology) for follower in side) - {-1}
    server_id = _id(facts, topology)
    is_standalone = facts.srvr.value is not None and facts.srvr.value.mode is Mode.STANDALONE
    rivals = _rivals_of(facts, topology)
    return Leader(
        name=facts.name,
        id=None if server_id < 0 else server_id,
        epoch=epoch_of(facts),
        followers=followers,
        has_quorum=is_standalone or _has_quorum(facts, own, followers, topology, has_rival=bool(rivals)),
        serves_writes=is_standalone or _has_committed(facts, rivals, earlier),
        members=own,
        stranger=topology.standing[facts.name] in UNRELATED,
        history=_history(facts),
        names=frozenset(follower.name for follower in side),
    )


def _rivals_of(leader: ServerFacts, topology: Topology) -> frozenset[str]:
    """The names of the other servers that claim to lead our ensemble."""
    others = [facts for facts in topology.survey.servers if facts is not leader and leads(facts)]
    related = [facts for facts in others if topology.standing[facts.name] not in UNRELATED]
    return frozenset(facts.name for facts in related if not _is_same_leader(facts, leader))


def _config_of(facts: ServerFacts, topology: Topology) -> Members | None:
    """The configuration that a leader reports. A member that reports none has the live one, unless its voters differ."""
    own = reported_config(facts)
    if own is not None or topology.standing[facts.name] is not ServerStanding.MEMBER:
        return own
    voters = facts.voting_view.value
    if voters is not None and frozenset(voters) != topology.live_voters:
        return None
    return topology.live


def _history(facts: ServerFacts) -> str:
    if facts.identity.value is not None:
        return str(facts.identity.value)
    return "no permanent znode" if facts.identity.outcome is FactOutcome.ABSENT else "not read"


def _followed_claimant(facts: ServerFacts, claimants: list[ServerFacts], topology: Topology) -> ServerFacts | None:
    """Which of `claimants` a server follows.

    Its own report decides (AdminServer `leader`), otherwise an equal configuration, history and
    epoch. Without a report, exactly one leader must match. While the new epoch has no transaction,
    the old one matches too.
    """
    if leads(facts) or not facts.serving:
        return None
    candidates = [claimant for claimant in claimants if _may_follow(facts, claimant, topology)]
    reported_id = leader_followed(facts, topology.survey)
    if reported_id is not None:
        matches = [candidate for candidate in candidates if candidate.id == reported_id]
    else:
        is_only = len(claimants) == 1
        matches = [
            candidate
            for candidate in candidates
            if _fits_epoch(facts, candidate, is_only_leader=is_only) and _fits_config(facts, candidate, topology)
        ]
    return matches[0] if len(matches) == 1 else None


def _fits_epoch(facts: ServerFacts, leader: ServerFacts, *, is_only_leader: bool) -> bool:
    own_epoch = epoch_of(facts)
    leaders_epoch = epoch_of(leader)
    if own_epoch is None or leaders_epoch is None:
        return False
    if own_epoch == leaders_epoch:
        return True
    # a follower shows the new epoch only with the first transaction in it
    has_no_transaction = leader.srvr.value is not None and leader.srvr.value.zxid & 0xFFFFFFFF == 0
    return is_only_leader and has_no_transaction and own_epoch < leaders_epoch


def _fits_config(facts: ServerFacts, leader: ServerFacts, topology: Topology) -> bool:
    """Whether both have the same servers in their configurations, or one of these is unknown.

    During a change by one server, both configurations fit the only leader.
    """
    if topology.change is not None and {facts.name, leader.name} <= set(topology.change.names.values()):
        return True
    own = own_config(facts)
    leaders_config = _config_of(leader, topology)
    return own is None or leaders_config is None or own.same_list(leaders_config)


def _may_follow(facts: ServerFacts, leader: ServerFacts, topology: Topology) -> bool:
    """Whether the server may follow this leader, because nothing contradicts it."""
    identity = facts.identity.value
    leaders_identity = leader.identity.value
    if identity and leaders_identity and identity.path == leaders_identity.path and identity != leaders_identity:
        return False

    own = own_config(facts)
    leaders_config = _config_of(leader, topology)
    if own is None or leaders_config is None or leader.id is None:
        return True
    known_line = own.get(leader.id)
    real_line = leaders_config.get(leader.id)
    return known_line is None or real_line is None or same_server(known_line, real_line)


def _has_quorum(
    facts: ServerFacts, own: Members | None, followers: frozenset[int], topology: Topology, *, has_rival: bool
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
    heard = [other for other in topology.survey.servers if other.up and not other.is_behind_firewall]
    not_following = {_id(other, topology) for other in heard if other is not facts} - followers
    if not own.quorums.contains_quorum(own.voters - not_following):
        return False

    if has_rival or own.hierarchical:
        return None
    synced = synced_voters_in(facts.mntr.value or {})
    if synced is None:
        return None
    return 2 * (synced + 1) > len(own.voters)


def _has_committed(facts: ServerFacts, rivals: frozenset[str], earlier: Survey | None) -> bool:
    """Whether a quorum has acknowledged a write of this leader while a rival claimed to lead too.

    That is the case if its zxid has grown within its epoch since the earlier survey, and that
    survey already had a rival. What it committed before there was a rival proves nothing: a leader
    that is frozen between two surveys has done so too.
    """
    before = earlier.by_name(facts.name) if earlier else None
    if earlier is None or before is None or not before.srvr.value or not facts.srvr.value or not leads(before):
        return False
    if not any(leads(rival) for rival in earlier.servers if rival.name in rivals):
        return False
    return before.srvr.value.epoch == facts.srvr.value.epoch and facts.srvr.value.zxid > before.srvr.value.zxid


def deposed_limit_s(survey: Survey) -> float:
    """How long a deposed leader may claim to lead: (syncLimit + 1) × tickTime, at most 120 s."""
    leaders = filter(leads, survey.servers)
    limits_s = [(number_of(leader, "syncLimit", SYNC_LIMIT) + 1) * tick_s(leader) for leader in leaders]
    longest_s = max(limits_s, default=(SYNC_LIMIT + 1) * TICK_S)
    return min(longest_s, LONGEST_DEPOSED_S)


def one_leader(
    topology: Topology, purpose: Purpose = Purpose.LOOK, *, doubted_s: float = 0.0, earlier: Survey | None = None
) -> GateResult:
    """The gate. `doubted_s`: for how long more than one server has claimed to lead, in seconds."""
    leaders = our_leaders(leaders_of(topology, earlier))
    if len(leaders) < 2 and (hidden := doubts_behind(topology.survey)):
        return _result(Verdict.UNKNOWN, str(hidden[0]), hidden, manual_step(AVOID_BALANCER))
    if len(leaders) < 2 and (refusing := refusing_members(topology)):
        refusals = [Evidence(facts.name, str(refusal_of(facts))) for facts in refusing]
        return _result(Verdict.UNKNOWN, REFUSES_ZKPROV, refusals, GIVE_ACCESS)
    if not leaders:
        return _judge_no_leader(topology, purpose)
    if len(leaders) == 1:
        return _judge_only_leader(topology, leaders[0])
    return _judge_several_leaders(topology, leaders, doubted_s)


def _result(verdict: Verdict, summary: str, evidence: Iterable[Evidence], remedy: Remedy) -> GateResult:
    return GateResult(
        Gate.ONE_LEADER, verdict, summary, evidence=tuple(evidence), sources=SOURCES, next=as_suggestions(remedy)
    )


def _danger(summary: str, evidence: Iterable[Evidence]) -> GateResult:
    return msgspec.structs.replace(_result(Verdict.FAIL, summary, evidence, COMPARE_SIDES), unsafe=True)


def _judge_only_leader(topology: Topology, leader: Leader) -> GateResult:
    following_others = _following_others(topology, leader)
    evidence = [_evidence_of(leader), *following_others]
    # the leader itself may be silent at a former address
    elsewhere = [facts for facts in topology.members if leader_followed(facts, topology.survey) != leader.id]
    for name, followers in followers_of_silent_leaders(elsewhere, topology.survey).items():
        if _are_another_ensemble(followers, leader, topology):
            rival = f"{name} (no answer, {followed_by(name, (facts.name for facts in followers))})"
            return _danger(f"two leaders: {rival} and {leader}", [_evidence_of(leader)])

    if leader.has_quorum is False:
        summary = f"{leader.name} leads without a quorum of its configuration"
    elif leader.has_quorum is None:
        summary = f"{leader.name} leads, but zkprov cannot determine whether a quorum follows it"
    elif following_others:
        summary = f"one leader: {leader.name}; " + "; ".join(map(str, following_others[:3]))
    else:
        return _result(Verdict.PASS, f"one leader: {leader.name}", evidence, remedy=())
    return _result(Verdict.UNKNOWN, summary, evidence, REPEAT)


def _are_another_ensemble(followers: Sequence[ServerFacts], leader: Leader, topology: Topology) -> bool:
    """Whether the followers of a silent leader are more than servers that have not yet noticed the election of `leader`."""
    claimant = topology.survey.by_name(leader.name)
    if claimant is not None and any(two_histories(facts, claimant) for facts in followers):
        return True

    theirs = own_config(followers[0])
    their_leader = leader_followed(followers[0], topology.survey)
    if theirs is None or their_leader is None or leader.members is None:
        return False
    their_ids = {their_leader, *(_id(facts, topology) for facts in followers)}
    has_own_quorum = theirs.quorums.contains_quorum(their_ids - leader.followers)
    return has_own_quorum and leader.members.quorums.contains_quorum(leader.followers)


def _judge_several_leaders(topology: Topology, leaders: Sequence[Leader], doubted_s: float) -> GateResult:
    count = "two" if len(leaders) == 2 else len(leaders)
    summary = f"{count} leaders: " + " and ".join(map(str, leaders))
    evidence = [_evidence_of(leader) for leader in leaders]

    claimants = filter(None, (topology.survey.by_name(leader.name) for leader in leaders))
    if any(two_histories(one, other) for one, other in combinations(claimants, 2)):
        return _danger(summary, [*evidence, Evidence("", "their data has different histories")])
    if all(leader.established for leader in leaders):
        proof = Evidence("", "each has a quorum of its own configuration, or accepts writes")
        return _danger(summary, [*evidence, proof])

    limit_s = deposed_limit_s(topology.survey)
    if doubted_s >= limit_s:
        return _danger(f"{summary}, for {doubted_s:.1f} s", evidence)
    doubt = f"one may not know yet that it was replaced: for {doubted_s:.1f} s, limit {limit_s:g} s"
    wait_s = max(1, ceil(limit_s - doubted_s))
    repeat = Verb.CHECK.suggest(purpose=f"repeat it in {wait_s} s")
    return _result(Verdict.UNKNOWN, f"{summary}; {doubt}", evidence, repeat)


def _judge_no_leader(topology: Topology, purpose: Purpose) -> GateResult:
    """The result if no server claims to lead: a failure if members answer, unknown if none can be asked.

    A quorum may serve all the same.
    """
    if topology.live is None:
        summary = "no configuration could be read from any server"
        return _result(Verdict.UNKNOWN, summary, evidence=(), remedy=suggest_asking_all(topology))
    if _has_unreported_leader(topology, topology.live):
        verdict = Verdict.PASS if purpose is Purpose.LOOK else Verdict.UNKNOWN
        summary = "one leader, but no server reports which: a quorum serves with one configuration and one history"
        return _result(verdict, summary, evidence=(), remedy=OPEN_SRVR)

    evidence = [_reported_mode(facts) for facts in topology.members]
    if topology.unasked:
        names = ", ".join(facts.name for facts in topology.unasked)
        summary = f"no leader among the servers asked; not asked: {names}"
        return _result(Verdict.UNKNOWN, summary, evidence, suggest_asking_all(topology))

    bring_back = suggest_bringing_back(topology)
    if followed := _silent_leaders(topology):
        summary = f"no leader answers; members that serve follow {topology.names_of(followed)}"
        return _result(Verdict.FAIL, summary, evidence, bring_back)
    if any(facts.up for facts in topology.members):
        return _result(Verdict.FAIL, "no leader", evidence, bring_back)
    return _result(Verdict.UNKNOWN, "no member answers", evidence, bring_back)


def _reported_mode(facts: ServerFacts) -> Evidence:
    if facts.srvr.value is None:
        return Evidence(facts.name, str(facts.srvr))
    return Evidence(facts.name, f"reports mode {facts.srvr.value.mode}")


def _silent_leaders(topology: Topology) -> list[int]:
    """The ids of the members that do not answer, but that a serving member reports as its leader."""
    followed = {leader_followed(f, topology.survey) for f in topology.members if f.serving}
    silent = (topology.member_id(f) for f in topology.members if not f.up)
    return sorted(server_id for server_id in silent if server_id in followed)


def _following_others(topology: Topology, leader: Leader) -> list[Evidence]:
    """The members that serve and report another leader than the one that was seen."""
    followers = [facts for facts in topology.members if facts.serving and not leads(facts)]
    followed = {facts.name: leader_followed(facts, topology.survey) for facts in followers}
    return [
        Evidence(name, f"follows server {leader_id}, which does not claim to lead")
        for name, leader_id in followed.items()
        if leader_id not in (None, -1, leader.id)
    ]


def _has_unreported_leader(topology: Topology, live: Members) -> bool:
    """Whether there certainly is one leader, although no server says which.

    It is certain if a quorum of the live configuration serves sessions, with one configuration and
    one history. A server serves only while it follows an established leader, and two disjoint
    quorums of one configuration do not exist.
    """
    if all(reports_mode(facts) for facts in topology.members if facts.serving):
        return False
    with_session = [facts for facts in topology.members if facts.config.value and facts.identity.value]
    has_one_config = all(live.same_config(facts.config.value) for facts in with_session)
    has_one_history = len({facts.identity.value for facts in with_session}) == 1
    ids = frozenset(map(topology.member_id, with_session))
    return has_one_config and has_one_history and live.quorums.contains_quorum(ids)


def _evidence_of(leader: Leader) -> Evidence:
    if leader.has_quorum is None:
        quorum = "has an unknown number of followers"
    else:
        quorum = "has a quorum" if leader.has_quorum else "has no quorum"
        if leader.members is not None:
            quorum += f" of {leader.members.config_text}"
    followers = followed_by(leader.name, leader.names)
    return Evidence(leader.name, f"leads, {followers}; {quorum}; history: {leader.history}")
