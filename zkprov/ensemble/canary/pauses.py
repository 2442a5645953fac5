"""A client that writes below `/zkprov` during a run, to measure for how long other clients could not write.

Other sessions write numbers at the same time, to show that no write was lost (`numbered_writes.py`).
"""

from __future__ import annotations

import contextlib
import heapq
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from zkprov.connect.kazoo_client import close
from zkprov.ensemble.canary.numbered_writes import NumberedWrites
from zkprov.ensemble.canary.numbers import Account
from zkprov.model.errors import ZkprovError

if TYPE_CHECKING:
    from kazoo.client import KazooClient

EVERY_S = 0.1
PATH = "/zkprov/canary"
PAUSE_S = 0.1
"""Shorter pauses are not reported, except the longest one of a step."""
MOST = 20
"""Only the longest pauses of a step are reported, because each one is an event on disk."""


class Pause(NamedTuple):
    """A time without a successful write. `began`: by the monotonic clock."""

    began: float
    lasted_s: float


class Canary:
    """Writes every 0.1 s in a thread of its own.

    `connect` opens its session in that thread. If that raises `ZkprovError`, nothing is measured.
    `borrowed`: a client to use instead, which stays open
    """

    def __init__(
        self,
        connect: Callable[[], KazooClient],
        acl: list[Any],
        numbers: NumberedWrites | None = None,
        borrowed: KazooClient | None = None,
    ) -> None:
        self._connect = connect
        self._borrowed = borrowed
        self._acl = acl
        self._numbers = numbers
        self._client: KazooClient | None = None
        self._stop = threading.Event()
        self._guard = threading.Lock()
        self._since: float | None = None
        self._pauses: list[tuple[float, float]] = []  # a heap of (lasted, began)
        self._thread = threading.Thread(target=self._write_until_stopped, daemon=True, name="zkprov-canary")

    def start(self) -> None:
        self._thread.start()
        if self._numbers is not None:
            self._numbers.start()

    def finish(self, patience_s: float) -> Account | None:
        """End all writes, and verify the numbers. A second call does nothing but return the same account again."""
        self._end()
        return self._numbers.finish(patience_s) if self._numbers is not None else None

    def _end(self) -> None:
        self._stop.set()
        # a write that hangs ends when its client is closed
        if self._thread.ident is not None:
            self._thread.join(0.3)
        client = self._client
        self._client = None
        if client is not None:
            close(client)

    def _write_until_stopped(self) -> None:
        if self._borrowed is not None:
            self._write_on(self._borrowed)
            return
        with contextlib.suppress(ZkprovError):
            self._client = self._connect()
            self._write_on(self._client)

    def _write_on(self, client: KazooClient) -> None:
        while not self._stop.is_set():
            began = time.monotonic()
            with self._guard:
                self._since = self._since or began
            with contextlib.suppress(Exception):
                self._write(client)
                with self._guard:
                    since = self._since or began
                    took = time.monotonic() - since
                    self._since = None
                    self._note(took, since)
            self._stop.wait(EVERY_S)

    def _write(self, client: KazooClient) -> None:
        from kazoo.exceptions import NodeExistsError, NoNodeError

        try:
            client.set_async(PATH, b"").get(timeout=5)
        except NoNodeError:
            with contextlib.suppress(NodeExistsError):
                client.create_async(PATH, b"", self._acl).get(timeout=5)

    def _note(self, took: float, since: float) -> None:
        heapq.heappush(self._pauses, (took, since))
        if len(self._pauses) > MOST:
            heapq.heappop(self._pauses)

    def take_pauses(self) -> tuple[Pause, ...]:
        """The pauses to report since the last call, in order. One that has not ended yet is returned again by the next call."""
        with self._guard:
            if self._since is not None:
                self._note(time.monotonic() - self._since, self._since)
            pauses = self._pauses
            self._pauses = []
        longest = max(pauses, default=None)
        reported = [Pause(since, took) for took, since in pauses if took >= PAUSE_S or (took, since) == longest]
        return tuple(sorted(reported))
