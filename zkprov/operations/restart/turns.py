"""Decides before each restart whose turn it is."""

from __future__ import annotations

from zkprov.checks.health import Health
from zkprov.checks.vote.leader_handover import leader_in
from zkprov.engine.journal.event_kinds import StepsReordered
from zkprov.engine.run.active_run import ActiveRun
from zkprov.operations.restart import reboot as reboot_steps
from zkprov.operations.restart.plan import leader_last
from zkprov.operations.restart.releases import runs_new_release
from zkprov.operations.restart.restarted import was_restarted
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step


def reorder_leader_last(run: ActiveRun, step: Step) -> Step:
    """The step to run now, after the present leader was moved to the end of the restarts."""
    if step.reboots and run.is_resumed_at(step):
        reboot_steps.await_host(run, step)
    run.move_to(step)  # the caller may have changed the order already
    health = run.gates.wait_until_passed()
    run.gates.keep_last()

    reordered = reordered_plan(run, step, health)
    if reordered is None:
        return step
    run.plan = reordered
    titles = [other.title for other in reordered.steps_from(step.number)]
    run.events.emit(StepsReordered(leader=leader_in(health), steps=titles))
    return reordered.step_numbered(step.number)


def reordered_plan(run: ActiveRun, step: Step, health: Health) -> Plan | None:
    """The plan with servers that are locked out first, and the leader last. None if the order stays."""
    change = health.topology.change
    # a server that is being removed is in the plan only because it leads
    first = change.locked_out | ({change.extra} if change.shrinks else set()) if change else frozenset()
    plan = leader_last(run.plan, step.number, leader_in(health), first)
    if plan == run.plan or runs_new_release(run, step, health) or was_restarted(run, step, health):
        return None
    return plan
