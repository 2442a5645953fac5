"""The test runner keeps passes, and reports skips, hangs and leftover processes as failures."""

from __future__ import annotations

import re
import time
from pathlib import Path

import pytest

from tests.real.driver import wait_for
from tests.suites import pytest_run
from tests.suites.catalog import SUITES, fits_beside, jobs_for
from tests.suites.dependencies import Checkout
from tests.suites.job_queue import run_jobs
from tests.suites.leftovers import processes_of
from tests.suites.passes import read_checkout
from tests.support.pace import patient
from tests.support.runner import SmallCheckout
from tests.unit.project.repository import ROOT

pytestmark = pytest.mark.programs

FAULTY = {
    "tests/unit/test_counted.py": """
import pytest
@pytest.fixture
def bad():
    yield
    assert 0
def test_passes(): pass
def test_clean_up(bad): pass
def test_fails(): assert 0, "the reason"
def test_cannot(): pytest.skip("no network here")
""",
    "tests/unit/test_leaves.py": """
import subprocess, sys
def test_leaves(): subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(601)'], start_new_session=True)
""",
    "tests/unit/test_dies.py": "import os\ndef test_dies(): os._exit(0)\ndef test_later(): pass\n",
}


def failures_in(output: str) -> list[str]:
    return re.findall(r"^FAILED (.*)", output.partition("this run took")[2], re.MULTILINE)


def test_each_kind_of_failure_is_named(tmp_path: Path) -> None:
    code, output = SmallCheckout(tmp_path, FAULTY).run("unit", CI="true")

    assert sorted(re.sub(r"running: \d+ .*sleep\(601\)", "running", line) for line in failures_in(output)) == [
        "2 tests did not run",
        "tests/unit/test_counted.py::test_cannot (skipped: no network here)",
        "tests/unit/test_counted.py::test_clean_up",
        "tests/unit/test_counted.py::test_fails",
        "unit/test_dies.py: pytest ended with exit code 0",
        "unit/test_leaves.py: left running",
    ]
    assert "the reason" in output
    assert (code, output.splitlines()[-1]) == (1, "2 passed, 6 failed")


def test_a_skip_is_named_and_no_failure_outside_ci(tmp_path: Path) -> None:
    text = "import pytest\ndef test_passes(): pass\ndef test_cannot(): pytest.skip('no network here')\n"
    code, output = SmallCheckout(tmp_path, {"tests/unit/test_it.py": text}).run("unit")
    assert code == 0
    assert output.splitlines()[-2:] == ["NOT RUN unit: 1 skipped: no network here", "1 passed, 0 failed, 1 skipped"]


@pytest.mark.parametrize("text", ["x = 1\n", "import nothing_of_that_name\n"], ids=["no test", "no import"])
def test_a_suite_that_cannot_be_listed_fails(tmp_path: Path, text: str) -> None:
    code, output = SmallCheckout(tmp_path, {"tests/unit/test_it.py": text}).run("unit")
    assert (code, output.splitlines()[-1]) == (1, "0 passed, 1 failed")


IN_PARTS = {
    "tests/unit/test_a.py": "import pytest\ndef test_pure(): pass\n@pytest.mark.programs\ndef test_other(): pass\n",
    "tests/simulation/test_b.py": "import pytest\n@pytest.mark.parametrize('n', range(10))\ndef test_n(n): pass\n",
}


def test_the_rest_has_what_the_quick_part_leaves_out(tmp_path: Path) -> None:
    checkout = SmallCheckout(tmp_path, IN_PARTS)
    _, quick = checkout.run("--part", "quick", "unit", "simulation")
    assert "8 tests of the simulation" in quick and "1 tests that start programs" in quick
    assert "make test-rest" in quick
    assert quick.endswith("\n3 passed, 0 failed\n")
    assert checkout.run("--part", "rest", "unit", "simulation")[1].endswith("\n9 passed, 0 failed\n")


def test_the_quick_part_has_each_test_of_a_guard(tmp_path: Path) -> None:
    text = "import pytest\n@pytest.mark.guard\n@pytest.mark.parametrize('n', range(10))\ndef test_n(n): pass\n"
    _, quick = SmallCheckout(tmp_path, {"tests/simulation/test_b.py": text}).run("--part", "quick", "simulation")
    assert quick.endswith("\n10 passed, 0 failed\n")


def test_ci_demands_the_marker_of_a_test_that_starts_a_program(tmp_path: Path) -> None:
    files = {"tests/unit/test_it.py": "import subprocess\ndef test_it(): subprocess.run(['true'])\n"}
    code, output = SmallCheckout(tmp_path, files).run("--part", "quick", "unit", CI="true")
    assert code == 1 and "it starts true, so it needs the marker `programs`" in output


INTERRUPTED = """
import pathlib, time
def note(name):
    with open("ran.note", "a") as ran: ran.write(name)
def test_a(): note("a")
def test_b():
    note("b")
    if not pathlib.Path("quick.note").exists(): time.sleep(600)
"""


def test_a_whole_run_repeats_only_what_has_no_valid_pass(tmp_path: Path) -> None:
    checkout = SmallCheckout(tmp_path, {"tests/unit/test_it.py": INTERRUPTED})
    first = checkout.head
    ran = checkout.root / "ran.note"
    with checkout.start("--whole", "unit") as runner:
        wait_for(lambda: ran.exists() and ran.read_text() == "ab", 60)
        runner.terminate()
        assert "the run was interrupted; running then: tests/unit/test_it.py::test_b" in runner.communicate()[0]
    assert runner.returncode == 130

    (checkout.root / "quick.note").touch()
    second = checkout.commit({"docs/index.md": "new", "CHANGELOG.md": "new"})
    code, output = checkout.run("--whole", "unit")
    assert (code, ran.read_text()) == (0, "ab" + "b")
    assert f"{first} (1), {second} (1)" in output

    third = checkout.commit({"zkprov/new.py": ""})
    code, output = checkout.run("--whole", "--keep-passes", "unit")
    assert (code, ran.read_text()) == (0, "abb")
    assert "2 before a change that they depend on" in output

    code, output = checkout.run("--whole", "unit")
    assert (code, ran.read_text()) == (0, "abb" + "ab")
    assert re.search(rf"^unit +2 +0 +0 +0 +[\d.]+  {third}$", output, re.MULTILINE)


@pytest.mark.parametrize(
    ("hang_s", "lasts_s", "reason"),
    [(4, 600, "no test has begun or ended for"), (600, 0.1, "the time for all suites is over")],
    ids=["hangs", "time is over"],
)
def test_a_job_is_stopped(tmp_path, monkeypatch, hang_s: float, lasts_s: float, reason: str) -> None:
    checkout = SmallCheckout(tmp_path, {"tests/unit/test_it.py": "import time\ndef test_slow(): time.sleep(600)\n"})
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    settings = pytest_run.Settings(checkout.root, tmp_path, seed=1, whole=False, hang_s=patient(hang_s))
    outcomes = []

    jobs = jobs_for(["tests/unit/test_it.py::test_slow"], {})
    end = time.monotonic() + lasts_s
    run_jobs(jobs, settings, cores=2, end=end, report=lambda _, outcome: outcomes.append(outcome))

    [[problem]] = [outcome.problems for outcome in outcomes]
    assert problem.startswith(f"stopped, {reason}")
    assert not processes_of(tmp_path)


def test_the_longest_job_comes_first_and_waits_for_free_cores() -> None:
    tests = ["tests/unit/a/test_1.py::x", "tests/unit/a/test_2.py::x", "tests/real/test_1.py::x"]
    tests += ["tests/kubernetes/test_1.py::x", "tests/kubernetes/test_2.py::x"]
    jobs = jobs_for(tests, {"tests/real/test_1.py::x": 5000})
    assert [job.name for job in jobs] == ["real/test_1.py", "kubernetes", "unit/a"]

    real, kubernetes, unit = jobs
    assert fits_beside(real, [], cores=0.1)
    assert fits_beside(unit, [real], cores=real.suite.cores + unit.suite.cores)
    assert not fits_beside(kubernetes, [real], cores=real.suite.cores + unit.suite.cores)


def test_each_folder_with_tests_is_a_suite() -> None:
    folders = {file.relative_to(ROOT).parts[1] for file in (ROOT / "tests").rglob("test_*.py")}
    assert folders == {suite.name for suite in SUITES}


FILES = {
    "zkprov/__init__.py": b'__version__ = "1.0.0"\n',
    "tests/real/test_a.py": b"from tests.support import helper",
    "tests/real/test_b.py": b'PAGE = ROOT / "docs" / "start" / "quick-start.md"\nrun("-m", "tests.soak")',
    "tests/hosts/test_c.py": b'SCHEMA = ROOT / "docs" / "schema" / name',
    "tests/unit/project/test_d.py": b"",
    "tests/support/helper.py": b"import tests.images.build",
    "tests/images/build.py": b"",
}


@pytest.mark.parametrize(
    ("changed", "repeated"),
    [
        ("zkprov/new.py", "abcd"),
        ("playbooks/new.yml", "abcd"),
        ("requirements/main.lock", "abcd"),
        ("tests/conftest.py", "abcd"),
        ("tests/real/conftest.py", "abd"),
        ("tests/real/data.txt", "abd"),
        ("tests/real/test_a.py", "ad"),
        ("tests/images/build.py", "ad"),
        ("tests/images/files/run.sh", "ad"),
        ("tests/soak/__main__.py", "bd"),
        ("docs/start/quick-start.md", "bd"),
        ("docs/schema/plan.json", "cd"),
        ("docs/dev/design.md", "d"),
        ("CHANGELOG.md", "d"),
        ("zkprov/__init__.py", "d"),
        ("tests/faults/test_other.py", "d"),
    ],
)
def test_a_pass_counts_until_something_changes_that_the_test_uses(changed: str, repeated: str) -> None:
    before = Checkout(FILES)
    after = Checkout(FILES | {changed: b'__version__ = "2.0.0"\n'})
    files = [file for file in FILES if "/test_" in file]
    assert "".join(file[-4] for file in files if before.digest_for(file) != after.digest_for(file)) == repeated


def test_an_edit_of_the_manual_repeats_few_tests_of_this_project(monkeypatch: pytest.MonkeyPatch) -> None:
    before = read_checkout(ROOT)
    read_bytes = Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda path: b"edited" if path.suffix == ".md" else read_bytes(path))
    after = read_checkout(ROOT)

    reads_a_page, reads_none = "tests/hosts/test_sudoers.py", "tests/hosts/test_upgrade.py"
    assert before.digest_for(reads_a_page) != after.digest_for(reads_a_page)
    assert before.digest_for(reads_none) == after.digest_for(reads_none)
