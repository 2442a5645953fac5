"""How the benchmarks take their figures, and how they compare them."""

from __future__ import annotations

import json
import resource
import statistics
import time
from collections.abc import Iterable
from datetime import datetime
from functools import cache
from typing import Any

YARDSTICK_S = 0.1
"""The processor time of `_yardstick_s` on the machine for which the limits in seconds are written."""


def in_turn(ways: Iterable[str], number: int) -> list[str]:
    return list(ways)[:: 1 if number % 2 == 0 else -1]


def over(ones: list[float], others: list[float]) -> float:
    return statistics.median(ones) / statistics.median(others)


def spread(values: list[float], digits: int = 2) -> str:
    low = min(values)
    mid = statistics.median(values)
    high = max(values)
    return f"{low:.{digits}f} / {mid:.{digits}f} / {high:.{digits}f}"


def beyond(events: list[dict[str, Any]]) -> float:
    """The seconds in which zkprov repeats healthy surveys, after the first of them, or waits until the ensemble is stable."""
    seconds = 0.0
    first = 0.0
    for event in events:
        now = datetime.fromisoformat(event["time"]).timestamp()
        found = event["evidence"]
        if event["kind"] == "step.done" and found["step"].startswith("settle"):
            seconds += found["took_s"]
        elif event["kind"] == "sample":
            first = now if found["good"] == 1 else first
            seconds += now - first if found["good"] == found["of"] else 0.0
    return seconds


def children_s() -> float:
    """The processor time of all child processes that have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def on_this_machine(limit_s: float) -> float:
    """A limit of processor time, raised for a slower machine. It is for work that has nothing to compare with.

    The speed of a virtual machine can halve from one minute to the next, so such a limit needs a wide margin.
    """
    return limit_s * max(1.0, _yardstick_s() / YARDSTICK_S)


@cache
def _yardstick_s() -> float:
    """The processor time of a fixed piece of Python, which makes many small objects as zkprov does."""
    times = []
    for _ in range(9):
        began = time.process_time()
        for _ in range(100):
            rows = [{"name": f"zk{number}", "id": number} for number in range(500)]
            sorted(json.loads(json.dumps(rows)), key=lambda row: row["name"])
        times.append(time.process_time() - began)
    return statistics.median(times)
