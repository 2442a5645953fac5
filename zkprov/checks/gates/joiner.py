"""The gate `joiner`: the joiner follows the leader without a vote, and has its configuration and its history."""

from __future__ import annotations

from collections.abc import Set

from zkprov.checks.cluster.observer_masters import leader_followed
from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import format_ids, tolerated_failures
from zkprov.model.survey.facts import Mode, Outcome, ServerFacts


def joiner_follows(topology: Topology, name: str, server_id: int) -> GateResult:
    """Whether a started joiner is ready to become a member."""
    sources = ("AdminServer zabstate and leader", "srvr Mode", "/zookeeper/config", "identity znode")
    facts = topology.survey.by_name(name)
    leaders = [f for f in topology.members if leads(f)]
    leader = leaders[0] if leaders else None

    def fail(what: str, verdict: Verdict = Verdict.FAIL) -> GateResult:
        return GateResult(Gate.JOINER, verdict, f"{name}: {what}", (Evidence(name, what),), sources)

    if facts is None:
        return fail("was not asked", Verdict.UNKNOWN)
    if leader is None:
        return fail("there is no leader that it could follow", Verdict.UNKNOWN)
    if len(leaders) > 1:
        return fail("more than one member claims to lead", Verdict.UNKNOWN)
    if not facts.serving:
        return fail(f"does not serve ({facts.srvr})")
    if leads(facts):
        return fail("leads instead of following")
    if facts.zabstate.outcome is Outcome.ANOTHERS:
        return fail(str(facts.zabstate), Verdict.UNKNOWN)
    if facts.srvr.value is None and facts.zabstate.value is None:
        return fail(f"does not report its role ({facts.srvr})", Verdict.UNKNOWN)
    if facts.id is not None and facts.id != server_id:
        return fail(f"reports id {facts.id}, not {server_id}")
    if facts.zabstate.value is not None:
        if facts.zabstate.value.phase != "BROADCAST":
            return fail(f"is in phase {facts.zabstate.value.phase}, not yet in BROADCAST")
        listed = topology.live.get(server_id) if topology.live else None
        if facts.zabstate.value.voting and not (listed and listed.votes):
            return fail("votes already, but must not yet")
    elif facts.srvr.value is not None and facts.srvr.value.mode not in (Mode.FOLLOWER, Mode.OBSERVER):
        return fail(f"reports mode {facts.srvr.value.mode}")
    followed = leader_followed(facts, topology.survey)
    if followed is not None and followed != topology.member_id(leader):
        return fail(f"follows {topology.name_of(followed)}, but the leader is {leader.name}")
    if facts.config.value is None:
        return fail(f"its configuration cannot be read ({facts.config})", Verdict.UNKNOWN)
    if not facts.config.value.same_config(topology.live):
        return fail(
            f"has {facts.config.value.config_text}; the ensemble has {topology.live.config_text if topology.live else 'none'}"
        )
    holder = _tells_history(topology, leader)
    if facts.identity.value is None or holder.identity.value is None:
        unread = holder if facts.identity.value is not None else facts
        return fail(f"its history cannot be compared ({unread.name}: {unread.identity})", Verdict.UNKNOWN)
    if facts.identity.value != holder.identity.value:
        return fail("its data is not of the leader's history")
    if topology.standing[name] not in (ServerStanding.JOINER, ServerStanding.MEMBER):
        return fail(topology.why[name] or "does not follow this ensemble")
    return GateResult(Gate.JOINER, Verdict.PASS, f"follows {leader.name}, no vote yet", (), sources)


def _tells_history(topology: Topology, leader: ServerFacts) -> ServerFacts:
    """The server whose history is compared: the leader, or one of its followers if it accepts no clients."""
    if not leader.accepts_no_clients:
        return leader
    number = topology.member_id(leader)
    following = (f for f in topology.members if leader_followed(f, topology.survey) == number)
    return next((f for f in following if f.identity.value is not None), leader)


def joins_too_early(before: Members, after: Members, up: Set[int], joiner: int) -> str:
    """Why a new voter would break R4, in words; empty if it would not.

    The voters that are in sync without the joiner, `up`, must be a quorum of the new configuration.
    With the joiner, the ensemble must still tolerate one failure if it did before.

    From 1 to 2 voters this is impossible. There the joiner must first be a synced non-voting
    follower. With majorities, a new voter never reduces the number of tolerated failures. With
    groups it can, if it has a large weight or is the first in a new group.
    """
    if len(before.voters) == 1:
        return ""
    now = tolerated_failures(before.quorums, up)
    then = tolerated_failures(after.quorums, {*up, joiner})
    if after.quorums.contains_quorum(up) and then >= min(now, 1):
        return ""
    text = (
        f"in sync without the joiner: {format_ids(up)}; tolerated failures: {max(now, 0)} before, {max(then, 0)} after"
    )
    return f"{text}; {after.quorums.describe()}"
