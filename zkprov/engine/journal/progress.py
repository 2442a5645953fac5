"""Reports how far a long wait or a long act has come, as `progress` events."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, NamedTuple

from zkprov.engine.journal.event_kinds import ProgressMade
from zkprov.engine.journal.events import Event, Events
from zkprov.system.clock import SYSTEM_CLOCK, Clock

EMIT_EVERY_S = 1.0
RECORD_EVERY_S = 60.0

Unit = Literal["znodes", "bytes", "transactions", ""]


class ProgressMeter:
    """The progress of one wait or act, which begins when the meter is made. `host`: empty if it concerns all."""

    def __init__(self, events: Events, clock: Clock, host: str = "", limit_s: float | None = None) -> None:
        self._events = events
        self._clock = clock
        self._host = host
        self.limit_s = limit_s
        """Seconds from the beginning until the wait fails; None without a limit. The caller may extend it."""
        self._began = clock.monotonic()
        self._emitted = self._began
        self._phases: set[str] = set()

    def report(self, phase: str, done: int | None = None, total: int | None = None, unit: Unit = "") -> None:
        """Emits an event if `phase` is new or the last event is a second old, so a loop may call this in each round.

        It does not raise if the journal fails: the next event that matters ends the run.
        """
        now = self._clock.monotonic()
        if phase in self._phases and now - self._emitted < EMIT_EVERY_S:
            return
        self._phases.add(phase)
        self._emitted = now
        progress = ProgressMade(
            phase=phase,
            host=self._host,
            elapsed_s=round(now - self._began, 1),
            limit_s=None if self.limit_s is None else round(self.limit_s, 1),
            done=done,
            total=total,
            unit=unit,
        )
        self._events.try_emit(progress)


class Meters:
    """Starts meters, for code that does not know whether it is part of a run."""

    def __init__(self, events: Events, clock: Clock) -> None:
        self.events = events
        self._clock = clock

    @classmethod
    def outside_run(cls, *readers: Callable[[Event], None], clock: Clock = SYSTEM_CLOCK) -> Meters:
        """For work that has no plan. Its events have an empty `run`."""
        return cls(Events("", clock.now, list(readers)), clock)

    @property
    def are_read(self) -> bool:
        """Whether it is worth measuring something."""
        return self is not UNREAD

    def start(self, phase: str, host: str = "", limit_s: float | None = None) -> ProgressMeter:
        """A new meter, which has reported `phase`."""
        meter = ProgressMeter(self.events, self._clock, host, limit_s)
        meter.report(phase)
        return meter


UNREAD = Meters.outside_run()
"""For callers that show no progress."""


class _Phase(NamedTuple):
    run: str
    step: int
    host: str
    name: str


class ProgressSampler:
    """Chooses the `progress` events that the journal keeps: the first of each phase, and then one a minute."""

    def __init__(self) -> None:
        self._kept_at_s: dict[_Phase, float] = {}

    def keeps(self, event: Event) -> bool:
        """Whether to record `event`. Events of all other kinds are recorded."""
        progress = event.body
        if not isinstance(progress, ProgressMade):
            return True
        phase = _Phase(run=event.run, step=event.step, host=progress.host, name=progress.phase)
        elapsed_s = progress.elapsed_s
        kept_at_s = self._kept_at_s.get(phase)
        # if the elapsed time has gone back, another wait has begun
        if kept_at_s is not None and 0 <= elapsed_s - kept_at_s < RECORD_EVERY_S:
            return False
        self._kept_at_s[phase] = elapsed_s
        return True
