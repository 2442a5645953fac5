"""Explores failures of changes, and prints a scenario for each broken promise. Exit code 1 if there is one."""

from __future__ import annotations

import argparse
import os
import sys
import time
from multiprocessing import Pool
from random import Random

from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.every_point import scenarios_of
from tests.simulation.explore.findings import Findings, play_all

BATCH = 50


def main() -> int:
    names = [change.name for change in CHANGES]
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.explore", description=__doc__)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help=f"of {', '.join(names)}; by default all")
    parser.add_argument("--scenarios", type=int, help="play only so many, drawn at random")
    parser.add_argument("--seed", type=int, default=1, help="draws them")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many processes play them")
    asked = parser.parse_args()
    if unknown := set(asked.kinds) - set(names):
        parser.error(f"there is no kind {', '.join(sorted(unknown))}; there are {', '.join(names)}")

    scenarios = [s for change in CHANGES if change.name in (asked.kinds or names) for s in scenarios_of(change)]
    Random(asked.seed).shuffle(scenarios)
    drawn = scenarios[: asked.scenarios]
    findings, began = Findings(), time.monotonic()
    with Pool(asked.jobs) as pool:
        for part in pool.imap_unordered(play_all, (drawn[n : n + BATCH] for n in range(0, len(drawn), BATCH))):
            findings.add(part)
    print(findings.as_scenarios())
    print(
        f"\n{findings.scenarios:,} of {len(scenarios):,} scenarios with {findings.changes:,} changes "
        f"in {time.monotonic() - began:.0f} s; {findings.counts.total():,} broke a promise"
    )
    return 1 if findings.counts else 0


if __name__ == "__main__":
    sys.exit(main())
