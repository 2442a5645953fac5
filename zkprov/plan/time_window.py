"""Decides where a run that must end by a time may rest until another day. Pure.

At a rest, every server is fully in or fully out: no joiner runs outside the configuration, no
removed server still runs, and none is stopped. An adoption has no rest after the first line that it
writes, because after an election a member that was not restarted yet could not follow a leader that
was. Nor has a repair, or a start without a quorum, because the ensemble is not whole before their end.
"""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.model.text.durations import duration_text
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import PASSIVE, WAITS, WITHOUT_QUORUM, StepKind

HARMLESS = PASSIVE | {StepKind.LAY_OUT, StepKind.FREEZE, StepKind.DETACH}
"""The steps that may be interrupted halfway."""
NO_REST_AFTER = WITHOUT_QUORUM | {StepKind.FLAG, StepKind.REVIVE, StepKind.FORGET}
"""After such a step, a run continues to its end."""


def may_rest_before(plan: Plan, number: int) -> bool:
    """Whether a run may stop for long before step `number`, if all steps before it are done."""
    if number <= 1:
        return True
    previous = plan.step_numbered(number - 1)
    step = plan.step_numbered(number)
    is_repair = plan.steps[-1].kind is StepKind.VERIFY
    if is_repair or step.kind is StepKind.ADOPT:
        return False
    if any(earlier.kind in NO_REST_AFTER for earlier in plan.steps_before(number)):
        return False
    return step.server != previous.server or step.kind in WAITS


def leaves_server_unfinished(plan: Plan, number: int, *, begun: bool) -> bool:
    """Whether a run that ended in step `number` has left a server half done.

    `begun`: whether the step had begun.
    """
    step = plan.step_numbered(number)
    if step.kind is StepKind.RESTART:
        begun = plan.begun_step(number)
    return not may_rest_before(plan, number) or (begun and step.kind not in HARMLESS)


def until_rest(plan: Plan, number: int) -> tuple[Step, ...]:
    """Step `number` and those after it, up to the next rest."""
    last = number
    while last < len(plan.steps) and not may_rest_before(plan, last + 1):
        last += 1
    return plan.steps[number - 1 : last]


def takes_s(plan: Plan, number: int, measured: Mapping[str, float]) -> float:
    """Seconds from the start of step `number` to the next rest.

    `measured`: `Step.kind_label` → the longest time that one has taken. A step that was never measured
    counts with its time limit, and a wait with its own length.
    """
    return sum(_takes_s(step, plan, measured) for step in until_rest(plan, number))


def _takes_s(step: Step, plan: Plan, measured: Mapping[str, float]) -> float:
    if step.kind in WAITS:
        return step.wait_s
    limit_s = plan.options.reboot_timeout_s if step.reboots else plan.options.step_timeout_s
    return measured.get(step.kind_label, limit_s + time_for_data_s(plan.data))


def too_late(plan: Plan, number: int, *, now: float, until: float, measured: Mapping[str, float]) -> str:
    """Why a run that rests by `until` must not begin step `number` at `now` (seconds since 1970).

    Empty if it may. Between two rests, a run continues whatever the time, because a server must not
    stay half done.
    """
    if not may_rest_before(plan, number):
        return ""
    steps = until_rest(plan, number)
    is_measured = all(step.kind in WAITS or step.kind_label in measured for step in steps)
    what = f"step {number} ({steps[0].title})"
    if any(step.server != steps[0].server for step in steps):
        what = f"steps {number} to {steps[-1].number}, which cannot be paused,"
    return lack_of_time(what, takes_s(plan, number, measured), until - now, is_measured=is_measured)


def lack_of_time(what: str, needed_s: float, left_s: float, *, is_measured: bool = False) -> str:
    """Why `what` must not begin; empty if it may. `is_measured`: whether `needed_s` is from earlier runs."""
    if needed_s <= left_s:
        return ""
    needed = duration_text(needed_s)
    estimate = f"can take {needed}, as before" if is_measured else f"may take {needed}"
    return f"{what} {estimate}, but only {duration_text(max(0.0, left_s))} remain"
