"""The time limit of a wait within a step. It grows with the data, and begins again after visible progress."""

from __future__ import annotations

from math import ceil
from typing import TYPE_CHECKING, Protocol

import msgspec

from zkprov.checks.changes.data_size import DataSize, time_for_data_s
from zkprov.model.text.durations import duration_text

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.plan.plan import Plan
    from zkprov.system.clock import Clock

OPTION = "--step-timeout"
LONGER = 5
"""How many times the limit a suggested command allows."""
LONGEST_PAUSE_S = 1.0
PAUSES_PER_WAIT = 50
"""A pause grows to this part of the time that a wait has taken so far."""


class TimeLimit:
    """Begins when it is made. `timeout_s`: the value of `--step-timeout`."""

    def __init__(self, clock: Clock, timeout_s: float, size: DataSize | None) -> None:
        self._clock = clock
        self._timeout_s = timeout_s
        self._for_data_s = time_for_data_s(size)
        self._began = clock.monotonic()
        self._renewed = self._began

    @property
    def elapsed_s(self) -> float:
        return self._clock.monotonic() - self._began

    @property
    def seconds(self) -> float:
        """From the beginning to the end of the wait, unless there is more progress."""
        return self._renewed - self._began + self._timeout_s + self._for_data_s

    @property
    def deadline(self) -> float:
        """By the monotonic clock."""
        return self._began + self.seconds

    @property
    def is_over(self) -> bool:
        return self._clock.monotonic() > self.deadline

    def renew(self) -> None:
        """Begins the limit again. Call it only for progress that must come to an end."""
        self._renewed = self._clock.monotonic()

    def pause_s(self, shortest_s: float) -> float:
        """How long to pause between two checks. A long wait checks less often, because the servers are busy."""
        left_s = self.deadline - self._clock.monotonic()
        pause_s = min(LONGEST_PAUSE_S, self.elapsed_s / PAUSES_PER_WAIT, left_s)
        return max(shortest_s, pause_s)

    @property
    def longer(self) -> str:
        """A longer limit for `--step-timeout`, such as `5m`."""
        longer_s = max(self._timeout_s, 1) * LONGER
        return f"{ceil(longer_s / 60)}m"

    def __str__(self) -> str:
        limit = f"{OPTION} is {duration_text(self._timeout_s)}"
        if self._for_data_s:
            limit += f", plus {duration_text(self._for_data_s)} for the size of the data"
        return f"the time limit ended this step: {limit}"


class _Run(Protocol):
    plan: Plan
    clock: Clock
    ensemble: Ensemble


def time_limit(run: _Run) -> TimeLimit:
    """A limit for a wait of `run` that begins now. If no server has served since zkprov started, the plan has the size."""
    size = run.ensemble.surveys.data_size() or run.plan.data
    return TimeLimit(run.clock, run.plan.options.step_timeout_s, size)


class NewLimits(msgspec.Struct, frozen=True):
    """Time limits that `resume` or `abort` uses in place of the plan's, in seconds. None keeps that of the plan.

    `accepted`: more words for `--accept`
    """

    step_timeout_s: float | None = None
    reboot_timeout_s: float | None = None
    accepted: tuple[str, ...] = ()

    def applied_to(self, plan: Plan) -> Plan:
        changes = {name: value for name, value in msgspec.structs.asdict(self).items() if value is not None}
        changes["accepted"] = tuple(dict.fromkeys((*plan.options.accepted, *self.accepted)))
        options = msgspec.structs.replace(plan.options, **changes)
        return msgspec.structs.replace(plan, options=options)
