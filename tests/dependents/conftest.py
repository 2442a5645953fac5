"""Real systems that depend on the same real ensembles as the tests of the main path."""

from __future__ import annotations

import itertools
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.dependents.system import System
from tests.real.conftest import lab_home, make_lab, nothing_is_left, software
from tests.support.debian import Missing
from tests.support.pace import paced
from zkprov.lab import ports
from zkprov.lab.lab import Lab

__all__ = ["lab_home", "make_lab", "nothing_is_left", "software"]

TICK_MS = 500
LONGEST_SESSION = 20
"""In ticks: ZooKeeper's default."""


@pytest.fixture
def lab(make_lab) -> Lab:
    return make_lab(3, tick_ms=round(paced(TICK_MS)))


@pytest.fixture
def make_system(tmp_path: Path) -> Iterator[Callable[..., System]]:
    """`make_system(kind)`: a system whose members are not started yet. Skips the test if its software cannot be had.

    `session_s=`: its session timeout; by default the longest that `lab` grants
    """

    def make(kind: type[System], session_s: int | None = None) -> System:
        # not below `tmp_path`, which PostgreSQL's user may not enter
        folder = Path(ending.enter_context(tempfile.TemporaryDirectory(prefix=f"zkprov-{kind.preset}-")))
        folder.chmod(0o755)
        session_s = session_s or round(paced(TICK_MS) * LONGEST_SESSION / 1000)
        try:
            system = kind(folder, itertools.count(ports.claim(folder)), session_s)
        except Missing as problem:
            pytest.skip(str(problem))
        ending.callback(_keep_logs, system, tmp_path)
        ending.callback(system.kill)
        return system

    with ExitStack() as ending:
        yield make


def _keep_logs(system: System, folder: Path) -> None:
    for member in system.processes:
        shutil.copy(system.log(member), folder / f"{system.preset}{member}.log")
