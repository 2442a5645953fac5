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
from tests.tally import Code, code_of, read_tally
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
    code: Code | None = None,
) -> suites.Result:
    """The result of a suite with one test file, run in a tree of its own that has this project's conftest."""
    (folder / "tests" / "unit").mkdir(parents=True, exist_ok=True)
    for name in ("conftest.py", "drawing.py", "pace.py"):
        (folder / "tests" / name).write_text((ROOT / "tests" / name).read_text())
    (folder / "pytest.ini").write_text(f"[pytest]\naddopts = {' '.join(PLAIN)}\n")
    if text:
        (folder / "tests" / "unit" / "test_it.py").write_text(text)
    (folder / "base").mkdir(exist_ok=True)
    monkeypatch.setattr(suites, "ROOT", folder)
    monkeypatch.setattr(suites, "CI", ci)
    monkeypatch.setattr(suites, "GRACE_S", 5.0)
    if ci:
        monkeypatch.setenv("CI", "true")
    else:
        monkeypatch.delenv("CI", raising=False)
    run = suites.Run(folder / "base", seed=1, code=code, hang_s=hang_s, end=float("inf"))
    return suites.run_suite(suites.Suite("unit", minutes, 1), run)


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


def test_a_suite_that_hangs_shows_its_progress_and_is_stopped(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.setattr(suites, "PROGRESS_S", 0)
    text = "import time\ndef test_quick(): pass\ndef test_slow(): time.sleep(600)\n"
    result = run_suite(tmp_path, monkeypatch, text, hang_s=pace.patient(4))
    assert re.fullmatch(r"unit: stopped, no test has begun or ended for .*/test_it\.py::test_slow", result.failed[0])
    assert "unit: 1 of 2 tests, 0 failed" in capsys.readouterr().out


def test_a_suite_is_stopped_when_the_time_for_all_is_over(tmp_path: Path) -> None:
    tally = tmp_path / "tally"
    tally.touch()
    with subprocess.Popen(["sleep", "600"]) as suite:
        run = suites.Run(tmp_path, seed=1, code=None, hang_s=paced(10), end=0)
        assert suites.wait(suite, tally, run, print) == "stopped, the time for all suites is over"
        suite.kill()


def test_a_suite_that_takes_longer_than_usual_passes_with_a_note(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    result = run_suite(tmp_path, monkeypatch, "def test_a(): pass\n", minutes=0)
    suites.print_table([result], 1.0)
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
    assert read_tally(tally) == (["a"], ["c"], [], ["b", "c"], 0)


INTERRUPTED = """
import os, pathlib, pytest
def note(name):
    with open("ran", "a") as ran: ran.write(name)
@pytest.fixture
def killed_in_clean_up():
    yield
    if not pathlib.Path("repaired").exists(): os._exit(1)
def test_a(): note("a")
def test_b(): note("b"); assert pathlib.Path("repaired").exists()
def test_c(killed_in_clean_up): note("c")
def test_d(): note("d")
"""


def test_a_whole_run_continues_with_what_has_not_passed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    code = Code("product", {})
    assert run_suite(tmp_path, monkeypatch, INTERRUPTED, code=code).failed
    (tmp_path / "repaired").touch()
    for earlier in (1, 4):
        result = run_suite(tmp_path, monkeypatch, INTERRUPTED, code=code)
        assert (result.passed, result.earlier, result.failed) == (4, earlier, ())
    assert (tmp_path / "ran").read_text() == "abc" + "bcd"
    assert run_suite(tmp_path, monkeypatch, INTERRUPTED, code=Code("changed", {})).earlier == 0


@pytest.mark.parametrize(
    ("changed", "still_passed"),
    [("tests/test_a.py", "bc"), ("tests/test_c.py", ""), ("zkprov/x.py", ""), ("tests/test_new.py", "abc")],
)
def test_a_pass_counts_until_something_changes_that_the_test_may_use(changed: str, still_passed: str) -> None:
    files = {f"tests/test_{name}.py": b"" for name in "ac"} | {"tests/test_b.py": b"from tests.test_c import x"}
    before = code_of(files)
    after = code_of(files | {changed: b"# new"})
    assert "".join(name for name in "abc" if after.is_same_for(f"tests/test_{name}.py::x", before)) == still_passed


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
    assert 2 * sum(suite.minutes for suite in suites.SAMPLE) <= suites.LIMIT_MINUTES
