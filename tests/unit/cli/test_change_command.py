"""What the commands that make plans have in common."""

from __future__ import annotations

import contextlib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import click
import pytest

from tests.unit.facts_made import healthy, inventory
from tests.unit.plans_made import plan
from zkprov.cli import CHANGES, zkprov
from zkprov.cli.change_command import _make_plan
from zkprov.engine.journal import Journal
from zkprov.model.facts import Survey
from zkprov.operations.registry import HANDLERS
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.run_state import State


def test_each_kind_of_plan_is_made_by_a_command() -> None:
    assert {kind for kinds in CHANGES.values() for kind in kinds} == HANDLERS.keys() - {
        "bootstrap",
        "recover",
        "restore",
    }


@pytest.mark.parametrize(
    ("made", "code", "said"),
    [(None, 0, "nothing to do"), (plan(steps=()), 0, "nothing to do"), (Refusal("R4", "no."), 3, "Refused (R4): no.")],
)
def test_without_a_plan_the_command_ends(
    made: Plan | Refusal | None, code: int, said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    world = ensemble(None)
    with pytest.raises(click.exceptions.Exit) as ended:
        _make_plan(context(tmp_path), world, {"output": "text"}, lambda *_: made)
    assert ended.value.exit_code == code
    assert said in "".join(capsys.readouterr())


def ensemble(last: Survey | None) -> Any:
    return SimpleNamespace(inventory=inventory(), last=last, read_credential=lambda: None)


def context(folder: Path) -> click.Context:
    return click.Context(zkprov, obj={"journal": folder / "journal.db"})


def refusal(folder: Path, capsys: pytest.CaptureFixture[str], survey: Survey | None) -> str:
    """What is printed if a gate fails."""
    made = Refusal("R8", "gate `members answer` failed.", ("zk1: it has no quorum",), (("zkprov status", ""),), 4)
    world = ensemble(survey)
    with pytest.raises(click.exceptions.Exit) as ended:
        _make_plan(context(folder), world, {"output": "text"}, lambda *_: made)
    assert ended.value.exit_code == 4
    return capsys.readouterr().err


def test_a_refusal_names_an_unfinished_run_first(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The ledger knows it, otherwise the journal."""
    members = healthy(3).ledger((1, 2, 3))
    stopped = members.ledger(run='{"run":"2cbf98","state":"stopped","head":2,"attempt":0,"who":"root@vm","plan":')
    expected = (
        "Refused (R8): run 2cbf98 by root@vm is unfinished.\n"
        "  another reason: gate `members answer` failed.\n"
        "  zk1: it has no quorum\n"
        "next  zkprov resume  # continues it\n"
        "      zkprov abort   # ends it instead\n"
    )
    assert refusal(tmp_path, capsys, stopped.survey) == expected
    assert refusal(tmp_path, capsys, None).startswith("Refused (R8): gate `members answer` failed.")
    with contextlib.closing(Journal(tmp_path / "journal.db")) as journal:
        journal.begin(plan(id="2cbf98", ensemble=inventory().ensemble), "hosts.yml", "root@vm", 0.0)
        journal.finish("2cbf98", State.STOPPED, 1.0)
    assert refusal(tmp_path, capsys, None) == expected
    ended = refusal(tmp_path, capsys, members.survey)
    assert ended.startswith("Refused (R8): gate `members answer` failed."), "the ledger knows that it ended elsewhere"


def test_a_refusal_during_a_run_does_not_end_that_run(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    running = '{"run":"2cbf98","state":"running","head":2,"attempt":0,"who":"root@vm","plan":'
    said = refusal(tmp_path, capsys, healthy(3).ledger((1, 2, 3), run=running, lock_holder="root@vm run 2cbf98").survey)
    assert "next  zkprov status  # shows whether it is still running\n      zkprov resume  # if it was killed" in said
