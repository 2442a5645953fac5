"""The suites, and how their tests are divided into jobs. Each job is one run of pytest."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple


class Suite(NamedTuple):
    """`name`: its folder below `tests/`.

    `usual_s`: the time of a test that has not run on this machine yet
    `cores`: how many one of its jobs keeps busy, on average
    `depth`: tests whose paths agree in this many parts below `tests/` are one job. Tests of one file may share servers.
    """

    name: str
    usual_s: float
    cores: float
    depth: int = 2


SUITES = (
    Suite("unit", 0.1, 0.7),
    Suite("cases", 0.1, 0.7, depth=1),
    Suite("simulation", 0.3, 0.8),
    Suite("real", 25, 1.0),
    Suite("faults", 50, 1.0),
    Suite("hosts", 100, 1.2),
    Suite("incidents", 50, 1.2),
    Suite("dependents", 120, 1.2),
    Suite("containers", 130, 1.2),
    Suite("kubernetes", 70, 1.2, depth=1),  # all its tests share one cluster
    Suite("soak", 700, 1.2),
)
IN_SAMPLE = ("unit", "cases", "simulation", "real", "hosts")
LONG_IN_SAMPLE_S = {
    "hosts/test_busy.py": 420,
    "real/test_tour.py": 200,
    "unit/project": 250,
    "unit/inventory": 230,
    "unit/ensemble": 230,
    "unit/hosts": 200,
    "hosts/test_tour.py": 150,
    "real/test_add_node.py": 150,
    "unit/operations": 130,
    "real/test_sync.py": 90,
    "real/test_quick_start.py": 90,
    "real/test_secrets.py": 70,
    "real/test_standalone.py": 45,
    "real/test_alert_rules.py": 45,
}
"""Job → about the seconds that a run prints for it. They only order the queue, where the number of tests would mislead."""


class Job(NamedTuple):
    """`name`: the file or folder of its tests, below `tests/`. `seconds`: an estimate."""

    name: str
    suite: Suite
    tests: tuple[str, ...]
    seconds: float


def file_of(test: str) -> str:
    """`test`: a node id of pytest."""
    return test.partition("::")[0]


def suite_of(test: str) -> Suite:
    name = test.split("/")[1]
    return next(suite for suite in SUITES if suite.name == name)


def jobs_for(tests: Iterable[str], measured_s: Mapping[str, float]) -> list[Job]:
    """The longest job comes first, so that no core waits for it at the end."""
    groups: dict[tuple[str, Suite], list[str]] = defaultdict(list)
    for test in tests:
        suite = suite_of(test)
        parts = file_of(test).split("/")[1:]
        groups["/".join(parts[: suite.depth]), suite].append(test)

    jobs = []
    for (name, suite), members in groups.items():
        seconds = sum(measured_s.get(test, suite.usual_s) for test in members)
        jobs.append(Job(name, suite, tuple(members), seconds))
    return sorted(jobs, key=lambda job: job.seconds, reverse=True)


def jobs_for_sample(tests: Iterable[str]) -> list[Job]:
    """Like `jobs_for`. The simulation is two jobs, because each start of pytest takes longer than most of its files."""
    jobs = [job._replace(seconds=LONG_IN_SAMPLE_S.get(job.name, job.seconds)) for job in jobs_for(tests, {})]
    small = [job for job in jobs if job.suite.name == "simulation"][1:]
    if small:
        together = tuple(test for job in small for test in job.tests)
        jobs = [job for job in jobs if job not in small]
        jobs.append(Job("simulation", small[0].suite, together, sum(job.seconds for job in small)))
    return sorted(jobs, key=lambda job: job.seconds, reverse=True)


def fits_beside(job: Job, running: Iterable[Job], cores: float) -> bool:
    """Whether enough cores are free for it. If nothing runs, any job fits."""
    taken = sum(other.suite.cores for other in running)
    return not taken or taken + job.suite.cores <= cores
