"""Detects a leader that cannot commit.

It has a quorum and answers at once, but opens no session, which is a write too.
"""

from __future__ import annotations

from zkprov.checks.cluster.server_reports import epoch_of, leads
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.verdict import Evidence, Signs
from zkprov.model.survey.facts import Outcome, Survey

SHUT_S = 5.0


def stuck_leader_evidence(
    topology: Topology, leader: Leader, earlier: Survey | None, commits: bool | None, shut_s: float
) -> Signs:
    """Evidence (proved, suspected) that the leader cannot commit.

    `commits`: as in `check_health`
    `shut_s`: for how long every survey has suspected this, in seconds

    It is proved by surveys in a row over `SHUT_S` seconds in which the same leader, at the same
    zxid, answered everything else, and none of its servers opened a session in time. A leader is
    slow in the first moments of its epoch, and so is a machine under load.
    """
    facts = topology.survey.by_name(leader.name)
    if commits or facts is None or facts.srvr.value is None:
        return (), ()
    if commits is None and not _opens_no_session(topology.survey, leader):
        return (), ()
    what = f"leads, answers srvr, but opens no session ({facts.config.detail or 'no answer in time'}); zxid {facts.srvr.value.zxid:#x}"
    found = [Evidence(facts.name, what)]
    found += [
        Evidence(other.name, f"follows it, and opens no session either ({other.config})")
        for other in topology.survey.servers
        if other.name in leader.names and other is not facts and other.config.value is None
    ]
    before = earlier.by_name(leader.name) if earlier else None
    # if other answers are late too, this machine or the leader's is slow
    prompt = Outcome.TIMEOUT not in (facts.mntr.outcome, facts.conf.outcome, facts.zabstate.outcome)
    same = (
        prompt
        and _quorum_answers(topology)
        and shut_s >= SHUT_S
        and earlier is not None
        and before is not None
        and before.srvr.value is not None
        and leads(before)
        and epoch_of(before) == epoch_of(facts)
        and before.srvr.value.zxid == facts.srvr.value.zxid
        and (commits is False or _opens_no_session(earlier, leader))
    )
    return (tuple(found), ()) if same else ((), tuple(found[:1]))


def _quorum_answers(topology: Topology) -> bool:
    """Whether a quorum answers at all. Until syncLimit has passed, a leader waits for frozen followers, and is not to blame."""
    if (live := topology.live) is None:
        return True
    known = {i: facts.srvr.outcome for i in live.ids if (facts := topology.member(i))}
    silent = {i for i, outcome in known.items() if outcome in (Outcome.TIMEOUT, Outcome.REFUSED)}
    return live.quorums.contains_quorum(live.ids - silent)


def _opens_no_session(survey: Survey, leader: Leader) -> bool:
    """Whether no server of this leader that answers `srvr` has opened a session, each because of a timeout."""
    asked = [f for f in survey.servers if f.name in leader.names and f.srvr.value is not None]
    late = all({f.config.outcome, f.identity.outcome} == {Outcome.TIMEOUT} for f in asked)
    return late and any(f.name == leader.name for f in asked)
