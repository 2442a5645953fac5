"""Runs pytest: once to list the tests, and then once for each job."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from tests.suites.catalog import Job, file_of
from tests.suites.leftovers import MARK, end_leftovers
from tests.suites.tally import Tally, read_tally

GRACE_S = 20.0
"""How long the fixtures of an interrupted pytest may clean up."""


class Settings(NamedTuple):
    """`root`: the checkout. `base`: a temporary folder. `hang_s`: a job hangs if no test begins or ends for this long."""

    root: Path
    base: Path
    seed: int
    whole: bool
    hang_s: float
    part: str | None = None


class Outcome(NamedTuple):
    """`problems`: why pytest did not end regularly. `leftovers`: processes that outlived it. `output`: of pytest."""

    tally: Tally
    problems: list[str]
    leftovers: list[str]
    output: str
    seconds: float


class PytestRun:
    """A pytest that has started. `name` must be unique within `settings.base`, and short, because sockets live below it."""

    def __init__(self, settings: Settings, name: str, arguments: Iterable[str]) -> None:
        self._folder = settings.base / name
        self._folder.mkdir()
        self._tally = self._folder / "tally"
        self._tally.touch()
        self._hang_s = settings.hang_s
        self._began = time.monotonic()

        command = [sys.executable, "-m", "pytest", "-q", "--color=no", "-p", "no:cacheprovider", *arguments]
        command += [f"--basetemp={self._folder / 'tmp'}", f"--tally={self._tally}", f"--seed={settings.seed}"]
        if settings.whole:
            command.append("--whole")
        if settings.part:
            command.append(f"--part={settings.part}")
        environment = {**os.environ, MARK: f"{self._folder}/"}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)  # each job and each command would compile its modules again
        with (self._folder / "output").open("wb") as output:
            self._process = subprocess.Popen(
                command,
                cwd=settings.root,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )

    @property
    def has_ended(self) -> bool:
        return self._process.poll() is not None

    @property
    def hangs(self) -> bool:
        return time.time() - self._tally.stat().st_mtime > self._hang_s

    def finish(self, stop_reason: str = "") -> Outcome:
        """Ends pytest if it still runs, and all that it has started."""
        self._stop()
        tally = read_tally(self._tally)
        code = self._process.returncode
        problems = []
        if stop_reason:
            problems.append(f"stopped, {stop_reason}; running then: {', '.join(tally.running) or 'no test'}")
        elif tally.running or (code and not tally.failed and not tally.skipped):
            problems.append(f"pytest ended with exit code {code}")
        leftovers = end_leftovers(self._folder)
        output = (self._folder / "output").read_text(errors="replace")
        shutil.rmtree(self._folder, ignore_errors=True)
        return Outcome(tally, problems, leftovers, output, time.monotonic() - self._began)

    def _stop(self) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.send_signal(signal.SIGINT)
            self._process.wait(GRACE_S)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()


def collect(settings: Settings, suites: Iterable[str]) -> Outcome:
    """Lists the tests of these suites, or their sample."""
    run = PytestRun(settings, "collect", ["--collect-only", "-qq", *(f"tests/{suite}" for suite in suites)])
    try:
        while not run.has_ended and not run.hangs:
            time.sleep(0.1)
    finally:
        outcome = run.finish()
    return outcome


def start_job(settings: Settings, job: Job, number: int) -> PytestRun:
    listed = settings.base / f"{number}.tests"
    listed.write_text("\n".join(job.tests))
    files = dict.fromkeys(map(file_of, job.tests))
    return PytestRun(settings, str(number), [*files, f"--only={listed}"])
