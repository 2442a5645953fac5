"""Compares `zkprov sync` on an ensemble that is in sync with `zkprov check`.

`python -m bench.sync [PAIRS]`: both commands run in turn, in a lab of three servers.
"""

from __future__ import annotations

import statistics
import subprocess
import sys
import time
from pathlib import Path

from zkprov.lab.lab import Lab

LIMIT = 1.5
"""How many times as long as `check` a sync without differences may take."""


def seconds_of(command: str, inventory: Path) -> float:
    began = time.monotonic()
    subprocess.run([sys.executable, "-m", "zkprov", "-i", str(inventory), command], check=True, capture_output=True)
    return time.monotonic() - began


def main() -> int:
    pairs = int(sys.argv[1]) if len(sys.argv) > 1 else 15
    lab = Lab.create("bench_sync", 3, spares=0)
    try:
        lab.up()
        seconds_of("check", lab.inventory_path)  # fills the inventory's cache
        times = [
            (seconds_of("sync", lab.inventory_path), seconds_of("check", lab.inventory_path)) for _ in range(pairs)
        ]
    finally:
        lab.down()

    ratio = statistics.median(sync_s / check_s for sync_s, check_s in times)
    check_s = statistics.median(check_s for _, check_s in times)
    print(f"sync takes {ratio:.2f} times as long as check ({check_s:.2f} s); median of {pairs} pairs, limit {LIMIT}")
    return int(ratio > LIMIT)


if __name__ == "__main__":
    sys.exit(main())
