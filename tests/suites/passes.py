"""Remembers the last pass of each test on this machine. All checkouts share that memory."""

from __future__ import annotations

import sqlite3
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from tests.suites.dependencies import Checkout


class Pass(NamedTuple):
    """`conditions`: Python, the seed, and the digest of the files that the test depended on."""

    conditions: str
    commit: str
    seconds: float


class Passes:
    def __init__(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self._database = sqlite3.connect(path, timeout=60)
        self._database.execute("CREATE TABLE IF NOT EXISTS passes (test PRIMARY KEY, conditions, passed_on, seconds)")

    def read(self) -> dict[str, Pass]:
        return {test: Pass(*fields) for test, *fields in self._database.execute("SELECT * FROM passes")}

    def record(self, passed: Mapping[str, Pass], failed: Iterable[str]) -> None:
        """A failure ends an earlier pass."""
        rows = [(test, *found) for test, found in passed.items()]
        with self._database:
            self._database.executemany("INSERT OR REPLACE INTO passes VALUES (?, ?, ?, ?)", rows)
            self._database.executemany("DELETE FROM passes WHERE test = ?", [(test,) for test in failed])

    def close(self) -> None:
        self._database.close()


def read_checkout(root: Path) -> Checkout:
    """Of the files that git does not ignore, whether they are committed or not."""
    paths = _git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    return Checkout({path: (root / path).read_bytes() for path in paths if (root / path).is_file()})


def read_commit(root: Path) -> str:
    commit = _git(root, "rev-parse", "--short=8", "HEAD").strip()
    return f"{commit} with edits" if _git(root, "status", "--porcelain") else commit


def _git(root: Path, *arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=True).stdout
