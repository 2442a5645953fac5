"""Runs the tests of some or all suites in one queue, and sums them up.

All suites share one queue, in which the longest file comes first. Each file or folder gets a pytest of its own, and as many run
at once as keep the cores busy. An interrupted run ends its servers and machines.

`make test-all` records each pass in `~/.cache/zkprov-tests/passes.db`, which all checkouts on a machine share. When you
repeat it, it runs only the tests without a valid pass. Its summary counts all tests, and names the commits on which each
suite passed. To begin again, delete that file.

A pass stays valid until the seed, the version of Python, or one of these changes:

- the product: `zkprov/` without its version number, the playbooks, the templates and the dependencies;
- the file of the test, the test modules that it imports, and the data in their folders;
- a page or an example that one of these modules names.

The tests in `tests/unit/project` check the whole checkout, so any change repeats them.

After a small correction of the product, repeat the suites that it can affect, and keep the other passes. The summary counts
the passes that are older than the correction:

    .ci/test --whole real faults       # the suites that the correction can affect
    .ci/test --whole --keep-passes     # only the tests that have no pass at all
"""

from __future__ import annotations

import argparse
import os
import platform
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path

from tests.hosts.place import clear_abandoned
from tests.suites.catalog import IN_SAMPLE, SUITES, Job, file_of, jobs_for, jobs_for_sample
from tests.suites.job_queue import run_jobs
from tests.suites.leftovers import end_leftovers
from tests.suites.passes import Pass, Passes, read_checkout, read_commit
from tests.suites.pytest_run import Outcome, Settings, collect
from tests.suites.results import Results
from tests.support.drawing import SEED
from tests.support.pace import set_pace
from zkprov.system.user_folders import cache_home

LIMIT_MINUTES = 70.0
"""For a sample. CI gives a run 90 minutes, also for set-up, lint and the newest Python."""
HANG_MINUTES = 25.0
"""Each test has a limit of its own below that; see `tests/conftest.py`."""
OVERBOOKING = 1.25
"""Jobs wait for servers in turn, so a core is only busy if it has more than its share."""
MOST_CORES = 8


def _parse_arguments() -> argparse.Namespace:
    names = [suite.name for suite in SUITES]
    seed = int(os.environ.get("ZKPROV_SEED") or SEED)
    parser = argparse.ArgumentParser(
        prog=".ci/test", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"of {', '.join(names)}")
    size = parser.add_mutually_exclusive_group()
    size.add_argument("--part", choices=("quick", "rest"), help="of the sample; `make test` runs the quick part")
    size.add_argument("--whole", action="store_true", help="every test without a valid pass, instead of a sample")
    parser.add_argument("--keep-passes", action="store_true", help="with --whole: count passes on older code too")
    parser.add_argument("--seed", type=int, default=seed, help=f"default: $ZKPROV_SEED, else {SEED}")
    arguments = parser.parse_args()

    known = names if arguments.whole else IN_SAMPLE
    if unknown := set(arguments.suites) - set(known):
        parser.error(f"there is no suite {', '.join(sorted(unknown))}; there are {', '.join(known)}")
    if arguments.keep_passes and not arguments.whole:
        parser.error("--keep-passes needs --whole")
    arguments.suites = arguments.suites or known
    return arguments


def _conditions_of(tests: Sequence[str], settings: Settings) -> dict[str, str]:
    checkout = read_checkout(settings.root)
    digests = {file: checkout.digest_for(file) for file in set(map(file_of, tests))}
    return {test: f"{platform.python_version()} {settings.seed} {digests[file_of(test)]}" for test in tests}


def _print_outcome(job: Job, outcome: Outcome, results: Results) -> None:
    has_failed = outcome.tally.failed or outcome.problems or outcome.leftovers
    if has_failed:
        print(outcome.output)
    verdict = "FAILED" if has_failed else "ok"
    print(f"{verdict:6} {job.name:42} {outcome.seconds:4.0f} s   {results.progress}", flush=True)


def _print_left_out(reasons: Mapping[str, str]) -> None:
    if not reasons:
        return
    print("left out; `make test-rest` runs these, some of them only as root:")
    for why, count in Counter(reasons.values()).most_common():
        print(f"  {count:5,} tests {why}")
    print("`make test-all` also runs the long suites, in some hours")


def _begin_results(conditions: Mapping[str, str], known: Mapping[str, Pass], *, keeps_outdated: bool) -> Results:
    earlier = {test: known[test] for test in conditions if test in known}
    outdated = {test for test, found in earlier.items() if found.conditions != conditions[test]}
    if keeps_outdated:
        return Results(list(conditions), earlier, outdated)
    return Results(list(conditions), {test: found for test, found in earlier.items() if test not in outdated})


def _run(settings: Settings, arguments: argparse.Namespace, passes: Passes) -> int:
    """Returns the exit code."""
    began = time.monotonic()
    listing = collect(settings, arguments.suites)
    if listing.problems or listing.tally.failed:
        print(f"{listing.output}\nFAILED the tests cannot be listed\n0 passed, 1 failed")
        return 1

    commit = read_commit(settings.root)
    conditions = _conditions_of(listing.tally.collected, settings)
    known = passes.read()
    results = _begin_results(conditions, known if settings.whole else {}, keeps_outdated=arguments.keep_passes)
    results.add("the list of tests", listing, {})

    def report(job: Job, outcome: Outcome) -> None:
        passed = {test: Pass(conditions[test], commit, took_s) for test, took_s in outcome.tally.passed.items()}
        # any test of a job that has ended may have left the processes
        is_suspect = outcome.leftovers and not outcome.tally.running
        if settings.whole:
            passes.record({} if is_suspect else passed, outcome.tally.failed)
        results.add(job.name, outcome, passed)
        _print_outcome(job, outcome, results)

    if settings.whole:
        jobs = jobs_for(results.not_run(), {test: found.seconds for test, found in known.items()})
    else:
        jobs = jobs_for_sample(results.not_run())
    cores = min(len(os.sched_getaffinity(0)), MOST_CORES)
    end = float("inf") if settings.whole else began + 60 * LIMIT_MINUTES
    print(f"{commit}: {results.progress}; {len(jobs)} jobs to run", flush=True)
    is_interrupted = False
    try:
        run_jobs(jobs, settings, cores=cores * OVERBOOKING, end=end, report=report)
    except KeyboardInterrupt:
        is_interrupted = True

    allows_skips = not os.environ.get("CI")
    print("", *results.table(), sep="\n")
    _print_left_out(listing.tally.left_out)
    print(f"this run took {(time.monotonic() - began) / 60:.1f} minutes on {cores} cores, with seed {settings.seed}")
    print(*results.closing_lines(allows_skips=allows_skips), sep="\n", flush=True)
    if is_interrupted:
        return 130
    return 1 if results.failures(allows_skips=allows_skips) else 0


def main() -> int:
    arguments = _parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    slowness = set_pace()
    settings = Settings(
        root=Path.cwd(),
        base=Path(tempfile.mkdtemp(prefix="zkprov-tests-")),
        seed=arguments.seed,
        whole=arguments.whole,
        part=arguments.part,
        hang_s=60 * HANG_MINUTES * slowness * (3 if arguments.whole else 1),
    )
    what = "all tests" if arguments.whole else "a sample of the tests"
    print(f"{what}; this machine is {slowness:.1f} times slower than two idle cores", flush=True)
    try:
        with closing(Passes(cache_home().with_name("zkprov-tests") / "passes.db")) as passes:
            return _run(settings, arguments, passes)
    except KeyboardInterrupt:
        return 130
    finally:
        end_leftovers(settings.base)  # after a second interrupt
        clear_abandoned()
        shutil.rmtree(settings.base, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
