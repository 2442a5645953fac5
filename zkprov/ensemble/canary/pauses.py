"""Writes below `/zkprov` during a run, to measure for how long other clients could not write.

Other sessions write numbers at the same time, to show that no write was lost (`numbered_writes.py`).
"""

from __future__ import annotations

import contextlib
import heapq
import threading
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from zkprov.ensemble.canary.numbered_writes import CANARY, NumberedWrites
from zkprov.ensemble.canary.numbers import Account

if TYPE_CHECKING:
    from kazoo.client import KazooClient

EVERY_S = 0.1
PAUSE_S = 0.1
"""Shorter pauses are not reported, except the longest one of a step."""
SHORTEST_S = 0.001
"""A pause of 0 would mean that nothing was measured."""
LONGEST_ROUND_TRIP_S = 1.0
MOST = 20
"""Only the longest pauses of a step are reported, because each one is an event on disk."""


class WritePause(NamedTuple):
    """A time without a successful write. `began`: by the monotonic clock."""

    began: float
    lasted_s: float


class Canary:
    """Writes through `client` every 0.1 s, in a thread of its own. A pause does not include the way to the server and back."""

    def __init__(self, client: KazooClient, acl: list[Any], numbers: NumberedWrites | None = None) -> None:
        self._client = client
        self._acl = acl
        self._numbers = numbers
        self._stop = threading.Event()
        self._guard = threading.Lock()
        self._since: float | None = None
        self._is_measuring = True
        self._round_trip_s = 0.0
        self._pauses: list[tuple[float, float]] = []  # a heap of (lasted, began)
        self._thread = threading.Thread(target=self._write_until_stopped, daemon=True, name="zkprov-canary")

    def start(self) -> None:
        self._thread.start()
        if self._numbers is not None:
            self._numbers.start()

    def finish(self, patience_s: float) -> Account | None:
        """End all writes, and verify the numbers. A second call does nothing but return the same account again."""
        self._stop.set()  # a write that hangs ends when its client is closed
        return self._numbers.finish(patience_s) if self._numbers is not None else None

    @contextlib.contextmanager
    def not_measuring(self) -> Iterator[None]:
        """For a block in which zkprov itself cuts the client's connection."""
        with self._guard:
            self._note_present_pause()
            self._is_measuring = False
        try:
            yield
        finally:
            with self._guard:
                self._is_measuring = True
                self._since = self._since and time.monotonic()

    def _write_until_stopped(self) -> None:
        self._round_trip_s = self._time_of_read_s()
        while not self._stop.is_set():
            began = time.monotonic()
            with self._guard:
                self._since = self._since or began
            with contextlib.suppress(Exception):
                self._write()
                with self._guard:
                    self._round_trip_s = min(self._round_trip_s, time.monotonic() - began)
                    self._note_present_pause()
                    self._since = None
            self._stop.wait(EVERY_S)

    def _time_of_read_s(self) -> float:
        """A read needs neither the quorum nor a disk. 0 if it fails."""
        began = time.monotonic()
        with contextlib.suppress(Exception):
            self._client.exists_async(CANARY).get(timeout=LONGEST_ROUND_TRIP_S)
            return time.monotonic() - began
        return 0.0

    def _note_present_pause(self) -> None:
        if self._since is not None and self._is_measuring:
            waited_s = time.monotonic() - self._since
            self._note(max(SHORTEST_S, waited_s - self._round_trip_s), self._since)

    def _write(self) -> None:
        from kazoo.exceptions import NodeExistsError, NoNodeError

        try:
            self._client.set_async(CANARY, b"").get(timeout=5)
        except NoNodeError:
            if self._stop.is_set():
                return  # the numbered writes have deleted the znode at their end
            with contextlib.suppress(NodeExistsError):
                self._client.create_async(CANARY, b"", self._acl).get(timeout=5)

    def _note(self, took: float, since: float) -> None:
        heapq.heappush(self._pauses, (took, since))
        if len(self._pauses) > MOST:
            heapq.heappop(self._pauses)

    def take_pauses(self) -> tuple[WritePause, ...]:
        """The pauses to report since the last call, in order. One that has not ended yet is returned again by the next call."""
        with self._guard:
            self._note_present_pause()
            pauses = self._pauses
            self._pauses = []
        longest = max(pauses, default=None)
        reported = [WritePause(since, took) for took, since in pauses if took >= PAUSE_S or (took, since) == longest]
        return tuple(sorted(reported))
