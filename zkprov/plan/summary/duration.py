"""Estimates how long the run of a plan takes.

A wait counts with its full length. Any other step counts with the median of such steps in this machine's journal.
Without such a record, it gets a fixed time plus the time for the data.

This is the usual time. `time_window.py` needs the longest one instead, because a run must not outlast its window.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from zkprov.checks.changes.data_size import DataSize, load_s, sync_s, write_s
from zkprov.plan.bounds import LONGEST_S
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import STARTING_EMPTY, STOPPING, WAITS, StepKind


class Usual(NamedTuple):
    """The seconds that a step takes with little data: on this machine, and on a host that is reached over SSH."""

    local_s: float
    over_ssh_s: float


_STARTS = Usual(4, 25)
_CHANGES_A_HOST = Usual(1, 10)
_HANDS_OVER = Usual(3, 4)
USUAL = {
    StepKind.FOUND: _STARTS,
    StepKind.START: _STARTS,
    StepKind.CREATE: Usual(5, 15),
    StepKind.RETURN: _STARTS,
    StepKind.REFILL: _STARTS,
    StepKind.SEED: _STARTS,
    StepKind.RESTART: Usual(5, 15),
    StepKind.REVIVE: Usual(4, 10),
    StepKind.REUNITE: Usual(10, 30),
    StepKind.LAY_OUT: Usual(1, 20),
    StepKind.BACKUP: _CHANGES_A_HOST,
    StepKind.FREEZE: _CHANGES_A_HOST,
    StepKind.RETIRE: _CHANGES_A_HOST,
    StepKind.FENCE: _CHANGES_A_HOST,
    StepKind.FLAG: _CHANGES_A_HOST,
    StepKind.STOP: _CHANGES_A_HOST,
    StepKind.REWRITE: _CHANGES_A_HOST,
    StepKind.HAND_OVER: _HANDS_OVER,
    StepKind.MOVE: _HANDS_OVER,
}
"""Rounded from runs in labs and on systemd hosts."""
OTHER_STEP = Usual(1.5, 3)
"""A step that only asks the servers, or changes the configuration."""
REBOOT_S = 120.0
"""An assumption: a virtual machine needs less, and a large physical one more."""


class Experience(NamedTuple):
    """What is known about the speed of an ensemble.

    `measured`: `Step.kind_label` → the seconds that such a step has usually taken there
    `over_ssh`: whether its hosts are reached over SSH
    """

    measured: Mapping[str, float] = {}
    over_ssh: bool = True


class Estimate(NamedTuple):
    """See `Forecast`."""

    duration_s: float
    waits_s: float
    measured_steps: int


def estimate_duration(plan: Plan, experience: Experience) -> Estimate:
    working = [step for step in plan.steps if step.kind not in WAITS]
    waits_s = sum(_in_range(step.wait_s) for step in plan.steps if step.kind in WAITS)
    fixed_wait_s = sum(_in_range(wait.limit_s) for wait in plan.waits if wait.is_fixed)

    work_s = 0.0
    for step in working:
        step_waits_s = fixed_wait_s if step.kind in STOPPING else 0.0
        waits_s += step_waits_s
        if step.kind_label in experience.measured:
            # a measured step includes its waits
            work_s += max(0.0, experience.measured[step.kind_label] - step_waits_s)
        else:
            work_s += _assumed_s(step, plan.data, over_ssh=experience.over_ssh)
    measured_steps = sum(step.kind_label in experience.measured for step in working)
    return Estimate(round(_in_range(work_s + waits_s), 1), round(waits_s, 1), measured_steps)


def _in_range(seconds: float) -> float:
    """A plan from a file or the ledger can have any number."""
    return min(max(0.0, seconds), LONGEST_S)


def _assumed_s(step: Step, data: DataSize | None, *, over_ssh: bool) -> float:
    """The seconds for a step of a kind that was never measured."""
    usual = USUAL.get(step.kind, OTHER_STEP)
    seconds = usual.over_ssh_s if over_ssh else usual.local_s
    if step.reboots:
        seconds += REBOOT_S
    if data is not None:
        seconds += _data_s(step, data)
    return seconds


def _data_s(step: Step, data: DataSize) -> float:
    """The seconds in which the step copies or loads the data."""
    if step.kind in STARTING_EMPTY | {StepKind.SEED}:
        return sync_s(data)
    if step.kind in (StepKind.RESTART, StepKind.REVIVE, StepKind.REUNITE):
        return load_s(data)
    if step.kind in (StepKind.BACKUP, StepKind.FREEZE, StepKind.HAND_OVER):
        return write_s(data)
    return 0.0
