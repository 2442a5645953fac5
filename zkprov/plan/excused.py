"""Decides which members need not answer during a step."""

from __future__ import annotations

from zkprov.checks.gates.members_to_check import NO_RESTARTS, Restarts
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import BRINGING_BACK, StepKind


def excused_ids(plan: Plan, number: int) -> frozenset[int]:
    """The ids of the servers that need not answer in step `number`."""
    return frozenset(plan.stay_down) | _not_back_yet(plan, number) | _excused_leavers(plan, number)


def restarts_from(plan: Plan, number: int, *, stops_now: bool) -> Restarts:
    """The restarts from step `number` on, if the plan only restarts. `stops_now`: whether that step is about to begin."""
    steps = [step for step in plan.steps_from(number) if step.kind is StepKind.RESTART]
    if plan.kind != PlanKind.RESTART or not steps:
        return NO_RESTARTS
    is_next = stops_now and steps[0].number == number
    new_zoo_cfg = frozenset(step.server for step in steps if "zoo.cfg" in step.files)
    return Restarts(frozenset(step.server for step in steps), steps[0].server if is_next else None, new_zoo_cfg)


def _not_back_yet(plan: Plan, number: int) -> set[int]:
    """The members that were down when the plan was made, and that no earlier step has started."""
    down = {member.server.id for member in plan.restarted if not member.up}
    down |= {member.server.id for member in plan.moved if not member.up}
    back = {step.server for step in plan.steps_before(number) if step.kind in BRINGING_BACK}
    return down - back


def _excused_leavers(plan: Plan, number: int) -> set[int]:
    """The leavers that were down, the one that this step removes, and a replaced one once the new server is a member."""
    # a server that only gives up its vote remains a member, unless this step has stopped it for an election
    demoted = {step.server for step in plan.steps if step.kind is StepKind.DEMOTE}
    demoted -= {step.server for step in plan.steps if step.number == number and step.begun}
    leavers = [leaver for leaver in plan.leavers if leaver.server.id not in demoted]
    if _have_all_joined(plan, number):
        return {leaver.server.id for leaver in leavers}

    remaining = [step for step in plan.steps_from(number) if step.kind is not StepKind.BACKUP]
    current = remaining[0].server if remaining else None
    return {leaver.server.id for leaver in leavers if not leaver.up or leaver.server.id == current}


def _have_all_joined(plan: Plan, number: int) -> bool:
    """Whether every joiner has its final role before step `number`. Without joiners, that is so after the last step."""
    joiners = {joiner.server.id for joiner in plan.joiners}
    joining = [step.number for step in plan.steps if step.server in joiners and step.before != step.after]
    return number > max(joining, default=plan.last_number)
