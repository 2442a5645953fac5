"""The test runner draws a repeatable sample, and reports skips, hangs and leftover processes as failures."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from tests import pace, suites
from tests.drawing import Matrix, left_out
from tests.pace import paced
from tests.unit.project.repository import ROOT, run_python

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


def test_one_of_several_competing_matrices_is_drawn_whatever_their_sizes() -> None:
    cases = {f"a[{n}]": Matrix("a", 1, "long") for n in range(9)} | {b: Matrix(b, 1, "long") for b in ("b", "c")}
    samples = [frozenset(test.partition("[")[0] for test in drawn(cases, seed)) for seed in range(6)]
    assert {len(sample) for sample in samples} == {1} and len(set(samples)) > 1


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


def run_suite(
    folder: Path,
    monkeypatch: pytest.MonkeyPatch,
    text: str,
    *,
    ci: bool = False,
    hang_s: float = 600,
    minutes: float = 1.0,
) -> suites.Result:
    """The result of a suite with one test file, run in a tree of its own that has this project's conftest."""
    (folder / "tests" / "made").mkdir(parents=True)
    for name in ("conftest.py", "drawing.py", "pace.py"):
        (folder / "tests" / name).write_text((ROOT / "tests" / name).read_text())
    (folder / "pytest.ini").write_text(f"[pytest]\naddopts = {' '.join(PLAIN)}\n")
    if text:
        (folder / "tests" / "made" / "test_it.py").write_text(text)
    (folder / "base").mkdir()
    monkeypatch.setattr(suites, "ROOT", folder)
    monkeypatch.setattr(suites, "CI", ci)
    monkeypatch.setattr(suites, "GRACE_S", 5.0)
    if ci:
        monkeypatch.setenv("CI", "true")
    else:
        monkeypatch.delenv("CI", raising=False)
    suite = suites.Suite("made", minutes, minutes, 1)
    return suites.run(suite, folder / "base", seed=1, whole=False, hang_s=hang_s, end=float("inf"))


COUNTED = """
import pytest
@pytest.fixture
def bad():
    yield
    assert 0
def test_a(): pass
def test_b(bad): pass
def test_c(): assert 0
"""


def test_a_suite_is_counted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = run_suite(tmp_path, monkeypatch, COUNTED)
    assert result.passed == 1
    assert [f.partition("::")[2] for f in result.failed] == ["test_b", "test_c"]


def test_a_suite_that_hangs_is_stopped_and_names_the_test(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = "import time\ndef test_slow(): time.sleep(600)\n"
    result = run_suite(tmp_path, monkeypatch, text, hang_s=paced(4))
    assert re.fullmatch(r"made: stopped, no test has begun or ended for .*/test_it\.py::test_slow", result.failed[0])


def test_a_suite_is_stopped_when_the_time_for_all_is_over(tmp_path: Path) -> None:
    tally = tmp_path / "tally"
    tally.touch()
    with subprocess.Popen(["sleep", "600"]) as suite:
        assert suites.wait(suite, tally, hang_s=1, end=0) == "stopped, the time for all suites is over"
        suite.kill()


def test_a_suite_that_takes_longer_than_usual_passes_with_a_note(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    result = run_suite(tmp_path, monkeypatch, "def test_a(): pass\n", minutes=0)
    suites.print_table([result], 1.0, whole=False)
    assert (result.passed, result.failed) == (1, ())
    assert "longer than usual (0 min)" in capsys.readouterr().out


def test_time_limits_grow_with_the_slowness_that_was_measured(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pace, "REFERENCE_S", 0.001)
    monkeypatch.delenv(pace.VARIABLE)
    slowness = pace.set_pace()
    assert slowness > 20 and pace.set_pace() == slowness, "it is measured once"
    assert pace.paced(2.0) == 2 * slowness and pace.patient(2.0) > pace.paced(2.0)


def test_what_a_suite_has_done_is_read_from_its_tally(tmp_path: Path) -> None:
    records = [("a", "started"), ("b", "started"), ("a", "passed"), ("a", "ended"), ("c", "started"), ("c", "failed")]
    tally = tmp_path / "tally"
    tally.write_text("".join(json.dumps({"test": t, "outcome": o, "why": ""}) + "\n" for t, o in records))
    assert suites.read_tally(tally) == (1, ["c"], [], ["b", "c"])


def test_leftover_processes_are_killed_and_fail_the_suite(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = (
        "import subprocess, sys\n"
        "def test_leaves(): subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(601)'], start_new_session=True)\n"
    )
    result = run_suite(tmp_path, monkeypatch, text)
    assert result.passed == 1
    assert len(result.failed) == 1
    assert "left running" in result.failed[0] and "sleep(601)" in result.failed[0]
    assert not suites._leftovers(tmp_path / "base")


@pytest.mark.parametrize("text", ["", "x = 1\n"], ids=["no file", "no test"])
def test_a_suite_without_tests_fails(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    assert run_suite(tmp_path, monkeypatch, text).failed


def test_a_suite_that_does_not_import_fails(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert run_suite(tmp_path, monkeypatch, "import nothing_of_that_name\n").failed


def test_a_skip_in_a_suite_counts_as_a_failure_in_ci(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = run_suite(tmp_path, monkeypatch, SKIPS, ci=True)
    assert result.passed == 1
    assert len(result.failed) == 1 and "no network here" in result.failed[0]


def test_the_suites_keep_their_limit_on_a_machine_of_half_the_speed() -> None:
    assert 2 * sum(suite.minutes for suite in suites.SUITES) <= suites.LIMIT_MINUTES
