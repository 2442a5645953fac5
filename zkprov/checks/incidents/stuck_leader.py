"""Detects a leader that cannot commit.

It has a quorum and answers at once, but opens no session, which is a write too.
"""

from __future__ import annotations

from zkprov.checks.gates.leaders import Leader
from zkprov.checks.topology.server_reports import epoch_of, leads
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, Undecided
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey

SHUT_S = 5.0


def stuck_leader_evidence(
    topology: Topology, leader: Leader, earlier: Survey | None, commits: bool | None, shut_s: float
) -> list[Evidence]:
    """Signs that the leader cannot commit.

    `commits`: as in `Observations`
    `shut_s`: for how long every survey has suspected this, in seconds

    It is proved by surveys in a row over `SHUT_S` seconds in which the same leader, at the same
    zxid, answered everything else, and none of its servers opened a session in time. A leader is
    slow in the first moments of its epoch, and so is a machine under load.
    """
    facts = topology.survey.by_name(leader.name)
    if commits or facts is None or facts.srvr.value is None:
        return []
    if commits is None and not _opens_no_session(topology.survey, leader):
        return []

    why = facts.config.detail or "no answer in time"
    what = f"leads, answers srvr, but opens no session ({why}); zxid {facts.srvr.value.zxid:#x}"

    # if other answers are late too, this machine or the leader's is slow
    answers_promptly = FactOutcome.TIMEOUT not in (facts.mntr.outcome, facts.conf.outcome, facts.zabstate.outcome)
    was_stuck_before = (
        earlier is not None
        and _has_not_moved(earlier.by_name(leader.name), facts)
        and (commits is False or _opens_no_session(earlier, leader))
    )
    if not (was_stuck_before and shut_s >= SHUT_S and answers_promptly and _quorum_answers(topology)):
        return [Undecided(facts.name, what)]

    followers = [other for other in topology.survey.servers if other.name in leader.names and other is not facts]
    about_followers = [
        Evidence(follower.name, f"follows it, and opens no session either ({follower.config})")
        for follower in followers
        if follower.config.value is None
    ]
    return [Evidence(facts.name, what), *about_followers]


def _has_not_moved(before: ServerFacts | None, now: ServerFacts) -> bool:
    """Whether the server led before too, in the same epoch and at the same zxid."""
    if before is None or before.srvr.value is None or now.srvr.value is None:
        return False
    return leads(before) and epoch_of(before) == epoch_of(now) and before.srvr.value.zxid == now.srvr.value.zxid


def _quorum_answers(topology: Topology) -> bool:
    """Whether a quorum answers at all. Until syncLimit has passed, a leader waits for frozen followers, and is not to blame."""
    if (live := topology.live) is None:
        return True
    outcomes = {server_id: facts.srvr.outcome for server_id in live.ids if (facts := topology.member(server_id))}
    silent = {
        server_id for server_id, outcome in outcomes.items() if outcome in (FactOutcome.TIMEOUT, FactOutcome.REFUSED)
    }
    return live.quorums.contains_quorum(live.ids - silent)


def has_leader_without_sessions(survey: Survey) -> bool:
    """Whether a server leads, but the session of each server that answers `srvr` has timed out."""
    answering = [facts for facts in survey.servers if facts.srvr.value is not None]
    return any(map(leads, answering)) and all(map(_has_timed_out, answering))


def _has_timed_out(facts: ServerFacts) -> bool:
    return {facts.config.outcome, facts.identity.outcome} == {FactOutcome.TIMEOUT}


def _opens_no_session(survey: Survey, leader: Leader) -> bool:
    """Whether no server of this leader that answers `srvr` has opened a session, each because of a timeout."""
    answering = [facts for facts in survey.servers if facts.name in leader.names and facts.srvr.value is not None]
    return all(map(_has_timed_out, answering)) and any(facts.name == leader.name for facts in answering)
