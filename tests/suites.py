"""Runs the test suites one after the other and sums them up: `.ci/test [--whole] [--seed N] [SUITE…]`."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from tests.drawing import SEED
from tests.pace import set_pace

ROOT = Path(__file__).resolve().parent.parent
CI = bool(os.environ.get("CI"))
LIMIT_MINUTES = 80.0
"""For all suites together. CI gives a run 90 minutes; set-up and lint come before them."""
HANG_MINUTES = 32.0
"""A suite hangs when no test has begun or ended for so long. Each test has a limit of its own below that; see `tests/conftest.py`."""
GRACE_S = 20.0
NO_TESTS_COLLECTED = 5
"""An exit code of pytest."""
MARK = "ZKPROV_TEST_RUN"
"""In the environment of everything that a suite starts, so that leftover processes are found whatever they are called."""


class Suite(NamedTuple):
    """`minutes` and `whole_minutes`: how long it should take on two idle cores. A longer run is reported, and never stopped for it.

    A suite of 0 minutes has no sample: it runs with `--whole` only.
    """

    name: str
    minutes: float
    whole_minutes: float
    workers: int
    dist: tuple[str, ...] = ("load",)


_CORES = os.cpu_count() or 1
# A real test starts three to seven servers of 100 MB, each with its own start-up load: no more of them at once than cores.
# Tests of one file share servers, so a file stays on one worker (xdist 3.8 does not see its own groups with pytest 9.2).
_BY_FILE = ("loadscope", "--no-loadscope-reorder")
SUITES = (
    Suite("unit", 6.5, 20, min(_CORES, 4)),
    Suite("cases", 0.25, 10, min(_CORES, 4)),
    Suite("simulation", 3, 30, min(_CORES, 4)),
    Suite("real", 10.5, 120, min(_CORES, 4), _BY_FILE),
    Suite("faults", 0.75, 90, min(_CORES, 4)),
    Suite("hosts", 17, 240, min(_CORES, 4)),
    Suite("incidents", 1.0, 30, min(_CORES, 4)),
    Suite("dependents", 0, 15, 1),
    Suite("containers", 0, 45, 1),
    Suite("kubernetes", 0, 20, 1),
    Suite("soak", 0, 12, 1),
)


class Result(NamedTuple):
    """`failed` names tests, or says what else was wrong; `skipped` is (test, reason)."""

    suite: Suite
    passed: int = 0
    failed: tuple[str, ...] = ()
    skipped: tuple[tuple[str, str], ...] = ()
    seconds: float = 0.0


class Tally(NamedTuple):
    """What pytest has recorded of a suite so far. `running`: tests that have begun and not ended."""

    passed: int
    failed: list[str]
    skipped: list[tuple[str, str]]
    running: list[str]


def run(suite: Suite, base: Path, *, seed: int, whole: bool, hang_s: float, end: float) -> Result:
    """Runs one suite in a pytest of its own. Stops it when it hangs, or at `end` of the monotonic clock; both are failures.

    Processes that it leaves behind are ended, and are a failure too.
    """
    folder = ROOT / "tests" / suite.name
    if not any(folder.rglob("test_*.py")):
        return Result(suite, failed=(f"{folder.name}: there is no test in it",))
    tally = base / f"{suite.name}.tally"
    tally.touch()
    command = _pytest_command(suite, base, tally, seed=seed, whole=whole)
    began = time.monotonic()
    environment = {**os.environ, MARK: str(base)}
    with subprocess.Popen(
        command, cwd=ROOT, start_new_session=True, stdin=subprocess.DEVNULL, env=environment
    ) as pytest:
        try:
            stopped = wait(pytest, tally, hang_s, end)
        finally:
            _end(pytest)
    seconds = time.monotonic() - began
    passed, failed, skipped, running = read_tally(tally)
    if stopped:
        failed.append(f"{suite.name}: {stopped}; running then: {', '.join(running) or 'no test'}")
    elif pytest.returncode == NO_TESTS_COLLECTED:
        failed.append(f"{suite.name}: no test ran")
    elif pytest.returncode and not failed and not (CI and skipped):
        failed.append(f"{suite.name}: pytest ended with exit code {pytest.returncode}")
    failed += [f"{suite.name}: left running: {what}" for what in _end_leftovers(base)]
    if CI:
        failed += [f"{test} (skipped: {why})" for test, why in skipped]
    return Result(suite, passed=passed, failed=tuple(failed), skipped=tuple(skipped), seconds=seconds)


def _pytest_command(suite: Suite, base: Path, tally: Path, *, seed: int, whole: bool) -> list[str]:
    command = [sys.executable, "-m", "pytest", f"tests/{suite.name}", "-q", "--color=no", "--durations=5"]
    command += [f"--basetemp={base / suite.name}", f"--tally={tally}", f"--seed={seed}"]
    if whole:
        command.append("--whole")
    if suite.workers > 1:
        command += ["-n", str(suite.workers), "--dist", *suite.dist]
    return command


def wait(pytest: subprocess.Popen[bytes], tally: Path, hang_s: float, end: float) -> str:
    """Waits for the end of a suite. Returns why it must be stopped instead, or nothing."""
    size = 0
    changed = time.monotonic()
    while True:
        with contextlib.suppress(subprocess.TimeoutExpired):
            pytest.wait(min(1.0, hang_s / 10))
            return ""
        now = time.monotonic()
        written = tally.stat().st_size
        if written != size:
            size = written
            changed = now
        if now - changed > hang_s:
            return f"stopped, no test has begun or ended for {hang_s / 60:.3g} minutes"
        if now > end:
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


def read_tally(path: Path) -> Tally:
    """A test has failed when any part of it has, set-up and clean-up included."""
    worst: dict[str, str] = {}
    why: dict[str, str] = {}
    running: dict[str, None] = {}
    rank = ("passed", "skipped", "failed")
    for line in path.read_text().splitlines():
        record = json.loads(line)
        test = record["test"]
        outcome = record["outcome"]
        if outcome == "started":
            running[test] = None
        elif outcome == "ended":
            running.pop(test, None)
        else:
            worst[test] = max(worst.get(test, "passed"), outcome, key=rank.index)
            why[test] = record["why"] or why.get(test, "")
    failed = [test for test, outcome in worst.items() if outcome == "failed"]
    skipped = [(test, why[test]) for test, outcome in worst.items() if outcome == "skipped"]
    passed = sum(outcome == "passed" for outcome in worst.values())
    return Tally(passed=passed, failed=failed, skipped=skipped, running=list(running))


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


def print_table(results: list[Result], slowness: float, *, whole: bool) -> None:
    print(f"\n{'suite':10} {'passed':>7} {'failed':>7} {'skipped':>8} {'time':>9}")
    for result in results:
        usual = result.suite.whole_minutes if whole else result.suite.minutes
        note = f"  longer than usual ({usual:g} min)" if result.seconds > 60 * usual else ""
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
    names = [suite.name for suite in SUITES]
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"of {', '.join(names)}; by default all")
    parser.add_argument("--whole", action="store_true", help="whole matrices and many examples, without a time limit")
    parser.add_argument(
        "--seed", type=int, help=f"draws the sample (default: $ZKPROV_SEED, else {SEED}; with --whole a random one)"
    )
    arguments = parser.parse_args()
    if unknown := set(arguments.suites) - set(names):
        parser.error(f"there is no suite {', '.join(sorted(unknown))}; there are {', '.join(names)}")
    return arguments


def _default_seed(*, whole: bool) -> int:
    if from_environment := os.environ.get("ZKPROV_SEED"):
        return int(from_environment)
    return random.SystemRandom().randrange(1_000_000) if whole else SEED


def _select_suites(names: list[str], *, whole: bool) -> list[Suite]:
    if names:
        return [suite for suite in SUITES if suite.name in names]
    return [suite for suite in SUITES if suite.minutes or whole]


def _print_totals(results: list[Result], *, seed: int, whole: bool) -> int:
    """Prints the last line, which `.ci/run` reads. Returns the exit code."""
    passed = sum(result.passed for result in results)
    failed = sum(len(result.failed) for result in results)
    skipped = sum(len(result.skipped) for result in results)
    if not passed and not failed:
        failed += 1
        print("FAILED no test ran")
    if failed:
        target = "test-all" if whole else "test"
        print(f"ZKPROV_SEED={seed} make {target} repeats this run")

    totals = f"{passed} passed, {failed} failed"
    if skipped and not CI:
        totals += f", {skipped} skipped"
    print(totals, flush=True)
    return 1 if failed else 0


def main() -> int:
    arguments = _parse_arguments()
    whole = arguments.whole
    seed = _default_seed(whole=whole) if arguments.seed is None else arguments.seed
    extent = "whole matrices" if whole else "a sample of each matrix"
    print(f"{extent}, seed {seed}", flush=True)

    slowness = set_pace()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    base = Path(tempfile.mkdtemp(prefix="zkprov-tests-"))
    end = float("inf") if whole else time.monotonic() + 60 * LIMIT_MINUTES
    hang_s = 60 * HANG_MINUTES * slowness * (3 if whole else 1)

    results = []
    try:
        for suite in _select_suites(arguments.suites, whole=whole):
            print(f"\n{suite.name}", flush=True)
            results.append(run(suite, base, seed=seed, whole=whole, hang_s=hang_s, end=end))
            if time.monotonic() > end:
                break
    except KeyboardInterrupt:
        _end_leftovers(base)
        print("stopped", file=sys.stderr)
        return 130
    finally:
        shutil.rmtree(base, ignore_errors=True)

    print_table(results, slowness, whole=whole)
    return _print_totals(results, seed=seed, whole=whole)


if __name__ == "__main__":
    sys.exit(main())
