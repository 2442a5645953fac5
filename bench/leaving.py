"""Measures how long clients cannot write when the leader of four servers is removed, and how
long `ok-to-stop` takes with nine.

`python -m bench.leaving [ROUNDS]`: a removal may cause a write gap of 0.35 s and one more epoch.
`ok-to-stop` may take 0.3 s within one process.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time

from bench.add_node import Load, epoch, spread

GAP_S = 0.35
ASK_S = 0.3
AT_ONCE = {"max_tries": -1, "delay": 0.01, "backoff": 1, "max_jitter": 0}
"""By default, kazoo waits 0.1 s before it tries the next server, then twice as long each time. That
would be most of the write gap, and is not caused by zkprov.
"""


def lab_of(name: str, servers: int):
    from zkprov.lab.lab import Lab

    return Lab.create(name, servers)


def removed(number: int) -> tuple[float, float, int]:
    """The longest write gap and the whole command, in seconds, and the number of additional epochs."""
    from bench.add_node import word

    made = lab_of(f"leave{number}", 4)
    try:
        made.up()
        leader = next(h for h in made.founders if b"Mode: leader" in word(h.client_port, b"srvr"))
        rest = ",".join(str(h.client) for h in made.founders if h != leader)
        before = epoch(made)
        command = [sys.executable, "-m", "zkprov", "-i", str(made.inventory_path), "remove-node", leader.name]
        with Load(rest, AT_ONCE) as load:
            began = time.monotonic()
            subprocess.run([*command, "--yes", "--settle", "0", "--drain", "0"], check=True, capture_output=True)
            took = time.monotonic() - began
        return load.longest, took, epoch(made) - before
    finally:
        made.down()


def asked() -> tuple[list[float], float]:
    """`ok-to-stop` for one of nine servers: surveys with their answers, and the whole command, in seconds."""
    from zkprov.checks.changes.stop_or_remove import ok_to_stop
    from zkprov.checks.health import check_health
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.inventory.read import read_inventory

    made = lab_of("asknine", 9)
    try:
        made.up()
        took = []
        with Ensemble(read_inventory(str(made.inventory_path))) as ensemble:
            for _ in range(11):
                began = time.monotonic()
                assert ok_to_stop(check_health(ensemble.survey(clients=False)), ["zk1"]).ok
                took.append(time.monotonic() - began)
        began = time.monotonic()
        command = [sys.executable, "-m", "zkprov", "-i", str(made.inventory_path), "ok-to-stop", "zk1"]
        subprocess.run(command, check=True, capture_output=True)
        return took, time.monotonic() - began
    finally:
        made.down()


def main() -> int:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        found = [removed(n) for n in range(rounds)]
        looks, whole = asked()
    gap = statistics.median(f[0] for f in found)
    again = statistics.median(looks[1:])
    print(f"leader removed: longest write gap, s:  {spread([f[0] for f in found])}   (goal {GAP_S:g})")
    print(f"leader removed: whole command, s:      {spread([f[1] for f in found])}   (sampling 2 s)")
    print(f"leader removed: epochs more:           {', '.join(str(f[2]) for f in found)}   (one each: a hand-over)")
    print(f"ok-to-stop, nine servers, s:           {looks[0]:.2f} first, {again:.2f} then   (goal {ASK_S:g})")
    print(f"ok-to-stop, the whole command, s:      {whole:.2f}")
    return int(gap > GAP_S or again > ASK_S or any(f[2] != 1 for f in found))


if __name__ == "__main__":
    sys.exit(main())
