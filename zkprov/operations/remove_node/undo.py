"""Undoes the removal of a server while it is still in the configuration: it gets its vote back."""

from __future__ import annotations

from zkprov.engine.handler import UndoCause
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.engine.steps.undo import give_vote_back, planned_server_in_config
from zkprov.operations.remove_node.election import as_restart
from zkprov.operations.restart.undo import restart_as_before
from zkprov.plan.step import Step


def undo_leaver(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Give the server its vote back, if the operator aborts the run. None if it stays removed or an observer."""
    run.flush_session(step)
    live = run.ledger.live()
    planned = run.plan.server(step.server)
    present = planned_server_in_config(run.plan, live, step.server)
    if present is None:
        return None
    if step.server in run.plan.stopped_leaders:
        return start_again(run, step, cause)
    if present.role is planned.role:
        return NOTHING_CHANGED
    return give_vote_back(run, step, live, planned) if cause is UndoCause.ABORT else None


def start_again(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Lets a leader that was stopped for an election serve and vote again. None if it does not."""
    return restart_as_before(run, as_restart(step), on_abort=cause is UndoCause.ABORT)
