"""The plan and the run ask the same function before a vote, so a new rule in it reaches both."""

from __future__ import annotations

import sys

import pytest

from tests.simulation.support.scene import Scene
from zkprov.checks.blocker import Blocker
from zkprov.checks.vote import giving
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule

NEW_RULE = Blocker(Rule.EMPTY_JOINER, "a new rule forbids this vote")


def add_rule(monkeypatch):
    """Acts like one more `or` in `promotion_blocker`, in each module that has imported it."""
    real = giving.promotion_blocker
    for name, module in list(sys.modules.items()):
        if name.startswith("zkprov.") and vars(module).get("promotion_blocker") is real:
            monkeypatch.setattr(module, "promotion_blocker", lambda *arguments: real(*arguments) or NEW_RULE)


@pytest.fixture
def plan(tmp_path):
    return tmp_path / "plan.json"


@pytest.fixture
def scene(plan):
    scene = Scene("healthy 3", "spare zk4", checked=False)  # the checks would call the new rule a false alarm
    assert scene.play(f"zkprov plan add-node zk4 --out {plan}").exit_code == 0
    return scene


@pytest.mark.guard
@pytest.mark.parametrize("options", ["", "--wait"])
def test_a_new_rule_refuses_the_plan(scene, monkeypatch, options):
    add_rule(monkeypatch)
    outcome = scene.play(f"zkprov plan add-node zk4 {options}")
    assert outcome.exit_code == ExitCode.UNSAFE
    assert outcome.refusal.headline == NEW_RULE.headline


def test_a_new_rule_stops_the_run_of_an_earlier_plan(scene, plan, monkeypatch):
    add_rule(monkeypatch)
    outcome = scene.play(f"zkprov apply {plan}")
    said = " ".join(outcome.text.split())
    assert outcome.exit_code == ExitCode.NOT_HEALTHY
    assert NEW_RULE.what in said
    assert "members {1,2,3}, as before" in said
