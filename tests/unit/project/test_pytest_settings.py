"""The settings of pytest draw a repeatable sample, fail a skip in CI, and adapt time limits to the machine."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from tests.support import pace
from tests.support.drawing import Matrix, left_out
from tests.unit.project.repository import run_python

pytestmark = pytest.mark.programs

# Hypothesis takes a second to import, and none of these tests has a property.
PLAIN = ["-p", "no:cacheprovider", "-p", "no:hypothesispytest"]
CASES = """
import pytest
@pytest.mark.matrix(keep=4)
@pytest.mark.parametrize("b", range(5))
@pytest.mark.parametrize("a", range(5))
def test_matrix(a, b): pass
@pytest.mark.parametrize("a", range(3))
def test_all(a): pass
@pytest.mark.matrix(keep=1, of="rare")
def test_one(): pass
@pytest.mark.matrix(keep=1, of="rare")
def test_other(): pass
"""


def run_pytest(
    folder: Path, text: str, *options: str, **environment: str
) -> tuple[subprocess.CompletedProcess[str], set[str]]:
    """Runs one file in a separate pytest with this project's plugin. Returns the process and the tests that passed."""
    (folder / "test_it.py").write_text(text)
    tally = folder / "tally"
    tally.unlink(missing_ok=True)
    plugin = ["-m", "pytest", "-p", "tests.conftest", *PLAIN, "--rootdir", str(folder), "-c", os.devnull]
    done = run_python(*plugin, "--tally", str(tally), *options, str(folder / "test_it.py"), **environment)
    records = map(json.loads, tally.read_text().splitlines())
    return done, {r["test"].partition("::")[2] for r in records if r["outcome"] == "passed"}


def test_the_same_seed_draws_the_same_sample_of_a_matrix(tmp_path: Path) -> None:
    first, kept = run_pytest(tmp_path, CASES, "--seed=7")
    assert first.returncode == 0, first.stdout
    assert sum(test.startswith("test_matrix") for test in kept) == 4
    assert {f"test_all[{a}]" for a in range(3)} <= kept
    assert len(kept & {"test_one", "test_other"}) == 1, "tests may share a matrix"
    assert "--seed 7 repeats" in first.stdout
    assert run_pytest(tmp_path, CASES, "-n2", ZKPROV_SEED="7")[1] == kept, "all workers draw the same"


def test_a_whole_run_has_every_case(tmp_path: Path) -> None:
    assert len(run_pytest(tmp_path, CASES, ZKPROV_WHOLE="1")[1]) == 30


def drawn(cases: dict[str, Matrix], seed: int) -> frozenset[str]:
    return frozenset(cases) - left_out(cases, seed)


def test_another_seed_draws_others() -> None:
    cases = {f"a[{n}]": Matrix("a", 4) for n in range(25)}
    samples = [drawn(cases, seed) for seed in range(6)]
    assert {len(sample) for sample in samples} == {4} and len(set(samples)) > 3


SKIPS = """
import pytest
def test_passes(): pass
def test_cannot(): pytest.skip("no network here")
"""


@pytest.mark.parametrize("workers", [(), ("-n2",)], ids=["alone", "in workers"])
def test_a_skip_fails_in_ci_and_is_named(tmp_path: Path, workers: tuple[str, ...]) -> None:
    done, _ = run_pytest(tmp_path, SKIPS, *workers, CI="true")
    assert done.returncode == 1
    assert re.search(r"SKIPPED .*test_it\.py::test_cannot: no network here", done.stdout)
    assert run_pytest(tmp_path, SKIPS, *workers)[0].returncode == 0


def test_time_limits_grow_with_the_slowness_that_was_measured(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pace, "REFERENCE_S", 0.001)
    monkeypatch.delenv(pace.VARIABLE)
    slowness = pace.set_pace()
    assert slowness > 20 and pace.set_pace() == slowness, "it is measured once"
    assert pace.paced(2.0) == 2 * slowness and pace.patient(2.0) > pace.paced(2.0)
