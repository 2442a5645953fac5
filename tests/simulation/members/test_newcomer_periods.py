"""`status`, `ok-to-remove` and the plan of a removal count the same newcomers."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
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


def test_sync_does_not_wait_for_the_default_period():
    scene = Scene("healthy 3", "spare zk4, zk5", *(f"add {name} --season 1m --reason test" for name in ("zk4", "zk5")))
    outcome = scene.play("absent zk1, zk2", "sync")
    (wait,) = (step for step in outcome.plan.steps if step.kind is StepKind.SEASON)
    (done,) = (event for event in outcome.events if event.kind == "step.done" and event.step == wait.number)
    assert outcome.exit_code == 0 and wait.wait_s <= 60 and done.evidence["took_s"] < 600
