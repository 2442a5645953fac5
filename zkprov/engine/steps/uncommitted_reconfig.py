"""Restarts a joiner whose promotion waits for acknowledgements that no server can give any more. Then the promotion is committed.

This is done only if the leader opens no session, so the election that follows loses no write. The host has the run's fence, and the server
on it has no vote yet. The ledger cannot be read meanwhile.
"""

from __future__ import annotations

from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.server_reports import epoch_of, leads
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.incidents.stuck_leader import SHUT_S
from zkprov.checks.incidents.uncommitted_reconfig import PendingReconfig, pending_reconfig
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import LOOK_S, PlanRun
from zkprov.engine.run.time_limit import time_limit
from zkprov.hosts.parts.service import STOP_S
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.plan.step import Step, StepKind
from zkprov.proof import prove

REMEDY = "zkprov status  shows the incident and its repair"


def commit_pending(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Waits until the leader opens sessions, and restarts the joiner if necessary. Returns the last survey. May be repeated.

    Raises `NotHealthyError` if that takes longer than a step may, or at once if `step` did not request the change that waits; `BusyError`
    if another run has the host; `InterruptedRun` after a signal.
    """
    clock = run.clock
    since = clock.monotonic()
    deadline = since + time_limit(run).seconds
    was: object = None
    while (leader := _leader(survey)) and (found := pending_reconfig(topology_of(survey), leader.name)):
        opens = run.ensemble.opens_session(leader.client) if leader.client is not None else None
        if opens:
            return survey
        now = clock.monotonic()
        state = _state(leader, found)
        if opens is None or state != was:
            was = state
            since = now
        elif found.to_restart and now - since >= SHUT_S:
            promoted = step.kind is StepKind.PROMOTE and found.to_restart == step.host
            if not (promoted and found.after.same_list(step.after)):
                what = f"{found}; run {run.plan.id} did not ask for it"
                raise NotHealthyError(what, place=found.leader, remedy=REMEDY)
            run.ensure_alone()
            if _restart_joiner(run, step, survey, found, leader):
                return _await_commits(run)
            was = None
        if now > deadline:
            raise NotHealthyError(str(found), place=found.leader, remedy=REMEDY)
        run.pause(LOOK_S)
        survey = run.ensemble.survey(clients=False)
    return survey


def start_joiner(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Starts the joiner if `_restart_joiner` was interrupted after it had stopped it. Returns the last survey."""
    facts = survey.by_name(step.host)
    if step.kind is not StepKind.PROMOTE or facts is None or facts.up:
        return survey
    if not any(e.kind == "mend" and e.step == step.number for e in run.journal.events(run.plan.id)):
        return survey
    host = run.ensemble.host(step.host)
    fenced = host.fence.held_by() == run.plan.id
    if not fenced or host.service.is_active() or why_not_start(facts.disk.value, run.plan.server(step.server)):
        return survey
    run.ensure_alone()
    run.events.step = step.number
    host.fence.take(run.holder)
    run.events.emit(Fixing(what=f"this run stopped {step.host}: start it"))
    host.service.start()
    return _await_commits(run)


def _restart_joiner(run: PlanRun, step: Step, survey: Survey, found: PendingReconfig, leader: ServerFacts) -> bool:
    """Returns False if it was not restarted, because the leader may commit after all."""
    proved = prove.prove(servers_of(topology_of(survey)))
    if not proved.safe:
        raise NotHealthyError(f"{found}; a second quorum may be possible: {proved.verdict} (R1)", remedy="zkprov prove")
    host = run.ensemble.host(step.host)
    if (holder := host.fence.held_by()) != run.plan.id:
        what = f"run {holder} is unfinished" if holder else f"this host has no fence of run {run.plan.id}"
        raise BusyError(what, place=step.host, remedy=REMEDY)
    host.fence.take(run.holder)
    host.service.run_hook_before_stop()
    if leader.client is None or run.ensemble.opens_session(leader.client) is not False:
        return False
    run.events.step = step.number
    what = f"{found}: restart {step.host}, so that the members elect a leader again and commit it"
    run.events.emit(Fixing(what=what))
    host.service.stop(STOP_S)
    host.service.start()
    return True


def _await_commits(run: PlanRun) -> Survey:
    """The first survey with a leader that opens a session. Raises `NotHealthyError` if that takes too long."""
    began = run.clock.monotonic()

    def commits(survey: Survey) -> bool:
        leader = _leader(survey)
        return bool(leader and leader.client and run.ensemble.opens_session(leader.client))

    survey = run.survey_until(commits)
    if survey is None or (leader := _leader(survey)) is None:
        remedy = "zkprov status\nzkprov resume"
        raise NotHealthyError("no leader commits writes after the restart, within --step-timeout", remedy=remedy)
    took = run.clock.monotonic() - began
    run.events.emit(Fixing(what=f"{leader.name} leads and commits again after {took:.1f} s"))
    return survey


def _leader(survey: Survey) -> ServerFacts | None:
    leading = [f for f in topology_of(survey).members if leads(f)]
    return leading[0] if len(leading) == 1 else None


def _state(leader: ServerFacts, found: PendingReconfig) -> object:
    """What must not change for `SHUT_S`: the leader, its zxid, and what each voter does."""
    if leader.srvr.value is None:
        return object()
    return leader.name, epoch_of(leader), leader.srvr.value.zxid, found.acknowledge, found.look, found.missing
