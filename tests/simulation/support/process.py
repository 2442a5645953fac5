"""One process of zkprov in a simulated world: its clock, and the points at which something can happen to it."""

from __future__ import annotations

import threading
from collections.abc import Callable
from random import Random

from tests.simulation.world.world import World

IDLE_WAITS = 3
"""After so many waits in a row in which nothing has changed, zkprov wakes up late. That saves most surveys of a timeout."""
LATE_FACTOR = 3.0
LATEST_S = 300.0


class Killed(BaseException):
    """zkprov got SIGKILL. Its `finally` blocks still run here, but each of their effects raises this again."""


class Process:
    """`watchers` are called at each point, with its name. `points`: the names so far.

    `stop`: what Ctrl-C sets. `at_exit`: called when the process ends in any way, as the kernel closes its sockets.
    """

    def __init__(self, world: World) -> None:
        self.world = world
        self.clock = SimulatedClock(self)
        self.random = Random(world.random.getrandbits(64))
        self.stop = threading.Event()
        self.watchers: list[Callable[[str], object]] = []
        self.points: list[str] = []
        self.at_exit: list[Callable[[], object]] = []
        self.is_killed = False

    def point(self, name: str) -> None:
        """Is called before and after everything that acts or records."""
        self.check_alive()
        self.points.append(name)
        for watcher in tuple(self.watchers):
            watcher(name)
        self.check_alive()

    def check_alive(self) -> None:
        if self.is_killed:
            raise Killed

    def kill(self) -> None:
        """The process ends at its next point, read or wait."""
        self.is_killed = True
        self.exit()

    def exit(self) -> None:
        while self.at_exit:
            self.at_exit.pop()()

    def spend(self, seconds: float) -> None:
        """Lets that much time pass, in which the process may be killed."""
        self.check_alive()
        self.world.advance(seconds)
        self.check_alive()


class SimulatedClock:
    """zkprov's `Clock`. A wait may take longer than asked, as on a busy machine, but only while the world is idle."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._world = process.world
        self._idle_waits = 0
        self._seen = 0

    def now(self) -> float:
        return self._world.now + self._world.own_clock_ahead_s

    def monotonic(self) -> float:
        return self._world.now - 1_000_000_000

    def sleep(self, seconds: float) -> None:
        self._process.spend(self._lengthened(max(0.0, seconds)))

    def wait(self, stop: threading.Event, seconds: float) -> bool:
        end = self._world.now + self._lengthened(max(0.0, seconds))
        self._process.check_alive()
        while not stop.is_set() and self._world.now < end:
            self._process.spend(min(end, max(self._world.next_event_at, self._world.now)) - self._world.now)
        return stop.is_set()

    def _lengthened(self, seconds: float) -> float:
        seen = self._seen
        self._seen = self._world.changes
        self._idle_waits = self._idle_waits + 1 if seen == self._seen else 0
        if self._idle_waits <= IDLE_WAITS or self._world.is_punctual:
            return seconds
        late_s = min(LATEST_S, max(0.05, seconds) * LATE_FACTOR ** min(self._idle_waits - IDLE_WAITS, 20))
        return max(seconds, min(late_s, self._world.next_event_at - self._world.now))
