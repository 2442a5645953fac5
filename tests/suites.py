"""Runs the test suites one after the other and sums them up: `.ci/test [--whole] [--seed N] [SUITE…]`."""

from __future__ import annotations

import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from tests.drawing import SEED
from tests.pace import set_pace
from tests.tally import Code, continue_tally, read_code, read_tally

ROOT = Path(__file__).resolve().parent.parent
CI = bool(os.environ.get("CI"))
LIMIT_MINUTES = 80.0
"""For all suites together. CI gives a run 90 minutes; set-up and lint come before them."""
HANG_MINUTES = 25.0
"""A suite hangs when no test has begun or ended for so long. Each test has a limit of its own below that; see `tests/conftest.py`."""
GRACE_S = 20.0
PROGRESS_S = 60.0
REMEMBERED = ".test-all"
"""The folder with the tallies of `--whole`."""
NO_TESTS_COLLECTED = 5
"""An exit code of pytest."""
MARK = "ZKPROV_TEST_RUN"
"""In the environment of everything that a suite starts, so that leftover processes are found whatever they are called."""


class Suite(NamedTuple):
    """`minutes`: how long it takes on two cores. A longer run is reported, and never stopped for it.

    `folders`: below `tests/`; by default the one of its name
    """

    name: str
    minutes: float
    workers: int
    dist: tuple[str, ...] = ("load",)
    folders: tuple[str, ...] = ()


# A real test starts three to seven servers of 100 MB, each with its own start-up load: no more of them at once than cores.
_WORKERS = min(os.cpu_count() or 1, 4)
# Tests of one file share servers, so a file stays on one worker (xdist 3.8 does not see its own groups with pytest 9.2).
_BY_FILE = ("loadscope", "--no-loadscope-reorder")
SAMPLE = (
    # many unit tests wait for a process or a time limit
    Suite("unit", 4.5, _WORKERS + 1),
    Suite("cases", 0.25, _WORKERS),
    Suite("simulation", 1.5, _WORKERS),
    # together, so that no worker idles beside the one long test on hosts
    Suite("servers", 6, _WORKERS, _BY_FILE, folders=("hosts", "real")),
)
# Most of these times were measured while another suite ran.
WHOLE = (
    Suite("unit", 18, _WORKERS),
    Suite("cases", 1, _WORKERS),
    Suite("simulation", 4, _WORKERS),
    Suite("real", 85, _WORKERS, _BY_FILE),
    Suite("faults", 17, _WORKERS),
    Suite("hosts", 135, _WORKERS),
    Suite("incidents", 15, _WORKERS),
    Suite("dependents", 20, 1),
    Suite("containers", 80, 1),
    Suite("kubernetes", 50, 1),
    Suite("soak", 12, 1),
)


class Run(NamedTuple):
    """What all suites of a run share.

    `base`: a temporary folder
    `code`: the present code if the run is whole; None for a sample
    `end`: on the monotonic clock
    """

    base: Path
    seed: int
    code: Code | None
    hang_s: float
    end: float


class Result(NamedTuple):
    """`failed` names tests, or says what else was wrong; `skipped` is (test, reason).

    `earlier`: how many of the `passed` tests did so in an earlier run
    """

    suite: Suite
    passed: int = 0
    failed: tuple[str, ...] = ()
    skipped: tuple[tuple[str, str], ...] = ()
    seconds: float = 0.0
    earlier: int = 0


def run_suite(suite: Suite, run: Run) -> Result:
    """Runs one suite in a pytest of its own. Stops it when it hangs, or at the end of the run; both are failures.

    Processes that it leaves behind are ended, and are a failure too.
    """
    tally, earlier = _open_tally(suite, run)
    began = time.monotonic()
    command = _pytest_command(suite, run, tally, earlier)
    environment = {**os.environ, MARK: str(run.base)}
    with subprocess.Popen(
        command, cwd=ROOT, start_new_session=True, stdin=subprocess.DEVNULL, env=environment
    ) as pytest:
        try:
            stopped = wait(pytest, tally, run, partial(_print_progress, suite, tally, len(earlier), began))
        finally:
            _end(pytest)
    seconds = time.monotonic() - began

    passed, failed, skipped, running, _ = read_tally(tally)
    if stopped:
        failed.append(f"{suite.name}: {stopped}; running then: {', '.join(running) or 'no test'}")
    elif pytest.returncode == NO_TESTS_COLLECTED:
        if not earlier and not skipped:
            failed.append(f"{suite.name}: no test ran")
    elif pytest.returncode and not failed and not (CI and skipped):
        failed.append(f"{suite.name}: pytest ended with exit code {pytest.returncode}")
    failed += [f"{suite.name}: left running: {what}" for what in _end_leftovers(run.base)]
    if CI:
        failed += [f"{test} (skipped: {why})" for test, why in skipped]
    return Result(suite, len(passed), tuple(failed), tuple(skipped), seconds=seconds, earlier=len(earlier))


def _open_tally(suite: Suite, run: Run) -> tuple[Path, list[str]]:
    """The tally of the suite, and the tests that have passed in an earlier run."""
    folder = run.base if run.code is None else ROOT / REMEMBERED
    folder.mkdir(exist_ok=True)
    tally = folder / f"{suite.name}.tally"
    tally.touch()
    return tally, [] if run.code is None else continue_tally(tally, run.code, run.seed)


def _pytest_command(suite: Suite, run: Run, tally: Path, left_out: list[str]) -> list[str]:
    command = [sys.executable, "-m", "pytest", "-q", "--color=no", "--durations=5"]
    command += [f"tests/{folder}" for folder in suite.folders or (suite.name,)]
    command += [f"--basetemp={run.base / suite.name}", f"--tally={tally}", f"--seed={run.seed}"]
    if run.code is not None:
        command.append("--whole")
    if left_out:
        listed = run.base / f"{suite.name}.passed"
        listed.write_text("\n".join(left_out))
        command.append(f"--leave-out={listed}")
    if suite.workers > 1:
        command += ["-n", str(suite.workers), "--dist", *suite.dist]
    return command


def _print_progress(suite: Suite, tally: Path, earlier: int, began: float) -> None:
    so_far = read_tally(tally)
    if not so_far.to_run:
        return  # pytest still collects
    ended = len(so_far.passed) + len(so_far.failed) + len(so_far.skipped)
    tests = f"{ended:,} of {so_far.to_run + earlier:,} tests, {len(so_far.failed)} failed"
    minutes = (time.monotonic() - began) / 60
    print(f"\n{suite.name}: {tests}, after {minutes:.0f} of about {suite.minutes:g} min", flush=True)


def wait(pytest: subprocess.Popen[bytes], tally: Path, run: Run, print_progress: Callable[[], None]) -> str:
    """Waits for the end of a suite. Returns why it must be stopped instead, or nothing."""
    size = 0
    changed = printed = time.monotonic()
    while True:
        with contextlib.suppress(subprocess.TimeoutExpired):
            pytest.wait(min(1.0, run.hang_s / 10))
            return ""
        now = time.monotonic()
        written = tally.stat().st_size
        if written != size:
            size = written
            changed = now
        if now - printed >= PROGRESS_S:
            printed = now
            print_progress()
        if now - changed > run.hang_s:
            return f"stopped, no test has begun or ended for {run.hang_s / 60:.3g} minutes"
        if now > run.end:
            return "stopped, the time for all suites is over"


def _end(pytest: subprocess.Popen[bytes]) -> None:
    """Interrupts pytest, so that its fixtures can clean up. After `GRACE_S` at most, kills its whole process group."""
    with contextlib.suppress(subprocess.TimeoutExpired, ProcessLookupError):
        if pytest.poll() is None:
            pytest.send_signal(signal.SIGINT)
            pytest.wait(GRACE_S)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(pytest.pid, signal.SIGKILL)
    pytest.wait()


def _end_leftovers(base: Path) -> list[str]:
    """Kills the processes that a suite started and did not end, and names them."""
    # A server takes a moment to end after its last signal: it is no leftover.
    deadline = time.monotonic() + 3
    while (left := _leftovers(base)) and time.monotonic() < deadline:
        time.sleep(0.1)
    for pid in left:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    deadline = time.monotonic() + 3
    while left and _leftovers(base) and time.monotonic() < deadline:
        time.sleep(0.02)
    return [f"{pid} {command[:200]}" for pid, command in left.items()]


def _leftovers(base: Path) -> dict[int, str]:
    """Processes with this run's mark or folder: pid to command line."""
    leftovers = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            command = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
            marked = f"{MARK}={base}".encode() in (process / "environ").read_bytes().split(b"\0")
            # A process that has ended and was not waited for has no command line, and holds nothing.
            if command and (marked or f"{base}/" in command) and int(process.name) != os.getpid():
                leftovers[int(process.name)] = command
    return leftovers


def print_table(results: list[Result], slowness: float) -> None:
    print(f"\n{'suite':10} {'passed':>7} {'failed':>7} {'skipped':>8} {'time':>9}")
    for result in results:
        usual = result.suite.minutes
        note = f"  longer than usual ({usual:g} min)" if result.seconds > 60 * usual else ""
        if result.earlier:
            note += f"  {result.earlier} passed in an earlier run"
        counts = f"{result.passed:>7} {len(result.failed):>7} {len(result.skipped):>8}"
        print(f"{result.suite.name:10} {counts} {result.seconds:>7.0f} s{note}")
    minutes = sum(result.seconds for result in results) / 60
    print(f"{minutes:.1f} minutes; this machine was {slowness:.1f} times slower than two idle cores when they began")

    for result in results:
        for failure in result.failed:
            print(f"FAILED {failure}")
    if CI:
        return  # skips are listed as failures there
    for result in results:
        reasons = Counter(why for _, why in result.skipped)
        for why, count in reasons.items():
            print(f"NOT RUN {result.suite.name}: {count} skipped: {why}")


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=".ci/test", description=__doc__)
    sample = ", ".join(suite.name for suite in SAMPLE)
    whole = ", ".join(suite.name for suite in WHOLE)
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"of {sample}; with --whole of {whole}")
    parser.add_argument(
        "--whole", action="store_true", help=f"every test that has not passed on this code (see {REMEMBERED}/)"
    )
    parser.add_argument(
        "--seed", type=int, help=f"default: $ZKPROV_SEED, else {SEED}; with --whole it follows from the code"
    )
    arguments = parser.parse_args()
    known = WHOLE if arguments.whole else SAMPLE
    if unknown := set(arguments.suites) - {suite.name for suite in known}:
        parser.error(f"there is no suite {', '.join(sorted(unknown))}; there are {sample}, and with --whole {whole}")
    arguments.suites = [suite for suite in known if suite.name in arguments.suites] or known
    return arguments


def _default_seed(code: Code | None) -> int:
    """A whole run has another seed after each change of the code, but keeps it when it continues."""
    if from_environment := os.environ.get("ZKPROV_SEED"):
        return int(from_environment)
    return SEED if code is None else int(code.shared, 16) % 1_000_000


def _print_totals(results: list[Result], *, seed: int, whole: bool) -> int:
    """Prints the last line, which `.ci/run` reads. Returns the exit code."""
    passed = sum(result.passed for result in results)
    failed = sum(len(result.failed) for result in results)
    skipped = sum(len(result.skipped) for result in results)
    if not passed and not failed:
        failed += 1
        print("FAILED no test ran")
    if failed:
        again = "test-all repeats the tests that have not passed" if whole else "test repeats this run"
        print(f"ZKPROV_SEED={seed} make {again}")

    totals = f"{passed} passed, {failed} failed"
    if skipped and not CI:
        totals += f", {skipped} skipped"
    print(totals, flush=True)
    return 1 if failed else 0


def main() -> int:
    arguments = _parse_arguments()
    whole = arguments.whole
    code = read_code(ROOT) if whole else None
    slowness = set_pace()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run = Run(
        base=Path(tempfile.mkdtemp(prefix="zkprov-tests-")),
        seed=_default_seed(code) if arguments.seed is None else arguments.seed,
        code=code,
        hang_s=60 * HANG_MINUTES * slowness * (3 if whole else 1),
        end=float("inf") if whole else time.monotonic() + 60 * LIMIT_MINUTES,
    )
    print(f"{'all tests' if whole else 'a sample of the tests'}, seed {run.seed}", flush=True)

    results = []
    try:
        for number, suite in enumerate(arguments.suites):
            left = sum(later.minutes for later in arguments.suites[number:])
            print(f"\n{suite.name}: about {suite.minutes:g} of the remaining {left:g} min on two cores", flush=True)
            results.append(run_suite(suite, run))
            if time.monotonic() > run.end:
                break
    except KeyboardInterrupt:
        _end_leftovers(run.base)
        print("stopped; the same command continues" if whole else "stopped", file=sys.stderr)
        return 130
    finally:
        shutil.rmtree(run.base, ignore_errors=True)

    print_table(results, slowness)
    return _print_totals(results, seed=run.seed, whole=whole)


if __name__ == "__main__":
    sys.exit(main())
