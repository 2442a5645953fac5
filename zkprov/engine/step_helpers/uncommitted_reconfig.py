"""Restarts a joiner whose promotion waits for acknowledgements that no server can give any more. Then the promotion is committed.

This is done only if the leader opens no session, so the election that follows loses no write. The host has the run's fence, and the server
on it has no vote yet. The ledger cannot be read meanwhile.
"""

from __future__ import annotations

from collections.abc import Set
from functools import partial
from typing import NamedTuple

from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.incidents.stuck_leader import SHUT_S
from zkprov.checks.incidents.uncommitted_reconfig import PendingReconfig, pending_reconfig
from zkprov.checks.start.rule import Start
from zkprov.checks.topology.server_reports import epoch_of, leads
from zkprov.checks.topology.topology import topology_of
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import SURVEY_EVERY_S, PlanRun
from zkprov.engine.run.doors.start import MemberDown, StartBlocked, start_at_once, start_server
from zkprov.engine.run.doors.stop import LeaderCommitsNothing, StopBlocked, stop_server
from zkprov.engine.run.time_limit import time_limit
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.suggestion import RESUME, STATUS, Verb
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.proof import prove

SHOW_INCIDENT = Verb.STATUS.suggest(purpose="shows the incident and its repair")


class _LeaderState(NamedTuple):
    """What must not change for `SHUT_S`: the leader, its zxid, and what each voter does."""

    leader: str
    epoch: int | None
    zxid: int | None
    acknowledging: Set[int]
    looking: Set[int]
    missing: Set[int]


def unblock_if_reconfig_is_stuck(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Waits until the leader opens sessions, and restarts the joiner if necessary. Returns the last survey. May be repeated.

    Raises `NotHealthyError` if that takes longer than a step may, or at once if `step` did not request the change that waits; `BusyError`
    if another run has the host; `InterruptedRun` after a signal.
    """
    limit = time_limit(run)
    last_state: _LeaderState | None = None
    unchanged_since = run.clock.monotonic()
    while True:
        leader = _only_leader(survey)
        pending = pending_reconfig(topology_of(survey), leader.name) if leader else None
        if leader is None or pending is None:
            return survey
        opens_session = _opens_session(run, leader)
        if opens_session:
            return survey

        now = run.clock.monotonic()
        state = _state_of(leader, pending)
        if opens_session is None or state is None or state != last_state:
            last_state = state
            unchanged_since = now
        elif pending.to_restart and now - unchanged_since >= SHUT_S:
            _check_is_own_promotion(run, step, pending)
            run.ensure_alone()
            if _restart_joiner(run, step, survey, pending, leader):
                return _await_commits(run)
            last_state = None

        if now > limit.deadline:
            raise NotHealthyError(str(pending), place=pending.leader, remedy=SHOW_INCIDENT)
        run.pause(SURVEY_EVERY_S)
        survey = run.ensemble.survey(clients=False)


def _check_is_own_promotion(run: PlanRun, step: Step, pending: PendingReconfig) -> None:
    """Raises `NotHealthyError` unless `step` has requested the change that waits."""
    promotes_that_server = step.kind is StepKind.PROMOTE and pending.to_restart == step.host
    if not promotes_that_server or not pending.after.same_list(step.after):
        problem = f"{pending}; run {run.plan.id} did not ask for it"
        raise NotHealthyError(problem, place=pending.leader, remedy=SHOW_INCIDENT)


def start_joiner(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Starts the joiner if `_restart_joiner` was interrupted after it had stopped it. Returns the last survey."""
    facts = survey.by_name(step.host)
    if step.kind is not StepKind.PROMOTE or facts is None or facts.up:
        return survey
    events = run.journal.events(run.plan.id)
    has_begun_restart = any(event.step == step.number and isinstance(event.body, Fixing) for event in events)
    if not has_begun_restart:
        return survey
    host = run.ensemble.host(step.host)
    if host.fence.held_by() != run.plan.id or host.service.is_active():
        return survey

    run.ensure_alone()
    run.events.step = step.number
    host.fence.take(run.holder)
    start = Start(step.host, run.plan.server(step.server), step.before)
    announce = partial(run.events.emit, Fixing(what=f"this run stopped {step.host}: start it"))
    try:
        start_server(run.ensemble, host, because=MemberDown(start, survey), prepare=announce)
    except StartBlocked:
        return survey
    return _await_commits(run)


def _restart_joiner(run: PlanRun, step: Step, survey: Survey, pending: PendingReconfig, leader: ServerFacts) -> bool:
    """Restarts the joiner. Returns False if it was not restarted, because the leader may commit after all."""
    proof = prove.prove(servers_of(topology_of(survey)))
    if not proof.safe:
        problem = f"{pending}; a second quorum may be possible: {proof.verdict} (R1)"
        raise NotHealthyError(problem, remedy=Verb.PROVE.suggest())

    host = run.ensemble.host(step.host)
    _check_fenced(run, step.host, host.fence.held_by())
    host.fence.take(run.holder)
    host.service.run_hook_before_stop()

    def prepare() -> None:
        run.events.step = step.number
        what = f"{pending}: restart {step.host}, so that the members elect a leader again and commit it"
        run.events.emit(Fixing(what=what))
        host.service.hold_hooks()

    try:
        stop_server(host, because=LeaderCommitsNothing(run.ensemble, leader), prepare=prepare)
    except StopBlocked:
        return False
    start_at_once(run.ensemble, host, Start(step.host, run.plan.server(step.server), step.before))
    return True


def _check_fenced(run: PlanRun, name: str, holder: str | None) -> None:
    """Raises `BusyError` unless the `holder` of the fence on host `name` is this run."""
    if holder != run.plan.id:
        problem = f"run {holder} is unfinished" if holder else f"this host has no fence of run {run.plan.id}"
        raise BusyError(problem, place=name, remedy=SHOW_INCIDENT)


def _await_commits(run: PlanRun) -> Survey:
    """The first survey with a leader that opens a session. Raises `NotHealthyError` if that takes too long."""
    began = run.clock.monotonic()

    def commits(survey: Survey) -> bool:
        leader = _only_leader(survey)
        return leader is not None and bool(_opens_session(run, leader))

    survey = run.survey_until(commits)
    leader = _only_leader(survey) if survey else None
    if survey is None or leader is None:
        problem = "no leader commits writes after the restart, within --step-timeout"
        raise NotHealthyError(problem, remedy=(STATUS, RESUME))
    took_s = run.clock.monotonic() - began
    run.events.emit(Fixing(what=f"{leader.name} leads and commits again after {took_s:.1f} s"))
    return survey


def _only_leader(survey: Survey) -> ServerFacts | None:
    """Returns the member that leads. None if there is none, or more than one."""
    leaders = [facts for facts in topology_of(survey).members if leads(facts)]
    return leaders[0] if len(leaders) == 1 else None


def _opens_session(run: PlanRun, leader: ServerFacts) -> bool | None:
    """Whether the leader opens a session. None if that is unknown."""
    if leader.client is None:
        return None
    return run.ensemble.probes.opens_session(leader.client)


def _state_of(leader: ServerFacts, pending: PendingReconfig) -> _LeaderState | None:
    """Returns how far the leader has come. None if its zxid is unknown."""
    if leader.srvr.value is None:
        return None
    return _LeaderState(
        leader=leader.name,
        epoch=epoch_of(leader),
        zxid=leader.srvr.value.zxid,
        acknowledging=pending.acknowledging,
        looking=pending.looking,
        missing=pending.missing,
    )
