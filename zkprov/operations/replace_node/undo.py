"""Undoes the return of a member on its new disk: it is stopped again."""

from __future__ import annotations

from zkprov.checks.changes.stop_or_remove import ok_to_stop
from zkprov.checks.health import check_health
from zkprov.engine.abort import ServerState
from zkprov.engine.handler import UndoCause
from zkprov.engine.journal.event_kinds import Undoing
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.engine.steps.server_start import log_of
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError, InterruptedRun, ZkprovError
from zkprov.plan.step import Step


def server_state(run: ActiveRun, step: Step) -> ServerState:
    """The state of the server after its name, in words, and the commands that it needs."""
    host = run.ensemble.inventory_host(step.host)
    if run.ensemble.quick_look(step.host).serving:
        return ServerState("serves on its new disk")
    again = f"zkprov replace-node {step.host} --same-host"
    return ServerState("still does not serve", needs=(log_of(host), again))


def undo_return(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Stop the member and move its new files aside. None if the others need it now, or if that fails."""
    run_id = run.plan.id
    host = run.ensemble.host(step.host)
    try:
        if host.fence.held_by() != run_id:
            return NOTHING_CHANGED
        host.fence.take(FenceHolder(run_id, run.attempt))

        def needed() -> bool:
            return not ok_to_stop(check_health(run.ensemble.survey(clients=False)), [step.host]).ok

        # the hook may take long, so look again after it
        if host.service.is_active() and (needed() or (host.service.run_hook_before_stop() and needed())):
            run.report_not_undone(f"{step.host} keeps running: without it the others are no quorum (R4)")
            return None
        if not host.data.has_folders():
            return NOTHING_CHANGED
        run.fence(step.number)
        host.service.stop(STOP_S)
        run.fence(step.number)
        where = host.data.set_aside(f"set-aside-{run_id}" + (f"-{run.attempt}" if run.attempt else "") + ".u")
    except (InterruptedRun, BusyError):
        raise
    except ZkprovError as problem:
        run.report_not_undone(f"{step.host} remains as it is: {problem.problem}")
        return None
    done = f"{step.host} is stopped again; its files were moved to {where}"
    run.events.emit(Undoing(what=done))
    return done
