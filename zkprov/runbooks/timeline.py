"""Predicts when the steps of a runbook will run, and in which windows."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from itertools import islice
from typing import NamedTuple

import msgspec

from zkprov.engine.journal.store import Journal
from zkprov.model.inventory.hosts import Inventory
from zkprov.plan.plan import Options
from zkprov.runbooks.document import Runbook, RunbookStep
from zkprov.runbooks.preview import PlannedChange
from zkprov.runbooks.record import Records, measured_s
from zkprov.runbooks.verbs import StepVerb, is_true, seconds_of
from zkprov.runbooks.windows import OpenWindow, open_from

MOST_WINDOWS = 100
UNMEASURED_SERVER_S = 60.0


class StepDuration(NamedTuple):
    """How long a step takes, and how long one of its parts. It can stop only between two parts."""

    name: str
    total_s: float
    part_s: float


class PlannedStep(msgspec.Struct, frozen=True):
    """A step, or a part of one.

    `window`: the number of its window, from 0. `rests`: whether the step
    continues in the next window.
    """

    name: str
    window: int
    begins: datetime
    ends: datetime
    rests: bool = False


class Timeline(msgspec.Struct, frozen=True):
    """`windows`: those that are used, in order. `unplaced`: the steps for which none
    is left, or none is long enough. `unplaced_s`: how long the first of them takes.
    `changes`: the plans that the changes have now.
    """

    windows: tuple[OpenWindow, ...]
    planned: tuple[PlannedStep, ...]
    unplaced: tuple[str, ...] = ()
    unplaced_s: float = 0.0
    changes: tuple[PlannedChange, ...] = ()


def timeline_of(
    book: Runbook, verbs: Mapping[str, StepVerb], journal: Journal, inventory: Inventory | None, now: datetime
) -> Timeline:
    """When each step would run from now on, by the times that the journal has for this ensemble.

    It asks no server, and changes nothing.
    """
    earlier_runs = Records(journal).of(book.name, inventory.ensemble, inventory.path) if inventory else ()
    longest_steps = journal.longest_steps(inventory.ensemble) if inventory else {}
    durations = []
    for step in book.steps:
        verb = verbs[step.verb]
        known_s = measured_s(earlier_runs, step.name, step.verb) if step.takes_s is None else step.takes_s
        total_s = known_s or verb.takes_s(step.values)
        part_s = min(total_s, _server_s(book, step, longest_steps)) if verb.changes_ensemble else total_s
        durations.append(StepDuration(step.name, total_s, part_s))
    windows = open_from(book.window, book.freezes, now) if book.window else None
    return schedule_steps(durations, windows, now)


def reboots(book: Runbook, step: RunbookStep) -> bool:
    return step.verb != "plan" and is_true(book.planning_step(step).values.get("reboot"))


def _server_s(book: Runbook, step: RunbookStep, measured: Mapping[str, float]) -> float:
    """How long the step may take for one server. `measured`: see `Journal.longest_steps`."""
    if reboots(book, step):
        timeout = book.planning_step(step).values.get("reboot-timeout")
        return measured.get("reboot", seconds_of(timeout, default=Options().reboot_timeout_s))
    return max((seconds for kind, seconds in measured.items() if kind != "reboot"), default=UNMEASURED_SERVER_S)


def schedule_steps(steps: Sequence[StepDuration], windows: Iterable[OpenWindow] | None, now: datetime) -> Timeline:
    """Place each step in a window, from `now` on. A part of a step begins only if it ends before the window closes.

    Without `windows`, each step follows the last one at once.
    """
    if windows is None:
        return _without_windows(steps, now)
    calendar = _Calendar(windows, now)
    for number, step in enumerate(steps):
        if not calendar.place(step):
            # steps keep their order, so no later one is placed
            unplaced = tuple(later.name for later in steps[number:])
            return Timeline(tuple(calendar.used), tuple(calendar.planned), unplaced=unplaced, unplaced_s=step.total_s)
    return Timeline(tuple(calendar.used), tuple(calendar.planned))


def _without_windows(steps: Sequence[StepDuration], now: datetime) -> Timeline:
    planned = []
    begins = now
    for step in steps:
        ends = begins + timedelta(seconds=step.total_s)
        planned.append(PlannedStep(step.name, window=0, begins=begins, ends=ends))
        begins = ends
    return Timeline(windows=(), planned=tuple(planned))


class _Calendar:
    """Fills windows with steps, one after the other."""

    def __init__(self, windows: Iterable[OpenWindow], now: datetime) -> None:
        self._unused = islice(windows, MOST_WINDOWS)
        self._free_from = now
        self.used: list[OpenWindow] = []
        self.planned: list[PlannedStep] = []

    def place(self, step: StepDuration) -> bool:
        """Plan the step, in as many windows as it needs. Returns False if the windows run out."""
        left_s = step.total_s
        while True:
            free_s = (self.used[-1].closes - self._free_from).total_seconds() if self.used else -1.0
            if left_s <= free_s:
                self._add(step.name, left_s, rests=False)
                return True
            whole_parts = int(free_s // step.part_s) if step.part_s > 0 else 0
            if whole_parts > 0:
                left_s -= whole_parts * step.part_s
                self._add(step.name, whole_parts * step.part_s, rests=True)
            if not self._open_next_window():
                break
        if self.planned:  # there is no next window in which it could continue
            self.planned[-1] = msgspec.structs.replace(self.planned[-1], rests=False)
        return False

    def _add(self, name: str, seconds: float, *, rests: bool) -> None:
        ends = self._free_from + timedelta(seconds=seconds)
        self.planned.append(
            PlannedStep(name, window=len(self.used) - 1, begins=self._free_from, ends=ends, rests=rests)
        )
        self._free_from = ends

    def _open_next_window(self) -> bool:
        window = next(self._unused, None)
        if window is None:
            return False
        self.used.append(window)
        self._free_from = max(self._free_from, window.opens)
        return True
