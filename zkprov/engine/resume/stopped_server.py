"""Starts the servers that an interrupted restart has stopped, if no member serves.

If one of three servers is stopped and another one fails, there is no quorum until the stopped one is started. The fence on a host does not
show which one that is, because every host has had one since a release was installed there. So the plan in the journal is used, too.
"""

from __future__ import annotations

from functools import partial

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.missing_leader import suggest_for_quorum
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.start.rule import Start
from zkprov.checks.topology.topology import topology_of
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.doors.start import MemberDown, StartBlocked, StartWay, start_server
from zkprov.engine.run.leader_watch import Outage
from zkprov.engine.run.logged_causes import logged_causes
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.step_helpers.former_files import blocker_of_former_files
from zkprov.engine.step_helpers.former_release import next_start_differs, report_other_release, restore_former_start
from zkprov.engine.step_helpers.outdated_epoch import repair_interrupted_sync
from zkprov.hosts.host import Host
from zkprov.model.errors import InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.suggestion import RESUME, STATUS, Suggestions
from zkprov.model.survey.facts import Survey
from zkprov.model.text.durations import duration_text
from zkprov.plan.plan import Plan, Restarted
from zkprov.plan.restarts import former_release_of, releases_before
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind


def member_serves(survey: Survey) -> bool:
    return any(facts.serving for facts in topology_of(survey).members)


def _maybe_stopped(plan: Plan, step: Step) -> list[Restarted]:
    """The members that the run may have stopped, if their hosts have its fence."""
    if step.kind in TAKING_VOTE:
        return [Restarted(step.host, plan.server(step.server), up=True)]
    fences_all_hosts = any(planned.kind in (StepKind.LAY_OUT, StepKind.FLAG) for planned in plan.steps)
    if not fences_all_hosts:
        return list(plan.restarted)
    # the fence says nothing then, so only a restart that has begun counts
    restarts = [planned for planned in plan.steps if planned.kind is StepKind.RESTART]
    begun_ids = {restart.server for restart in restarts if restart.begun or restart.number < step.number}
    return [member for member in plan.restarted if member.server.id in begun_ids]


def can_start(plan: Plan, step: Step, survey: Survey) -> bool:
    """Whether the survey shows a server that only `start_stopped` can start, because its host has the run's fence."""
    for member in _maybe_stopped(plan, step):
        disk = survey.disk(member.host)
        if disk is None or disk.fence != plan.id or disk.active:
            continue
        if not why_not_start(disk, member.server):
            return True
    return False


def start_stopped(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Starts what the run has stopped, with its former files. Returns a survey in which a member serves.

    If the servers are running, they may be electing a leader, so this waits for them. Raises `NotHealthyError` if no member serves in the
    end; `BusyError` or `InterruptedRun` if another run has the host.
    """
    run.events.step = step.number
    starter = _Starter(run, step, survey)
    for member in _maybe_stopped(run.plan, step):
        starter.try_start(member)

    if starter.has_started or (starter.running and not starter.corrections):
        if not starter.notes:
            _announce_wait(run)
        if served := await_leader(run, step, survey):
            return served
        starter.notes += map(str, logged_causes(run, starter.running))

    done = "; ".join(starter.notes) or f"run {run.plan.id} has stopped no server that is still down"
    run.events.try_emit(Fixing(what=done, is_in_error=True))
    if starter.corrections:
        remedy = (*starter.corrections, RESUME)
    else:
        remedy = (*suggest_for_quorum(topology_of(run.ensemble.survey(clients=False))), STATUS)
    problem = f"no member of the ensemble could be read; {done}"
    raise NotHealthyError(problem, place=run.ensemble.inventory.path, remedy=remedy)


def await_leader(run: PlanRun, step: Step, survey: Survey) -> Survey | None:
    """The first survey in which a member serves; None after the time limit. Raises `NotHealthyError` if no rescue is left."""
    run.events.step = step.number
    run.leader_watch.begin(step, topology_of(survey))
    try:
        return run.survey_until(member_serves)
    except Outage as outage:
        if outage.is_over:
            return run.ensemble.survey()
        problem = "; ".join(outage.gate.lines)
        raise NotHealthyError(problem, place=run.ensemble.inventory.path, remedy=(*outage.gate.next, STATUS)) from None
    finally:
        run.leader_watch.cancel()


class _Starter:
    """Starts the stopped members of a run that was interrupted at `step`."""

    def __init__(self, run: PlanRun, step: Step, survey: Survey) -> None:
        self._run = run
        self._step = step
        self._survey = survey
        self.notes: list[str] = []
        """What was done, and what has failed, in words."""
        self.running: list[str] = []
        """The servers that were started or are running, so that there may be an election."""
        self.has_started = False
        self.corrections: Suggestions = ()
        """What the operator must do before the step's server may be started. No other command starts it meanwhile."""

    def try_start(self, member: Restarted) -> None:
        """Starts the member if it is down and its host has the run's fence. An error of the host becomes a note."""
        host = self._run.ensemble.host(member.host)
        try:
            if host.fence.held_by() != self._run.plan.id:
                return
            if host.service.is_active():
                self.running.append(member.host)
                return
            host.fence.take(self._run.holder)
            self._restore_release_and_files(member, host)
            self._start(member, host)
        except InterruptedRun:
            raise
        except ZkprovError as error:
            self.notes.append(f"{member.host}: {error.problem}")

    def _restore_release_and_files(self, member: Restarted, host: Host) -> None:
        plan = self._run.plan
        step = self._step
        if member.server.id == step.server and step.begun:
            former = former_release_of(plan, step)
            if former and next_start_differs(host, step, former, plan.id):
                live = topology_of(self._survey).live or plan.base
                restore_former_start(host, step, former, live, self._run.holder)
                self.notes.append(f"{member.host} is back on {former}")

        if not self._run.traits.keeps_files(plan) and host.files.has_replaced(plan.id):
            host.files.put_back(self._run.holder)
            self.notes.append(f"{member.host} has its former files again")

    def _start(self, member: Restarted, host: Host) -> None:
        run = self._run
        if self._step.files and (blocker := blocker_of_former_files(run, member.host)):
            self._leave_down(member, blocker)
            return
        survey = run.ensemble.survey(clients=False)  # its files may have been put back since the last one
        start = Start(member.host, member.server, self._step.before)
        prepare = partial(self._prepare, member, host, survey)
        try:
            start_server(run.ensemble, host, because=MemberDown(start, survey), how=StartWay.AS_BEFORE, prepare=prepare)
        except StartBlocked as blocked:
            self._leave_down(member, blocked.blocker)
            return
        self.has_started = True
        self.running.append(member.host)
        self.notes.append(f"{member.host} was started")

    def _leave_down(self, member: Restarted, blocker: Blocker) -> None:
        self.notes.append(f"{member.host} is not started: {blocker.line}")
        if member.server.id == self._step.server:
            self.corrections = blocker.next

    def _prepare(self, member: Restarted, host: Host, survey: Survey) -> None:
        run = self._run
        if member.server.id == self._step.server:
            why = f"this run stopped {member.host}"
        else:
            why = f"{member.host}, which this run restarted, is down"
        run.events.emit(Fixing(what=f"no member serves; {why}: start {member.host}"))
        planned_release = releases_before(run.plan, self._step.number).get(member.server.id, "")
        report_other_release(run, member.host, planned_release)
        repair_interrupted_sync(run, host, survey)


def _announce_wait(run: PlanRun) -> None:
    limit = duration_text(time_limit(run).seconds)
    state = "no member serves, although the servers of this run are running"
    run.events.emit(Fixing(what=f"{state}: waiting up to {limit} for an election (--step-timeout)"))
