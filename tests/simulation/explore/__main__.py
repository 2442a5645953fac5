"""Explores failures of changes, and prints a scenario for each broken promise.

Without an option, it plays each kind of change with each kind of fault and each way to continue, at points that the
seed draws, and with each fault of each hook. It also plays a runbook, all short scenarios, all states of
`agreement.py`, all cases of `one_change.py` and of `withheld.py`, and some disasters, pairs and sequences.
The exit code is 1 if a promise is broken, and otherwise 130 after Ctrl-C.

Scenarios begin with one of three layouts: zkprov's own (`healthy`), `adopted`, whose server lines have no client port, and
`static`. Repairs and restarts are played on the first two. Restarts, starts and upgrades are also played on a static ensemble.
"""

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from multiprocessing import get_context

from tests.simulation.explore.findings import Findings
from tests.simulation.explore.progress import Progress
from tests.simulation.explore.rules import REPLACEMENTS
from tests.simulation.explore.selection import EVERY_POINT, KINDS, Job, Selection, jobs_of
from tests.simulation.explore.short_scenarios import counterexample

REPORT_EVERY_S = 30.0
INTERRUPTED = 130


def main(words: Sequence[str] | None = None) -> int:
    asked = _arguments(words)
    if asked.without_rule:
        found = counterexample(asked.without_rule)
        print(found or f"no short scenario does harm without {asked.without_rule}")
        return 0 if found else 1

    began = time.monotonic()
    jobs = jobs_of(Selection(**{name: getattr(asked, name) for name in Selection._fields}))
    progress = Progress(jobs, asked.jobs)
    print(progress.announcement(), file=sys.stderr)
    _play(jobs, asked.jobs, progress)

    findings = progress.findings
    summary = progress.summary(time.monotonic() - began, asked.seed)
    print(*filter(None, (findings.as_endings(), findings.as_scenarios())), summary, sep="\n\n")
    if findings.counts:
        return 1
    return 0 if progress.is_complete else INTERRUPTED


def _arguments(words: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.explore", description=__doc__)
    option = parser.add_argument
    option("kinds", nargs="*", metavar="KIND", help=f"of {', '.join(KINDS)}; by default all")
    size = parser.add_mutually_exclusive_group().add_argument
    size("--points", type=_points, metavar="N", help="scenarios of each combination, or `all` (default: %(default)s)")
    size("--scenarios", type=_count, metavar="N", help="so many of all combinations; the rest shrinks, except pairs")
    option("--pairs", type=_count, metavar="N", help="random pairs of inventories to sync (default: %(default)s)")
    option("--kills", type=_count, metavar="N", help="kills of the sync of each pair (default: %(default)s)")
    option("--sequences", type=_count, metavar="N", help="random sequences to play (default: %(default)s)")
    option("--no-shrink", dest="shrink", action="store_false", help="print a sequence as it was found")
    option("--without-rule", choices=REPLACEMENTS, help="print the shortest counterexample instead")
    option("--seed", type=int, help="draws scenarios, pairs and sequences (default: %(default)s)")
    option("--jobs", type=int, default=os.cpu_count(), help="how many processes play them")
    parser.set_defaults(**Selection()._asdict())
    asked = parser.parse_args(words)
    if unknown := set(asked.kinds) - set(KINDS):
        parser.error(f"there is no kind {', '.join(sorted(unknown))}; there are {', '.join(KINDS)}")
    return asked


def _count(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a count")
    return int(text)


def _points(text: str) -> int:
    return EVERY_POINT if text == "all" else _count(text)


def _play(jobs: Sequence[Job], processes: int, progress: Progress) -> None:
    """Reports each finding at once. Ctrl-C ends it early, with what was found so far."""
    began = reported_at = time.monotonic()
    with (
        get_context("fork").Pool(
            processes, initializer=signal.signal, initargs=(signal.SIGINT, signal.SIG_IGN)
        ) as pool,
        suppress(KeyboardInterrupt),
    ):
        for job, findings, cpu_s in pool.imap_unordered(_play_job, jobs):
            for kind, scenario in findings.broken:
                print(f"{kind}\n    {'|'.join(scenario)}", file=sys.stderr)
            progress.add(job, findings, cpu_s)
            if time.monotonic() - reported_at > REPORT_EVERY_S:
                reported_at = time.monotonic()
                print(progress.line(reported_at - began), file=sys.stderr)


def _play_job(job: Job) -> tuple[Job, Findings, float]:
    """Returns the job, its findings, and the seconds of CPU time that it took."""
    before_s = _cpu_s()
    findings = job.play()
    return job, findings, _cpu_s() - before_s


def _cpu_s() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


if __name__ == "__main__":
    sys.exit(main())
