"""Keeps what would start on each host for a while, because reading it takes longer than the rest of a survey."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import NamedTuple

from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import StartFacts
from zkprov.model.survey.facts import Fact

MAX_AGE_S = 30.0


class _Kept(NamedTuple):
    process: str
    until: float
    start: Fact[StartFacts]


class RecentStarts:
    """For repeated surveys, as in `status --watch`. A plan and a stop always read the host again."""

    def __init__(self, read: Callable[[str], Fact[StartFacts]], clock: Callable[[], float] = time.monotonic) -> None:
        self._read = read
        self._clock = clock
        self._kept: dict[str, _Kept] = {}

    def of(self, name: str, disk: Disk) -> Fact[StartFacts]:
        """The next start of the host `name`. It is read again if another process runs on its `disk`."""
        process = disk.process.id if disk.process else ""
        kept = self._kept.get(name)
        if kept is not None and kept.process == process and self._clock() < kept.until:
            return kept.start
        start = self._read(name)
        if start.value is not None:
            self._kept[name] = _Kept(process, self._clock() + MAX_AGE_S, start)
        return start
