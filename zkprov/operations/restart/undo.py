"""Undoes a restart: the server serves again with its former files and its former release."""

from __future__ import annotations

from zkprov.checks.changes.stop_or_remove import ok_to_stop
from zkprov.checks.cluster.server_reports import reported_release
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.health import check_health
from zkprov.engine.handler import UndoCause
from zkprov.engine.journal.event_kinds import Undoing
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.engine.steps.former_release import next_start_differs, restore_next_start
from zkprov.engine.steps.other_release import report_other_release
from zkprov.engine.steps.server_start import serves_in_time
from zkprov.engine.steps.undo import config_line_of, give_vote_back
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import Survey
from zkprov.operations.restart.reboot import cannot_be_taken_back
from zkprov.plan.kinds import PlanKind
from zkprov.plan.restarts import former_release_of, releases_before
from zkprov.plan.step import Step


def undo_restart(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Like `restart_as_before`, but None if the host was rebooted, unless the operator aborts the run."""
    asked = cause is UndoCause.ABORT
    again = restart_as_before(run, step, asked=asked)
    return None if again and step.reboots and not asked and cannot_be_taken_back(run, step) else again


def restart_as_before(run: ActiveRun, step: Step, *, asked: bool, back: bool = True) -> str | None:
    """Let a server that this run has stopped serve as before. Returns what was done, or None if it does not serve as before.

    This needs only the host's fence: the ensemble may be waiting for this server, and the journal may be read-only.

    `back`: whether files that were written may be replaced by the former ones
    """
    with run.events.ignoring_lost_events():
        return _restart_as_before(run, step, asked=asked, back=back)


def _was_never_stopped(run: ActiveRun, step: Step) -> bool:
    """An upgrade fences all hosts when it installs releases, so there the fence does not prove that a server was stopped."""
    switches = run.plan.kind in (PlanKind.UPGRADE, PlanKind.DOWNGRADE, PlanKind.REVERT)
    return switches and not run.plan.begun_step(step.number)


def _restart_as_before(run: ActiveRun, step: Step, *, asked: bool, back: bool) -> str | None:
    run_id = run.plan.id
    host = run.ensemble.host(step.host)
    try:
        if _was_never_stopped(run, step) or host.fence.held_by() != run_id:
            return NOTHING_CHANGED
        host.fence.take(FenceHolder(run_id, run.attempt))
        written, active = host.files.has_replaced(run_id), host.service.is_active()
        former = former_release_of(run.plan, step)
        switched = bool(former) and next_start_differs(host, step, former, run_id)
        installed = not switched or bool(step.layout) or former in host.releases.installed()
    except (InterruptedRun, BusyError):
        raise
    except ZkprovError as problem:
        _not_undone(run, step, problem.problem)
        return None
    survey = run.ensemble.survey(clients=False)
    facts = survey.by_name(step.host)
    # the release of the next start may differ from the one that runs
    if not step.layout:
        switched = switched and not (facts is not None and facts.serving and str(reported_release(facts)) == former)
    if facts is not None and facts.serving and not switched:
        if not written:
            return _with_its_vote(run, step, f"{step.host} serves" + (f" with {former}" if former else ""))
        # it serves with the new files
        if asked:
            host.files.drop_replaced(FenceHolder(run_id, run.attempt))
        return None
    said = []
    written = written and back
    if written or switched:
        gone = "" if installed or not switched else f"{former} is no longer installed there, so it keeps {step.release}"
        stays = gone or (_why_it_runs_on(run, step, survey, written=written) if active else "")
        if active and not stays and host.service.run_hook_before_stop():
            # the hook may have taken long, so look again
            stays = _why_it_runs_on(run, step, run.ensemble.survey(clients=False), written=written)
        if stays:
            _not_undone(run, step, stays)
            return None
        host.service.stop(STOP_S)
        if switched:
            # this comes first, because it may return zoo.cfg to its place
            live = topology_of(survey).live or run.plan.base
            restore_next_start(host, step, former, live, run_id, run.attempt)
            run.events.emit(Undoing(what=f"{step.host}: switched back to {former}"))
            said.append(f"is back on {former}")
        if written:
            host.files.put_back(FenceHolder(run_id, run.attempt))
            run.events.emit(Undoing(what=f"{step.host} has its former {', '.join(step.files) or 'zoo.cfg'} again"))
            said.append("has its former files")
        # all hosts, because only the others know the address of a member whose own line has 0.0.0.0
        survey = run.ensemble.survey(clients=False)
        facts = survey.by_name(step.host)
    if not host.service.is_active():
        if why := why_not_start(facts.disk.value if facts else None, run.plan.server(step.server)):
            _not_undone(run, step, f"{why} (R5)")
            return None
        report_other_release(run, step.host, releases_before(run.plan, step.number).get(step.server, ""))
        if not _try_start(run, host, step, asked=asked):
            return None
    if not serves_in_time(run, host, step.host):
        return None
    return _with_its_vote(run, step, f"{step.host} " + " and ".join((*said, "serves again")))


def _try_start(run: ActiveRun, host: Host, step: Step, *, asked: bool) -> bool:
    """Returns whether the server was started. One that cannot be must not keep an operator from ending the run."""
    try:
        host.service.start()
    except NotHealthyError as problem:
        if not asked:
            raise
        _not_undone(run, step, problem.problem)
        return False
    return True


def _why_it_runs_on(run: ActiveRun, step: Step, survey: Survey, *, written: bool) -> str:
    """Why a running server is not stopped, in words; empty if it may be. Even if it does not serve, it may vote."""
    reasons = ok_to_stop(check_health(survey), [step.host]).reasons
    if not reasons or Rule.SPARE_VOTER in run.plan.options.overrides:
        return ""
    new = "the new files" if written else step.release
    quorum = any(r.rule == Rule.SPARE_VOTER for r in reasons)
    why = "without it the others are no quorum (R4)" if quorum else str(reasons[0])
    return f"it runs with {new}, and {why}"


def _not_undone(run: ActiveRun, step: Step, why: str) -> None:
    run.report_not_undone(f"{step.host} remains as it is: {why}")


def return_vote(run: ActiveRun, step: Step) -> None:
    """Make the server a voter again if it was handing over leadership, and serves."""
    live = run.ledger.live()
    meant = run.plan.server(step.server)
    present = config_line_of(run.plan, live, step.server)
    is_demoted = present is not None and present.role is not meant.role
    if is_demoted and run.ensemble.probes.ask(step.host).serving:
        give_vote_back(run, step, live, meant)


def _with_its_vote(run: ActiveRun, step: Step, done: str) -> str | None:
    """Make the server a voter again if it was handing over leadership. None if it stays an observer."""
    run.fence(step.number)
    live = run.ledger.live()
    meant = run.plan.server(step.server)
    present = config_line_of(run.plan, live, step.server)
    if present is None or present.role is meant.role:
        return done
    back = give_vote_back(run, step, live, meant)
    return f"{done}; {back}" if back else None
