"""Compares `zkprov sync` on an ensemble that is in sync with `zkprov status`, which only surveys it.

`python -m bench.sync [PAIRS]`: both commands run in turn, in a lab of three servers.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time

from bench._command import command_for
from zkprov.lab.lab import Lab

LIMIT = 1.5
"""How many times as long as `status` a sync without differences may take."""


def seconds_of(lab: Lab, *arguments: str) -> float:
    began = time.monotonic()
    subprocess.run(command_for(lab, *arguments), check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began


def main() -> int:
    pairs = int(sys.argv[1]) if len(sys.argv) > 1 else 7
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        lab = Lab.create("sync", 3, spares=0)
        try:
            lab.up()
            seconds_of(lab, "status")  # fills the inventory's cache
            times = [(seconds_of(lab, "sync", "--detailed-exitcode"), seconds_of(lab, "status")) for _ in range(pairs)]
        finally:
            lab.down()

    ratio = statistics.median(sync_s / status_s for sync_s, status_s in times)
    status_s = statistics.median(status_s for _, status_s in times)
    print(f"sync takes {ratio:.2f} times as long as status ({status_s:.2f} s); median of {pairs} pairs, limit {LIMIT}")
    return int(ratio > LIMIT)


if __name__ == "__main__":
    sys.exit(main())
