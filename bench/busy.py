"""Compares `zkprov add-node` and `zkprov restart` with bare scripts on a busy ensemble of three servers.

zkprov's time is that of the whole command, without `--settle` and without the repeated healthy checks. The limits: the time
of `add-node`, no election while it runs, no false stop, no lost write, and the memory of zkprov's own process.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

from bench import _scripts
from bench._busy import REST_S, lab_for, parser_of, pauses_since
from bench._clients import epoch_of
from bench._command import change, command_for
from bench._figures import in_turn, over, spread
from tests.real.busy import leader_among, members_of, wipe_removed
from zkprov.lab import traffic
from zkprov.lab.busy.record import SHORTEST_PAUSE_S
from zkprov.lab.lab import Lab

ADD_RATIO_AT_100_000 = 2.8
ADD_RATIO_AT_1_000_000 = 1.4
ADD_RATIOS = {100_000: ADD_RATIO_AT_100_000, 1_000_000: ADD_RATIO_AT_1_000_000}
"""Znodes → how many times as long as the script `add-node` may take. Other sizes have no limit."""
MEMORY_MB = 100
RESTART_ROUNDS = 1
"""The restart has no limit that needs a median."""


class Figures(NamedTuple):
    """One change. `took`, `left_out` and `pause` are in seconds. `stopped`: zkprov did not end with 0."""

    took: float
    left_out: float = 0.0
    memory_mb: float = 0.0
    stopped: bool = False
    pause: float = 0.0
    epochs: int = 0


def zkprov(lab: Lab, *arguments: str) -> Figures:
    done = change(lab, *arguments)
    return Figures(done.command, done.repeated_checks, done.memory_mb, done.has_stopped)


def measure(lab: Lab, way: Callable[[], Figures]) -> Figures:
    time.sleep(REST_S)
    epoch = epoch_of(leader_among(lab.founders).client_port)
    began = time.time()
    figures = way()
    pause = max(pauses_since(lab, began), default=SHORTEST_PAUSE_S)
    return figures._replace(pause=pause, epochs=epoch_of(leader_among(lab.founders).client_port) - epoch)


def added(lab: Lab, rounds: int) -> dict[str, list[Figures]]:
    """Each way adds zk4. It is removed again without being measured."""
    ways = {"script": lambda: Figures(_scripts.add(lab)), "zkprov": lambda: zkprov(lab, "add-node", "zk4")}
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            found[name].append(measure(lab, ways[name]))
            if lab.host(4) in members_of(lab):
                remove_joiner(lab)
    return found


def remove_joiner(lab: Lab) -> None:
    if zkprov(lab, "remove-node", "zk4", "--no-backup", "--drain", "0", "--samples", "1").stopped:
        raise SystemExit("the benchmark cannot continue with four members")
    attest = command_for(lab, *wipe_removed(lab.host(4)))
    subprocess.run(attest, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)


def restarted(lab: Lab, rounds: int) -> dict[str, list[Figures]]:
    ways = {"script": lambda: Figures(_scripts.restart(lab)), "zkprov": lambda: zkprov(lab, "restart")}
    found: dict[str, list[Figures]] = {name: [] for name in ways}
    for number in range(rounds):
        for name in in_turn(ways, number):
            found[name].append(measure(lab, ways[name]))
    return found


def compare(title: str, found: dict[str, list[Figures]], time_limit: float | None, most_epochs: int | None) -> bool:
    """Prints least / median / greatest of each figure. Returns whether one is beyond its limit."""
    script = found["script"]
    ours = found["zkprov"]

    def print_line(label: str, text: str, limit: float | None = None) -> None:
        print(f"    {label:23} {text}" + ("" if limit is None else f"   (limit {limit})"), flush=True)

    def print_ratio(label: str, field: str, limit: float | None) -> float:
        bare, own = ([getattr(figures, field) for figures in rows] for rows in (script, ours))
        ratio = over(own, bare)
        print_line(label, f"script {spread(bare)}; zkprov {spread(own)}; ratio {ratio:.2f}", limit)
        return ratio

    stops = sum(figures.stopped for figures in ours)
    epochs = max(figures.epochs for figures in ours)
    memory_mb = max(figures.memory_mb for figures in ours)
    print(f"  {title}")
    print_line("false stops", f"{stops} of {len(ours)}", 0)
    time_ratio = print_ratio("time, s", "took", time_limit)
    print_line("repeated checks, s", f"zkprov {spread([figures.left_out for figures in ours])}, not counted")
    print_ratio("longest write pause, s", "pause", None)
    print_line("new epochs", f"zkprov {epochs} at most", most_epochs)
    print_line("peak memory, MB", f"zkprov's own process {memory_mb:.0f}", MEMORY_MB)

    is_too_slow = time_limit is not None and time_ratio > time_limit
    has_elected = most_epochs is not None and epochs > most_epochs
    return stops > 0 or memory_mb > MEMORY_MB or is_too_slow or has_elected


def main() -> int:
    parser = parser_of("busy", __doc__, tuple(ADD_RATIOS))
    parser.add_argument("--restart-rounds", type=int, default=RESTART_ROUNDS, metavar="ROUNDS")
    parser.add_argument("--only", choices=("add-node", "restart"))
    options = parser.parse_args()
    missed = False
    for znodes in options.znodes:
        with lab_for(options, znodes, spares=1) as lab:
            if options.only != "restart":
                # this fills the inventory's cache
                subprocess.run(command_for(lab, "status"), stdout=subprocess.DEVNULL, check=True)
                missed |= compare("add-node", added(lab, options.rounds), ADD_RATIOS.get(znodes), most_epochs=0)
            if options.only != "add-node":
                missed |= compare("restart", restarted(lab, options.restart_rounds), None, most_epochs=None)
            report = traffic.stop_load(lab)
        print(f"  lost writes: {report.lost_writes} of {report.load.acknowledged_writes:,}   (limit 0)", flush=True)
        missed |= report.lost_writes > 0 or bool(report.unreachable)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
