"""`zkprov show`, which needs no inventory and no server."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

import msgspec
import pytest

from tests.support.plans import plan
from zkprov.cli import run_command_line
from zkprov.cli.common.surroundings import Surroundings
from zkprov.engine.journal.plan_file import save_plan
from zkprov.plan.difference import Difference
from zkprov.plan.summary.complete import with_summary
from zkprov.plan.summary.duration import Experience
from zkprov.plan.summary.implied_differences import Present

Capture = pytest.CaptureFixture[str]


@pytest.fixture
def saved(tmp_path: Path) -> Path:
    setting = Difference("~", "zoo.cfg tickTime", "2000", "\x1b[2J3000", ("zk1",))
    path = tmp_path / "plan.json"
    save_plan(with_summary(plan(differences=(setting,)), Present(), Experience({"start": 600.0})), path)
    return path


def show(path: Path, *options: str) -> int:
    return run_command_line(["show", str(path), *options], Surroundings())


def test_text_has_what_was_stored(saved: Path, capsys: Capture) -> None:
    assert show(saved, "--details") == 0
    shown = capsys.readouterr().out
    assert "\n~ zoo.cfg tickTime: 2000 → ?[2J3000 (on zk1)\n" in shown
    assert "\ntakes    about 11 min, with 30 s of waits (partly by earlier runs)\n" in shown
    assert "This plan was made by you@here at 1970-01-01 00:00:01 UTC, with zkprov 9.9.9." in shown


def test_json_has_the_plan_of_the_file(saved: Path, capsys: Capture) -> None:
    assert show(saved, "--output", "json") == 0
    assert json.loads(capsys.readouterr().out)["plan"] == json.loads(saved.read_text())["plan"]


def test_a_plan_of_an_older_zkprov_shows_what_its_steps_tell(tmp_path: Path, capsys: Capture) -> None:
    older = msgspec.to_builtins(plan())
    for key in ("differences", "differences_left_out", "forecast"):
        del older[key]
    digest = hashlib.sha256(msgspec.json.encode(older)).hexdigest()
    path = tmp_path / "older.json"
    path.write_bytes(msgspec.json.encode({"plan": older, "sha256": digest, "format": 1}))

    assert show(path, "--output", "markdown") == 0
    shown = capsys.readouterr().out
    assert "+ member zk4: voter" in shown and "tolerates no failure during step 3" in shown


def test_an_edited_plan_is_not_shown(saved: Path, capsys: Capture) -> None:
    saved.write_text(saved.read_text().replace('"2000"', '"3000"'))
    assert show(saved, "--output", "markdown") == 2
    printed = capsys.readouterr()
    assert printed.out.startswith("### No plan: ") and "tickTime" not in printed.out
    assert "the plan was edited or reformatted after it was made" in printed.err
