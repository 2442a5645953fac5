"""The clock of a run, with waits that a signal can end.

It is passed in, so that tests can use another one.
"""

from __future__ import annotations

import threading
import time
from typing import Protocol


class Clock(Protocol):
    def now(self) -> float:
        """Seconds since 1970."""

    def monotonic(self) -> float:
        """Seconds that only increase, even if the wall clock is changed."""

    def wait(self, stop: threading.Event, seconds: float) -> bool:
        """Wait. Returns True as soon as `stop` is set."""


class SystemClock:
    """This machine's clock."""

    def now(self) -> float:
        return time.time()

    def monotonic(self) -> float:
        return time.monotonic()

    def wait(self, stop: threading.Event, seconds: float) -> bool:
        return stop.wait(max(0.0, seconds))


SYSTEM_CLOCK = SystemClock()


def sleep(clock: Clock, seconds: float) -> None:
    """Wait for the whole time, also if a run is told to stop."""
    clock.wait(threading.Event(), seconds)
