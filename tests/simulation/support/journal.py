"""The journal of an operator's machine, in memory. All queries are those of the real `Journal`."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.simulation.support.process import Process
from zkprov.engine.journal import database
from zkprov.engine.journal.process_lock import busy_with
from zkprov.engine.journal.store import SCHEMA, Journal
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State

PATH = Path("/dev/null/journal.db")
"""For messages. No file can be created below it, so a stray write fails."""

_EMPTY = database.in_memory(SCHEMA).serialize()


class JournalFile:
    """What outlives a process: the database, and the lock files beside it. `copy.deepcopy` copies it."""

    def __init__(self, content: bytes = _EMPTY) -> None:
        self.database = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self.database.deserialize(content)
        self.locks: dict[tuple[str, int], tuple[Process, str] | None] = {}
        """Run and attempt → the process that took the lock and its operator; None if it is gone."""

    def __deepcopy__(self, memo: dict[int, Any]) -> JournalFile:
        """A copy has no running process, because a command cannot be copied while it runs."""
        copied = JournalFile(self.database.serialize())
        copied.locks = dict.fromkeys(self.locks)
        return copied

    def __del__(self) -> None:
        self.database.close()


class SimulatedJournal(Journal):
    """The journal as one process has opened it. A killed process neither reads nor writes."""

    def __init__(self, file: JournalFile, process: Process) -> None:
        self._file = file
        self._process = process
        super().__init__(PATH)

    def _open(self, path: Path, *, create: bool) -> None:
        self._db = self._file.database

    def close(self) -> None:
        """The database stays open for the next process."""

    def process_lock(self) -> SimulatedLocks:
        return SimulatedLocks(self._file, self._process)

    def _read(self, sql: str, *values: object) -> list[tuple[Any, ...]]:
        self._process.check_alive()
        return super()._read(sql, *values)

    def _write(self, sql: str, *values: object) -> None:
        self._process.check_alive()
        self._db.execute(sql, values)

    @contextmanager
    def _between_points(self, record: str) -> Iterator[None]:
        self._process.point(f"before journal {record}")
        yield
        self._process.point(f"after journal {record}")

    def begin(self, plan: Plan, inventory: str, who: str, now: float, *, head: int = 1, attempt: int = 0) -> None:
        with self._between_points("begin"):
            super().begin(plan, inventory, who, now, head=head, attempt=attempt)

    def advance(self, run: str, head: int, plan: Plan | None = None) -> None:
        with self._between_points("advance"):
            super().advance(run, head, plan)

    def finish(self, run: str, state: State, now: float) -> None:
        with self._between_points("finish"):
            super().finish(run, state, now)

    def keep(self, kind: str, key: str, document: bytes) -> None:
        with self._between_points("keep"):
            super().keep(kind, key, document)

    def drop(self, kind: str, key: str) -> None:
        with self._between_points("drop"):
            super().drop(kind, key)


class SimulatedLocks:
    """`AttemptLocks` of one process. As with `flock`, a killed process leaves its file, but not its lock."""

    def __init__(self, file: JournalFile, process: Process) -> None:
        self._locks = file.locks
        self._process = process
        self._held: set[tuple[str, int]] = set()

    def take(self, run: str, attempt: int, who: str) -> None:
        self._process.check_alive()
        if (run, attempt) in self._held:
            return
        if holder := self._holder(run, attempt):
            raise busy_with(run, holder)
        self._locks[run, attempt] = (self._process, who)
        self._held.add((run, attempt))

    def is_abandoned(self, run: str, attempt: int) -> bool:
        return (run, attempt) in self._locks and not self._holder(run, attempt)

    def close(self) -> None:
        self._process.check_alive()
        while self._held:
            del self._locks[self._held.pop()]

    def _holder(self, run: str, attempt: int) -> str:
        """The operator whose process has the lock; empty if no process has it."""
        taken = self._locks.get((run, attempt))
        return taken[1] if taken and not taken[0].is_killed else ""
