"""`status`, `ok-to-remove` and the plan of a removal count the same newcomers. A plan waits for no others."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from zkprov.operations.replace_node import plan as replace_plan
from zkprov.plan.step_kinds import StepKind


def grown(season: str, wait: str) -> Scene:
    """zk4 has the default period, and zk5 its own."""
    return Scene("healthy 3", "spare zk4, zk5", "add zk4", f"add zk5 --season {season} --reason test", f"wait {wait}")


@pytest.mark.parametrize(
    ("season", "wait", "newcomers"),
    [("1m", "2m", {"4"}), ("5m", "2m", {"4", "5"}), ("1m", "16m", set()), ("30m", "16m", {"5"})],
)
def test_all_commands_agree(season, wait, newcomers):
    scene = grown(season, wait)
    assert set(scene.play("status").status.ensemble.newcomers) == newcomers
    exit_code = 3 if newcomers == {"4", "5"} else 0
    for command in ("ok-to-remove zk1 zk2", "plan remove-node zk1 zk2", "remove-node zk1 zk2"):
        assert scene.play(f"zkprov {command}").exit_code == exit_code, scene.last


@pytest.mark.guard
def test_refusal_has_the_remaining_time():
    scene = grown("5m", "2m")
    refusal = scene.play("zkprov plan remove-node zk1 zk2").refusal
    assert refusal.rule == "R2"
    assert "zk5 is a newcomer for another 3 min" in refusal.evidence
    assert scene.play("wait 3m", "remove zk1 zk2").exit_code == 0


SECOND = ("replace zk2 zk5", "wait 5m")


@pytest.mark.guard
@pytest.mark.parametrize(
    ("size", "lines", "waits"),
    [
        (3, ("replace zk1 zk6",), []),
        (3, ("replace zk3 zk6",), []),
        (1, ("replace zk1 zk6",), [(6, 15)]),
        (3, (*SECOND, "replace zk1 zk6"), [(5, 10)]),
        (3, (*SECOND, "replace zk5 zk6"), []),
        (4, (*SECOND, "replace zk1 zk6"), []),
        (3, ("unlist zk5, zk7", "absent zk1", "sync"), []),
        (3, ("unlist zk7", "absent zk1, zk2", "sync"), [(5, 15)]),
        (3, ("absent zk1, zk2, zk3", "sync"), [(6, 15)]),
        # the last configuration has one newcomer of two, but the one before it has two of three
        (
            3,
            ("add zk5", "add zk6", "unlist zk7", "absent zk1, zk2, zk5", "sync --override R4 --reason test"),
            [(5, 15)],
        ),
    ],
)
def test_a_removal_waits_only_until_newcomers_are_no_quorum(size, lines, waits):
    """`waits`: the newcomer and the minutes."""
    outcome = Scene(f"healthy {size}", "spare zk5, zk6, zk7").play(*lines)
    planned = [(step.server, round(step.wait_s / 60)) for step in outcome.plan.steps if step.kind is StepKind.SEASON]
    assert (outcome.exit_code, planned) == (0, waits), outcome


def test_a_saved_replacement_keeps_a_wait_that_is_not_needed(monkeypatch):
    """Up to 1.15.0, each replacement waited for its joiner."""
    scene = Scene("healthy 3", "spare zk4")
    with monkeypatch.context() as patch:
        patch.setattr(replace_plan, "wait_until_votes_may_go", lambda draft, _: draft.wait_for_newcomer(4, "zk4", 900))
        scene.play("zkprov plan replace-node zk1 zk4 --out plan.json")
    outcome = scene.play("zkprov apply plan.json")
    assert outcome.exit_code == 0 and any(event.kind == "seasoning" for event in outcome.events), outcome


def test_sync_does_not_wait_for_the_default_period():
    scene = Scene("healthy 3", "spare zk4, zk5", *(f"add {name} --season 1m --reason test" for name in ("zk4", "zk5")))
    outcome = scene.play("absent zk1, zk2", "sync")
    (wait,) = (step for step in outcome.plan.steps if step.kind is StepKind.SEASON)
    (done,) = (event for event in outcome.events if event.kind == "step.done" and event.step == wait.number)
    assert outcome.exit_code == 0 and wait.wait_s <= 60 and done.evidence["took_s"] < 600
