"""What the sample of `make test` contains, whatever its seed."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.drawing import FILES_DRAWN, SEED, left_out_with_file
from zkprov.operations.registry import HANDLERS

ROOT = Path(__file__).resolve().parents[3]
ONLY_ON_HOSTS = {"revert"}
"""An adoption changes neither unit nor release in a lab, so a lab has nothing to revert."""
LISTS_CHANGES = """
import json, sys, pytest
class Lister:
    def pytest_collection_finish(self, session):
        kept = [item for item in session.items if item.get_closest_marker("always")]
        changes = {item.nodeid: mark.args for item in kept for mark in item.iter_markers("changes")}
        with open(sys.argv[1], "w") as file:
            json.dump(changes, file)
sys.exit(pytest.main(sys.argv[2:], plugins=[Lister()]))
"""
TESTS = [f"tests/real/test_{file}.py::test_{test}" for file in range(20) for test in "ab"]


@pytest.fixture(scope="module")
def changes(tmp_path_factory: pytest.TempPathFactory) -> dict[str, list[str]]:
    """Test → the kinds of plan that it runs, for the tests of the default sample that are marked `always`."""
    listed = tmp_path_factory.mktemp("sample") / "changes.json"
    files = [*ROOT.glob("tests/real/test_*.py"), *ROOT.glob("tests/hosts/test_*.py")]
    options = ["--collect-only", "-q", "-p", "no:cacheprovider", f"--seed={SEED}"]
    marked = [str(file) for file in files if "mark.changes" in file.read_text()]
    assert marked
    command = [sys.executable, "-c", LISTS_CHANGES, str(listed), *options, *marked]
    environment = {**os.environ, "ZKPROV_WHOLE": ""}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(listed.read_text())


@pytest.mark.parametrize(("suite", "without"), [("real", ONLY_ON_HOSTS), ("hosts", set())])
def test_every_kind_of_plan_runs_in_the_sample(changes: dict[str, list[str]], suite: str, without: set[str]) -> None:
    tested = {kind for test, kinds in changes.items() if test.startswith(f"tests/{suite}/") for kind in kinds}
    assert tested == set(HANDLERS) - without, "add the kind to a tour, or mark its test with `always` and `changes`"


def test_whole_files_are_drawn() -> None:
    kept = set(TESTS) - left_out_with_file(TESTS, SEED)
    files = {test.partition("::")[0] for test in kept}
    assert len(files) == FILES_DRAWN["tests/real"]
    assert len(kept) == 2 * len(files)


def test_every_file_is_drawn_by_some_seed() -> None:
    assert not set.intersection(*(left_out_with_file(TESTS, seed) for seed in range(100)))


def test_files_without_servers_are_not_drawn() -> None:
    assert not left_out_with_file([test.replace("real", "unit") for test in TESTS], SEED)
