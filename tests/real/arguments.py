"""Finds secrets in the command lines and environments of processes."""

from __future__ import annotations

import contextlib
import threading
from pathlib import Path

from tests.support.pace import patient


class Arguments:
    """Looks at every process's command line and environment, again and again, for words that must not be there."""

    def __init__(self, *words: str) -> None:
        self._words = [w.encode() for w in words]
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._look, name="arguments")
        self.seen: set[str] = set()
        self.looks = 0
        self.servers = 0

    def __enter__(self) -> Arguments:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join(patient(30))

    def _look(self) -> None:
        while not self._stop.wait(0.05):
            self.looks += 1
            for process in Path("/proc").glob("[0-9]*"):
                for name in ("cmdline", "environ"):
                    with contextlib.suppress(OSError):
                        data = (process / name).read_bytes()
                        self.servers += b"QuorumPeerMain" in data
                        if any(w in data for w in self._words):
                            self.seen.add(f"{process.name} {name}: {data[:80]!r}")
