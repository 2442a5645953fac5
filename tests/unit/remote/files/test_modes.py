"""What zkprov creates on a host and for a lab has the same mode with any umask."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.umask import UMASKS, modes_below, umask
from zkprov.lab import home
from zkprov.remote.process.fence import fence


@pytest.fixture(autouse=True, params=UMASKS, ids=oct)
def each_umask(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[None]:
    with umask(request.param):
        yield


def test_the_control_folder_and_its_parents(tmp_path: Path) -> None:
    fence(str(tmp_path / "zkprov" / "zk1"), "a-run", 1)
    assert modes_below(tmp_path / "zkprov") == {".": 0o755, "zk1": 0o700, "zk1/.lock": 0o600, "zk1/run": 0o600}


def test_the_cache_of_labs_is_private(tmp_path: Path) -> None:
    with home.locked(tmp_path / "cache" / "zkprov" / "releases"):
        modes = modes_below(tmp_path / "cache")
    assert (modes["."], modes["zkprov"]) == (0o755, 0o700)
