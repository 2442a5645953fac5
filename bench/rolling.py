"""Compares `zkprov restart` and `zkprov upgrade` with a bare script, on three servers without data.

`python -m bench.rolling [ROUNDS]`: a client writes 100 times a second, may be connected to any server, and reconnects at once.
zkprov's time is that of its run, without the plan and without the repeated healthy checks.
"""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from bench import _scripts
from bench._clients import AT_ONCE, Load
from bench._command import change
from bench._figures import in_turn, over, spread
from zkprov.lab.lab import Lab

PAUSE_RATIO = 0.5
TIME_RATIO = 2.0
OLD = "3.8.6"
NEW = "3.9.5"


class Figures(NamedTuple):
    """In seconds: the change, and the longest write pause during it."""

    took: float
    pause: float


@contextmanager
def new_lab(**choices: Any) -> Iterator[Lab]:
    lab = Lab.create("rolling", 3, spares=0, **choices)
    try:
        lab.up()
        yield lab
    finally:
        lab.down()


def zkprov(lab: Lab, *arguments: str) -> float:
    done = change(lab, *arguments)
    if done.has_stopped:
        raise SystemExit("the benchmark cannot continue after a stop")
    return done.run


def measure(lab: Lab, way: Callable[[Lab], float]) -> Figures:
    with Load(lab.connect, AT_ONCE) as load:
        took = way(lab)
    return Figures(took, load.longest)


def restarted(rounds: int) -> dict[str, list[Figures]]:
    ways = {"script": _scripts.restart, "zkprov": lambda lab: zkprov(lab, "restart")}
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    with new_lab() as lab:
        for number in range(rounds):
            for name in in_turn(ways, number):
                found[name].append(measure(lab, ways[name]))
    return found


def upgraded(rounds: int) -> dict[str, list[Figures]]:
    ways = {
        "script": lambda lab: _scripts.restart(lab, NEW),
        "zkprov": lambda lab: zkprov(lab, "upgrade", "--to", NEW, "--no-backup", "--soak", "0"),
    }
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            with new_lab(release=OLD, also=[NEW]) as lab:
                found[name].append(measure(lab, ways[name]))
    return found


def compare(title: str, found: dict[str, list[Figures]]) -> bool:
    """Prints least / median / greatest of each figure. Returns whether a ratio is beyond its limit."""
    missed = False
    print(title)
    for label, field, limit in (("longest write pause, s", "pause", PAUSE_RATIO), ("time, s", "took", TIME_RATIO)):
        bare, own = ([getattr(figures, field) for figures in found[name]] for name in ("script", "zkprov"))
        ratio = over(own, bare)
        print(
            f"  {label:23} script {spread(bare)}; zkprov {spread(own)}; ratio {ratio:.2f}   (limit {limit})", flush=True
        )
        missed |= ratio > limit
    return missed


def main() -> int:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        missed = compare("restart", restarted(rounds))
        missed |= compare(f"upgrade from {OLD} to {NEW}", upgraded(rounds))
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
