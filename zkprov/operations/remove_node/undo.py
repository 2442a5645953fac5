"""Undoes the removal of a server while it is still in the configuration: it gets its vote back."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import msgspec

from zkprov.engine.handler import UndoCause
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.undo_result import NOTHING_CHANGED, Remains, Undone
from zkprov.engine.step_helpers.undo import give_vote_back, planned_server_in_config
from zkprov.operations.remove_node.election import as_restart
from zkprov.operations.restart.undo import restart_as_before
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind


def undo_leaver(run: ActiveRun, step: Step, cause: UndoCause) -> Undone | Remains:
    """Give the server its vote back, if the operator aborts the run. A removed server stays removed."""
    run.flush_session(step)
    live = run.ledger.live()
    planned = run.plan.server(step.server)
    present = planned_server_in_config(run.plan, live, step.server)
    if present is None:
        return Remains()
    if step.server in run.plan.stopped_leaders:
        return start_again(run, step, cause)
    if present.role is planned.role:
        return NOTHING_CHANGED
    return give_vote_back(run, step, live, planned) if cause is UndoCause.ABORT else Remains()


def earlier_demotions(plan: Plan, step: Step) -> list[Step]:
    """The steps that have taken the votes of servers which are yet to be removed, unless `undo_leaver` covers them in `step`."""
    waiting = plan.only_removed & step.before.ids
    if step.kind is not StepKind.SETTLE:
        waiting -= {step.server}
    earlier = plan.steps_before(step.number)
    return [
        other for other in earlier if other.kind in (StepKind.DEMOTE, StepKind.HAND_OVER) and other.server in waiting
    ]


def undo_with_demotions(
    run: ActiveRun, step: Step, cause: UndoCause, undo_step: Callable[[], Undone | Remains]
) -> Undone | Remains:
    """Undoes `step`. If the operator aborts the run, gives these votes back too."""
    demotions = earlier_demotions(run.plan, step)
    if not demotions or cause is not UndoCause.ABORT:
        undone = undo_step()
        return Remains() if demotions else undone

    undos = {step.server: undo_step}
    for demotion in demotions:
        # the run's record stays at `step`
        undos[demotion.server] = partial(undo_leaver, run, msgspec.structs.replace(demotion, number=step.number), cause)
    # the last vote returns first, because R2 has allowed each configuration on that way
    taken_at = {taking.server: taking.number for taking in reversed(run.plan.steps) if taking.kind in TAKING_VOTE}
    last_first = sorted(undos, key=lambda server: taken_at.get(server, step.number), reverse=True)
    results = {server: undos[server]() for server in last_first}
    if isinstance(results[step.server], Remains):
        return Remains()
    texts = [result.text for result in results.values() if result.text and result != NOTHING_CHANGED]
    return Undone("; ".join(texts)) if texts else NOTHING_CHANGED


def start_again(run: ActiveRun, step: Step, cause: UndoCause) -> Undone | Remains:
    """Lets a leader that was stopped for an election serve and vote again."""
    return restart_as_before(run, as_restart(step), on_abort=cause is UndoCause.ABORT)
