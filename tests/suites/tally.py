"""Reads what has become of the tests of a job.

A tally is a file of JSON lines, to which pytest appends (`tests/conftest.py`). So it survives any interruption.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

RANKS = ("passed", "skipped", "failed")


class Tally(NamedTuple):
    """`passed`: test → seconds. `failed`, `skipped`, `left_out`: test → reason. `running`: tests that have begun and not ended."""

    collected: list[str]
    passed: dict[str, float]
    failed: dict[str, str]
    skipped: dict[str, str]
    running: list[str]
    left_out: dict[str, str]


def _records_in(path: Path) -> Iterator[dict[str, Any]]:
    for line in path.read_text().splitlines():
        # the last line may be unfinished
        with suppress(json.JSONDecodeError):
            yield json.loads(line)


def read_tally(path: Path) -> Tally:
    """A test has failed when any part of it has. It has passed only when its clean-up has ended too."""
    collected = []
    started = []
    left_out = {}
    seconds: dict[str, float] = {}
    worst: dict[str, str] = {}
    why: dict[str, str] = {}
    for record in _records_in(path):
        test = record["test"]
        outcome = record["outcome"]
        if outcome == "collected":
            collected.append(test)
        elif outcome == "left out":
            left_out[test] = record["why"]
        elif outcome == "started":
            started.append(test)
        elif outcome == "ended":
            seconds[test] = record["seconds"]
        else:
            worst[test] = max(worst.get(test, "passed"), outcome, key=RANKS.index)
            why[test] = record["why"] or why.get(test, "")
    return Tally(
        collected=collected,
        passed={test: took_s for test, took_s in seconds.items() if worst.get(test) == "passed"},
        failed={test: why[test] for test, outcome in worst.items() if outcome == "failed"},
        skipped={test: why[test] for test, outcome in worst.items() if outcome == "skipped"},
        running=[test for test in started if test not in seconds],
        left_out=left_out,
    )
