"""Compares `zkprov restart` with a script that restarts three servers, the leader last,
and checks them only by `srvr`.

`python -m bench.restart [ROUNDS] [RELEASE]`: each round makes a lab for each way, restarts all
servers, then the leader alone.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path

from bench.add_node import INTERVAL_S, SAMPLES, SAMPLING_S, Load, epoch, spread, word
from bench.leaving import AT_ONCE

ANY = 0.5
FOLLOWERS = 0.35
TIME = 1.3


@contextmanager
def lab(name: str, release: str, also: Sequence[str] = ()) -> Iterator[object]:
    from zkprov.lab.lab import Lab

    made = Lab.create(name, 3, release, also=also)
    try:
        made.up()
        yield made
    finally:
        made.down()


def leader_of(made):
    return next(h for h in made.founders if b"Mode: leader" in word(h.client_port, b"srvr"))


def script(made, only=None) -> tuple[float, float]:
    """Stop each server, start it, and wait until `srvr` reports a mode. The server that leads at
    the start is last. Returns seconds.
    """
    from zkprov.hosts.local.host import LocalHost

    began = time.monotonic()
    leader = leader_of(made)
    for host in [only] if only else [*(h for h in made.founders if h != leader), leader]:
        local = LocalHost(host)
        local.service.stop(10)
        local.service.start()
        while b"Mode: " not in word(host.client_port, b"srvr"):
            time.sleep(0.01)
    took = time.monotonic() - began
    return took, took


def zkprov(made, only=None) -> tuple[float, float]:
    """The run beyond its sampling, and the whole command, in seconds.

    Samples are taken before the first server, and after each one.
    """
    more = ["--only", only.name] if only else []
    return carried_out(made, ["restart", *more, "--samples", str(SAMPLES), "--sample-interval", str(INTERVAL_S)])


def carried_out(made, arguments: list[str]) -> tuple[float, float]:
    """Run a command that plans and applies a change. Returns the same figures as `zkprov`."""
    with tempfile.NamedTemporaryFile() as events:
        command = [sys.executable, "-m", "zkprov", "-i", str(made.inventory_path), *arguments, "--yes"]
        began = time.monotonic()
        subprocess.run([*command, "--events", events.name], check=True, capture_output=True)
        whole = time.monotonic() - began
        told = [json.loads(line)["time"] for line in Path(events.name).read_text().splitlines()]
    times = [datetime.fromisoformat(at) for at in told]
    return (times[-1] - times[0]).total_seconds() - 4 * SAMPLING_S, whole


def main() -> int:
    """Print the longest write gaps, the seconds beyond the configured sampling,
    and the additional epochs.

    Clients write 100 times a second and reconnect at once. During the restart of all servers, one
    of them may be connected to any server, and one only to servers that follow at the start. During
    the restart of the leader alone, a client uses the other servers.

    The limits are ratios to the script: 0.5 for the gap on any server, 0.35 for the gap when only
    the leader is restarted, and 1.3 for the time. There are two more epochs in each round, because
    zkprov hands over leadership twice, without an election.
    """
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    from zkprov.lab.provision import DEFAULT_RELEASE

    release = sys.argv[2] if len(sys.argv) > 2 else DEFAULT_RELEASE
    found: dict[str, list[tuple[float, float, float, float, float, int]]] = {"script": [], "zkprov": []}
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        for number in range(rounds):
            ways = [("script", script), ("zkprov", zkprov)]
            for name, way in ways if number % 2 == 0 else reversed(ways):
                with lab(f"restart{number}{name}", release) as made:
                    leader = leader_of(made)
                    before = epoch(made)
                    rest = ",".join(str(h.client) for h in made.founders if h != leader)
                    with Load(made.connect, AT_ONCE) as anywhere, Load(rest, AT_ONCE) as following:
                        took, whole = way(made)
                    leader = leader_of(made)
                    rest = ",".join(str(h.client) for h in made.founders if h != leader)
                    with Load(rest, AT_ONCE) as others:
                        way(made, leader)
                    figures = (anywhere.longest, others.longest, took, following.longest, whole, epoch(made) - before)
                    found[name].append(figures)
    bare = {name: [statistics.median(f[n] for f in rows) for n in range(5)] for name, rows in found.items()}
    missed = False
    for n, what, goal in (
        (0, "gap, any server", ANY),
        (1, "gap, leader, others'", FOLLOWERS),
        (2, "time beyond sampling", TIME),
        (3, "gap, followers", None),
    ):
        ratio = bare["zkprov"][n] / bare["script"][n]
        missed |= goal is not None and ratio > goal
        each = "; ".join(f"{name} {spread([f[n] for f in rows])}" for name, rows in found.items())
        print(f"{what + ', s:':<26} {each}; ratio {ratio:.2f}" + (f"   (goal {goal:g})" if goal else ""))
    print(f"{'the whole command, s:':<26} zkprov {spread([f[4] for f in found['zkprov']])}")
    for name, rows in found.items():
        print(f"{name}: epochs more {', '.join(str(f[5]) for f in rows)}")
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
