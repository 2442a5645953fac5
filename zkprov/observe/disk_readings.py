"""Reads the disks for a survey, and keeps the readings of slow hosts from one round of questions to the next.

A host may need much longer than its server, for example if sudo waits for a directory service. The survey then asks the
servers again and again. Their answers show whether the host is still alive, and are fresh when its disk has been read.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.connect.dial import Dialer
from zkprov.connect.shared_result import shared_result
from zkprov.connect.threads import in_thread
from zkprov.model.host.disk_facts import Disk
from zkprov.model.limits import SLOW_HOST_S
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts
from zkprov.observe.target import DiskReader
from zkprov.system.waiting import Deadline


class _Reading(NamedTuple):
    began: float
    result: asyncio.Future[Fact[Disk]]


class DiskReadings:
    """Use it within one event loop, and close it.

    `stalled`: the hosts that have used up the patience of an earlier survey. They get none until they answer again.
    """

    def __init__(self, timeout_s: float, stalled: set[str]) -> None:
        self._patience = Deadline(timeout_s + SLOW_HOST_S)
        self._stalled = stalled
        self._readings: dict[str, _Reading] = {}
        self._slow: set[str] = set()
        """The hosts whose reading has outlasted a round. It is not begun again."""
        self._unfinished: set[str] = set()
        """The same for the present round."""
        self._is_waiting = False

    def close(self) -> None:
        for reading in self._readings.values():
            reading.result.cancel()

    async def read(self, name: str, reader: DiskReader, dialer: Dialer, *, is_here: bool) -> Fact[Disk]:
        """The disk, or why there is none at the end of this round. `at` counts from the beginning of its reading."""
        if name not in self._slow:
            call = partial(self._read_timed, name, reader)
            work = dialer.limits.here.read(call) if is_here else in_thread(call, dialer.limits.disks)
            self._readings[name] = _Reading(time.monotonic(), asyncio.ensure_future(work))
        began, result = self._readings[name]

        source = f"disk@{name}"
        # the reader returns a fact itself; the outer one only tells whether it was late or failed
        read = await dialer.fact(source, partial(shared_result, result))
        if read.value is not None:
            return replace(read.value, at=max(read.at, read.value.at))
        if read.outcome is not FactOutcome.TIMEOUT:
            return Fact(source, read.outcome, at=read.at, detail=read.detail)
        self._unfinished.add(name)
        return Fact(source, read.outcome, at=read.at, detail=f"no answer in {time.monotonic() - began:.1f} s")

    def _read_timed(self, name: str, reader: DiskReader) -> Fact[Disk]:
        began = time.monotonic()
        disk = reader()
        if not disk.is_lost:
            self._stalled.discard(name)
        return replace(disk, at=time.monotonic() - began)

    def needs_another_round(self, servers: Iterable[ServerFacts]) -> bool:
        """Whether a living host is still being read, or this round has waited for one. Call it after each round."""
        alive = {facts.name for facts in servers if facts.is_disk_unanswered}
        awaited = (self._unfinished & alive) - self._stalled
        self._slow |= self._unfinished
        self._unfinished = set()
        if self._patience.is_over:
            self._stalled |= awaited
            return False

        has_waited = self._is_waiting
        self._is_waiting = bool(awaited)
        return has_waited or self._is_waiting
