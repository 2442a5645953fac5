"""Compares `zkprov upgrade` of three servers with a script that stops, switches and starts
each of them, the leader last.

`python -m bench.upgrade [ROUNDS] [OLD NEW]`: from 3.8.6 to 3.9.5 by default. Each
round makes a lab for each way.
"""

from __future__ import annotations

import os
import statistics
import sys
import tempfile
import time

from bench.add_node import INTERVAL_S, SAMPLES, Load, epoch, spread, word
from bench.leaving import AT_ONCE
from bench.restart import ANY, TIME, carried_out, lab, leader_of
from zkprov.hosts.transport import FenceHolder


def script(made, new: str) -> tuple[float, float]:
    """Stop each server, switch its release, start it, and wait until `srvr` reports a mode. The
    server that leads at the start is last. Returns seconds.
    """
    from zkprov.hosts.local.host import LocalHost

    began = time.monotonic()
    leader = leader_of(made)
    for host in [*(h for h in made.founders if h != leader), leader]:
        local = LocalHost(host)
        local.service.stop(10)
        local.fence.take(FenceHolder("bench"))
        local.releases.switch(new, FenceHolder("bench"))
        local.service.start()
        local.fence.release(FenceHolder("bench"))
        while b"Mode: " not in word(host.client_port, b"srvr"):
            time.sleep(0.01)
    took = time.monotonic() - began
    return took, took


def zkprov(made, new: str) -> tuple[float, float]:
    """The run beyond its sampling, and the whole command, in seconds."""
    more = ["--no-backup", "--soak", "0", "--samples", str(SAMPLES), "--sample-interval", str(INTERVAL_S)]
    return carried_out(made, ["upgrade", "--to", new, *more])


def main() -> int:
    """Print the longest write gaps, the seconds beyond the configured sampling,
    and the additional epochs.

    Two clients write 100 times a second and reconnect at once. One may be connected to any server,
    and one only to servers that follow at the start.

    The limits are ratios to the script: 0.5 for the gap on any server, and 1.3 for the
    time. There is one more epoch in each round: by a handover without an election for
    zkprov, by an election for the script.
    """
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    old, new = sys.argv[2:4] if len(sys.argv) > 3 else ("3.8.6", "3.9.5")
    found: dict[str, list[tuple[float, float, float, float, int]]] = {"script": [], "zkprov": []}
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        for number in range(rounds):
            ways = [("script", script), ("zkprov", zkprov)]
            for name, way in ways if number % 2 == 0 else reversed(ways):
                with lab(f"upgrade{number}{name}", old, also=[new]) as made:
                    leader = leader_of(made)
                    before = epoch(made)
                    rest = ",".join(str(h.client) for h in made.founders if h != leader)
                    with Load(made.connect, AT_ONCE) as anywhere, Load(rest, AT_ONCE) as following:
                        took, whole = way(made, new)
                    figures = (anywhere.longest, following.longest, took, whole, epoch(made) - before)
                    found[name].append(figures)
    bare = {name: [statistics.median(f[n] for f in rows) for n in range(4)] for name, rows in found.items()}
    missed = False
    for n, what, goal in ((0, "gap, any server", ANY), (1, "gap, followers", None), (2, "time beyond sampling", TIME)):
        ratio = bare["zkprov"][n] / bare["script"][n]
        missed |= goal is not None and ratio > goal
        each = "; ".join(f"{name} {spread([f[n] for f in rows])}" for name, rows in found.items())
        print(f"{what + ', s:':<26} {each}; ratio {ratio:.2f}" + (f"   (goal {goal:g})" if goal else ""))
    print(f"{'the whole command, s:':<26} zkprov {spread([f[3] for f in found['zkprov']])}")
    for name, rows in found.items():
        print(f"{name}: epochs more {', '.join(str(f[4]) for f in rows)}")
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
