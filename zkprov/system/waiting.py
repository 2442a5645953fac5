"""Waits for something, up to a deadline."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator

from zkprov.system.clock import SYSTEM_CLOCK, Clock

Pause = Callable[[float], object]
"""Waits for that many seconds. It may end early, or raise an exception that ends the whole wait."""


class Deadline:
    """The instant `seconds` from now. A change of the wall clock does not move it."""

    def __init__(self, seconds: float, clock: Clock = SYSTEM_CLOCK) -> None:
        self.clock = clock
        self.instant = clock.monotonic() + seconds

    @classmethod
    def at(cls, instant: float, clock: Clock = SYSTEM_CLOCK) -> Deadline:
        """The deadline at which `clock.monotonic()` reaches `instant`."""
        deadline = cls(0.0, clock)
        deadline.instant = instant
        return deadline

    @property
    def is_over(self) -> bool:
        """Whether the instant has passed. At the instant itself, it has not."""
        return self.clock.monotonic() > self.instant

    @property
    def left_s(self) -> float:
        """The seconds until the instant; 0 from then on."""
        return max(0.0, self.instant - self.clock.monotonic())


def attempts(
    deadline: Deadline, *, every_s: float, pause: Pause | None = None, stop: threading.Event | None = None
) -> Iterator[None]:
    """Yield at once, and again after each pause of `every_s` seconds.

    The loop ends when an attempt ends after the deadline, so a pause is always followed by another attempt.
    It also ends when `stop` is set. `pause` replaces the wait on the clock of the deadline.
    """
    stop = stop or threading.Event()
    yield
    while not deadline.is_over and not stop.is_set():
        if pause is not None:
            pause(every_s)
        elif deadline.clock.wait(stop, every_s):
            return
        yield


def wait_until(
    condition: Callable[[], object],
    deadline: Deadline,
    *,
    every_s: float,
    pause: Pause | None = None,
    stop: threading.Event | None = None,
) -> bool:
    """Test `condition` in each of the `attempts`, until it is true. False if it never was."""
    return any(condition() for _ in attempts(deadline, every_s=every_s, pause=pause, stop=stop))
