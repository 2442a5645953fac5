"""Runs jobs side by side, as many as keep the cores busy."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable

from tests.suites.catalog import Job, fits_beside
from tests.suites.pytest_run import Outcome, PytestRun, Settings, start_job

GLANCE_S = 0.1


def run_jobs(
    jobs: Iterable[Job], settings: Settings, *, cores: float, end: float, report: Callable[[Job, Outcome], None]
) -> None:
    """Starts no job after `end`, a time of the monotonic clock. A job that is stopped or interrupted is reported too."""
    waiting = list(jobs)
    running: dict[Job, PytestRun] = {}
    stop_reason = "the run was interrupted"
    try:
        while (waiting or running) and time.monotonic() < end:
            # no job overtakes another, because small jobs would never leave room for a large one
            while waiting and fits_beside(waiting[0], running, cores):
                job = waiting.pop(0)
                running[job] = start_job(settings, job, len(waiting))
            time.sleep(GLANCE_S)
            for job, run in list(running.items()):
                if run.has_ended:
                    outcome = run.finish()
                elif run.hangs:
                    outcome = run.finish(f"no test has begun or ended for {settings.hang_s / 60:.3g} minutes")
                else:
                    continue
                del running[job]
                report(job, outcome)
        stop_reason = "the time for all suites is over"
    finally:
        for job, run in running.items():
            report(job, run.finish(stop_reason))
