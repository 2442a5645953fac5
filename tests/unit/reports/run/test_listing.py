"""`zkprov history`: the runs, and whether they still run."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from tests.support.plans import plan
from tests.support.runs import RunStory
from zkprov.cli import zkprov
from zkprov.cli.inspect.history import _print_json
from zkprov.engine.journal.events import Event, rfc3339
from zkprov.engine.journal.process_lock import ProcessLock
from zkprov.engine.journal.store import Journal
from zkprov.model.repair.recovery import UNFINISHED


@pytest.mark.parametrize("count", [0, 1, 3])
def test_streamed_json_equals_that_of_the_whole_list(count: int, capsys: pytest.CaptureFixture[str]) -> None:
    runs = [RunStory().record(who=f'"ann"\n{n}') for n in range(count)]
    printed = []

    def each():
        for run in runs:
            printed.append(capsys.readouterr().out)
            yield run

    _print_json(each())
    printed.append(capsys.readouterr().out)
    assert "".join(printed) == msgspec.json.format(msgspec.json.encode(runs), indent=2).decode() + "\n"
    assert len([part for part in printed if part]) == max(count, 1)


def test_a_resumed_run_has_its_first_start(tmp_path: Path) -> None:
    """As in its report."""
    path = tmp_path / "journal.db"
    first = 1_795_903_200.0
    with contextlib.closing(Journal(path)) as journal:
        journal.begin(plan("aaa"), "hosts.yml", "you@here", first)
        journal.record(Event(rfc3339(first), "aaa", 0, "run.begun"))
        journal.begin(plan("aaa"), "hosts.yml", "you@here", first + 7200, head=2, attempt=1)
        journal.record(Event(rfc3339(first + 7200), "aaa", 0, "run.resumed"))
    assert "aaa  2026-11-28 22:00  " in shown(path)


def test_the_runs_of_a_removed_lab_have_ended(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A new lab may have its name. The runs of another ensemble with that name stay as they are."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    made = plan("aaa")
    path = tmp_path / "journal.db"
    folder = tmp_path / "zkprov" / "labs" / made.ensemble
    folder.mkdir(parents=True)
    with contextlib.closing(Journal(path)) as journal:
        journal.begin(made, str(folder / "inventory.yml"), "you@here", 0)
        journal.begin(plan("bbb"), "hosts.yml", "you@here", 0)
        done = CliRunner().invoke(zkprov, ["--journal", str(path), "lab", "down"], catch_exceptions=False)
        assert "stopped and removed" in done.output
        assert [run.id for run in journal.unfinished(made.ensemble)] == ["bbb"]


@pytest.mark.parametrize("is_of_lab", [True, False])
def test_an_unfinished_restore_ends_with_its_lab(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_of_lab: bool
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    made = msgspec.structs.replace(plan("aaa"), kind="restore")
    path = tmp_path / "journal.db"
    folder = tmp_path / "zkprov" / "labs" / made.ensemble
    folder.mkdir(parents=True)
    with contextlib.closing(Journal(path)) as journal:
        journal.begin(made, str(folder / "inventory.yml") if is_of_lab else "hosts.yml", "you@here", 0)
        journal.keep(UNFINISHED, made.ensemble, b"{}")
        CliRunner().invoke(zkprov, ["--journal", str(path), "lab", "down"], catch_exceptions=False)
        assert bool(journal.documents(UNFINISHED, made.ensemble)) is not is_of_lab


@pytest.mark.programs
def test_a_killed_run_is_not_shown_as_running(tmp_path: Path) -> None:
    """By the lock of its process. One whose process is not known here stays as it is recorded."""
    path = tmp_path / "journal.db"
    with contextlib.closing(Journal(path)) as journal:
        for number, run in enumerate(("aaa", "bbb", "ccc")):
            journal.begin(plan(run), "hosts.yml", "you@here", number, attempt=number)
    lock = "import sys, time; from pathlib import Path; from zkprov.engine.journal.process_lock import ProcessLock; "
    lock += "ProcessLock(Path(sys.argv[1])).take('aaa', 0, 'you@here'); print(flush=True); time.sleep(600)"
    with subprocess.Popen([sys.executable, "-c", lock, str(path)], stdout=subprocess.PIPE) as killed:
        assert killed.stdout
        killed.stdout.readline()
        assert states(path) == {"aaa": "running", "bbb": "running", "ccc": "running"}
        killed.kill()
    present = ProcessLock(path)
    present.take("bbb", 1, "you@here")
    assert states(path) == {"aaa": "stopped", "bbb": "running", "ccc": "running"}
    assert "interrupted  1/4" in shown(path)
    assert states(path, "--outcome", "stopped").keys() == {"aaa"}
    assert states(path, "--outcome", "running", "--last", "1").keys() == {"ccc"}
    present.close()


def shown(journal: Path, *words: str) -> str:
    done = CliRunner().invoke(zkprov, ["--journal", str(journal), "history", *words])
    assert done.exit_code == 0, done.output
    return done.stdout


def states(journal: Path, *words: str) -> dict[str, str]:
    return {run["id"]: run["state"] for run in json.loads(shown(journal, *words, "--output", "json"))}
