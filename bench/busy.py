"""Compares `zkprov add-node` and `zkprov restart` with bare scripts on a busy ensemble of three servers.

The goals: no false stop, no lost write, and less than 100 MB of memory. From 1,000,000 znodes on, `add-node` may take 1.1 times as
long as the script. zkprov's time is that of the whole command, without `--settle` and without the repeated healthy checks.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from bench import add_node, restart
from bench._busy import REST_S, lab_for, parser_of, pauses_since
from bench.add_node import over, spread
from bench.role import beyond, in_turn
from tests.real.busy import members_of, wipe_removed
from zkprov.lab import traffic
from zkprov.lab.busy.record import SHORTEST_PAUSE_S
from zkprov.lab.lab import Lab

SIZES = (100_000, 1_000_000)
ADD_RATIO = 1.1
ADD_RATIO_FROM_ZNODES = 1_000_000
MEMORY_MB = 100
_MEASURE = """
import resource, subprocess, sys
code = subprocess.call(sys.argv[2:])
open(sys.argv[1], "w").write(str(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss))
sys.exit(code)
"""
"""A small parent for zkprov, because the peak memory of a process includes that of its parent at the fork."""


class Figures(NamedTuple):
    """One change. `took`, `left_out` and `pause` are in seconds. `stopped`: zkprov did not end with 0."""

    took: float
    left_out: float = 0.0
    memory_mb: float = 0.0
    stopped: bool = False
    pause: float = 0.0


def zkprov(lab: Lab, *arguments: str) -> Figures:
    """Run a change with zkprov's default checks. Its output is printed only if it stops."""
    with tempfile.TemporaryDirectory() as folder:
        events, output, memory = (Path(folder) / name for name in ("events", "output", "memory"))
        command = [sys.executable, "-m", "zkprov", "-i", str(lab.inventory_path), *arguments]
        command += ["--yes", "--settle", "0", "--events", str(events)]
        with output.open("w") as printed:
            began = time.monotonic()
            code = subprocess.run(
                [sys.executable, "-S", "-c", _MEASURE, str(memory), *command],
                stdin=subprocess.DEVNULL,
                stdout=printed,
                stderr=printed,
                check=False,
            ).returncode
            whole = time.monotonic() - began
        if code:
            print(f"FALSE STOP: zkprov {' '.join(arguments)} ended with {code}:\n{output.read_text()}", flush=True)
        lines = events.read_text().splitlines() if events.exists() else []
        left_out = beyond([json.loads(line) for line in lines])
        return Figures(whole - left_out, left_out, int(memory.read_text()) / 1024, code != 0)


def add_by_script(lab: Lab) -> Figures:
    return Figures(add_node.script(lab)[0])


def restart_by_script(lab: Lab) -> Figures:
    return Figures(restart.script(lab)[0])


def measure(lab: Lab, way: Callable[[Lab], Figures]) -> Figures:
    time.sleep(REST_S)
    began = time.time()
    figures = way(lab)
    return figures._replace(pause=max(pauses_since(lab, began), default=SHORTEST_PAUSE_S))


def added(lab: Lab, rounds: int) -> dict[str, list[Figures]]:
    """Each way adds zk4. It is removed again without being measured."""
    ways = {"script": add_by_script, "zkprov": lambda lab: zkprov(lab, "add-node", "zk4")}
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            found[name].append(measure(lab, ways[name]))
            if lab.host(4) in members_of(lab):
                remove_joiner(lab)
    return found


def remove_joiner(lab: Lab) -> None:
    if zkprov(lab, "remove-node", "zk4", "--no-backup").stopped:
        raise SystemExit("the benchmark cannot continue with four members")
    attest = [sys.executable, "-m", "zkprov", "-i", str(lab.inventory_path), *wipe_removed(lab.host(4))]
    subprocess.run(attest, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)


def restarted(lab: Lab, rounds: int) -> dict[str, list[Figures]]:
    ways = {"script": restart_by_script, "zkprov": lambda lab: zkprov(lab, "restart")}
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            found[name].append(measure(lab, ways[name]))
    return found


def compare(change: str, found: dict[str, list[Figures]], time_goal: float | None) -> bool:
    """Print least / median / greatest of each figure. Returns whether a goal is missed."""
    script = found["script"]
    ours = found["zkprov"]

    def print_ratio(label: str, field: str, goal: float | None) -> float:
        bare, own = ([getattr(figures, field) for figures in rows] for rows in (script, ours))
        ratio = over(own, bare)
        wanted = f"   (goal {goal})" if goal else ""
        print(f"    {label:23} script {spread(bare)}; zkprov {spread(own)}; ratio {ratio:.2f}{wanted}")
        return ratio

    stops = sum(figures.stopped for figures in ours)
    memory_mb = max(figures.memory_mb for figures in ours)
    print(f"  {change}")
    print(f"    {'false stops':23} {stops} of {len(ours)}   (goal 0)")
    time_ratio = print_ratio("time, s", "took", time_goal)
    print(f"    {'repeated checks, s':23} zkprov {spread([figures.left_out for figures in ours])}, not counted")
    print_ratio("longest write pause, s", "pause", None)
    print(f"    {'peak memory, MB':23} {memory_mb:.0f}   (goal below {MEMORY_MB})", flush=True)
    too_slow = time_goal is not None and time_ratio > time_goal
    return stops > 0 or memory_mb >= MEMORY_MB or too_slow


def main() -> int:
    parser = parser_of("busy", __doc__, SIZES)
    parser.add_argument("--only", choices=("add-node", "restart"))
    options = parser.parse_args()
    missed = False
    for znodes in options.znodes:
        with lab_for(options, znodes) as lab:
            if options.only != "restart":
                time_goal = ADD_RATIO if znodes >= ADD_RATIO_FROM_ZNODES else None
                missed |= compare("add-node", added(lab, options.rounds), time_goal)
            if options.only != "add-node":
                missed |= compare("restart", restarted(lab, options.rounds), None)
            report = traffic.stop_load(lab)
        print(f"  lost writes: {report.lost_writes} of {report.load.acknowledged_writes:,}   (goal 0)", flush=True)
        missed |= report.lost_writes > 0 or bool(report.unreachable)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
