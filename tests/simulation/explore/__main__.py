"""Explores failures of changes, and prints a scenario for each broken promise. Exit code 1 if there is one.

Without an option, it plays every scenario of `every_point.py` and of `short_scenarios.py`.
"""

from __future__ import annotations

import argparse
import operator
import os
import signal
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from multiprocessing import Pool
from random import Random

from tests.simulation.explore.branches import batches_of, play_together
from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.every_point import Scenario, scenarios_of
from tests.simulation.explore.findings import Findings
from tests.simulation.explore.rules import REPLACEMENTS
from tests.simulation.explore.sequences import play_sequences
from tests.simulation.explore.short_scenarios import counterexample, short_scenarios
from tests.simulation.explore.syncs import play_pairs

SHORT = "short"
KINDS = (*(change.name for change in CHANGES), SHORT)
BATCH = 50
REPORT_EVERY_S = 60.0

Job = Callable[[], Findings]


def main() -> int:
    asked = _arguments()
    if asked.without_rule:
        found = counterexample(asked.without_rule)
        print(found or f"no short scenario does harm without {asked.without_rule}")
        return 0 if found else 1

    if asked.sequences:
        random = Random(asked.seed)
        counts = (min(BATCH, asked.sequences - done) for done in range(0, asked.sequences, BATCH))
        jobs = [partial(play_sequences, count, random.getrandbits(32), shrink=not asked.no_shrink) for count in counts]
    elif asked.pairs:
        seeds = Random(asked.seed).sample(range(1 << 32), asked.pairs)
        jobs = [partial(play_pairs, [seed], asked.kills) for seed in seeds]
    else:
        scenarios = _scenarios(asked.kinds or KINDS)
        print(f"there are {len(scenarios):,} scenarios", file=sys.stderr)
        Random(asked.seed).shuffle(scenarios)
        jobs = [partial(play_together, batch) for batch in batches_of(scenarios[: asked.scenarios])]
        # an exploration that ends early has still seen many kinds
        Random(asked.seed).shuffle(jobs)
    findings = _do(jobs, asked.jobs)
    print(*filter(None, (findings.as_scenarios(), findings.as_endings())), findings, sep="\n\n")
    return 1 if findings.counts else 0


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.explore", description=__doc__)
    parser.add_argument("kinds", nargs="*", metavar="KIND", help=f"of {', '.join(KINDS)}; by default all")
    parser.add_argument("--scenarios", type=int, metavar="N", help="play only so many, drawn at random")
    parser.add_argument("--sequences", type=int, metavar="N", help="play so many random sequences instead")
    parser.add_argument("--pairs", type=int, metavar="N", help="sync so many random pairs of inventories instead")
    parser.add_argument(
        "--kills", type=int, default=4, metavar="N", help="kill the sync of each pair at so many points"
    )
    parser.add_argument("--no-shrink", action="store_true", help="print a sequence as it was found")
    parser.add_argument("--without-rule", choices=REPLACEMENTS, help="print the shortest counterexample instead")
    parser.add_argument("--seed", type=int, default=1, help="draws scenarios, sequences and pairs")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many processes play them")
    asked = parser.parse_args()
    if unknown := set(asked.kinds) - set(KINDS):
        parser.error(f"there is no kind {', '.join(sorted(unknown))}; there are {', '.join(KINDS)}")
    return asked


def _scenarios(kinds: Iterable[str]) -> list[Scenario]:
    changes = {change.name: change for change in CHANGES}
    return [s for kind in kinds for s in (short_scenarios() if kind == SHORT else scenarios_of(changes[kind]))]


def _do(jobs: Iterable[Job], processes: int) -> Findings:
    """Reports each finding at once. Ctrl-C ends it early, with what was found so far."""
    findings = Findings()
    reported_at = time.monotonic()
    with (
        Pool(processes, initializer=signal.signal, initargs=(signal.SIGINT, signal.SIG_IGN)) as pool,
        suppress(KeyboardInterrupt),
    ):
        for part in pool.imap_unordered(operator.call, jobs):
            for kind, scenario in part.broken:
                print(f"{kind}\n    {'|'.join(scenario)}", file=sys.stderr)
            findings.add(part)
            if time.monotonic() - reported_at > REPORT_EVERY_S:
                reported_at = time.monotonic()
                print(findings, file=sys.stderr)
    return findings


if __name__ == "__main__":
    sys.exit(main())
