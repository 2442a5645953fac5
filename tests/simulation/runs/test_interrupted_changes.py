"""What zkprov says and leaves alone after a pause, an abort, or the loss of the second voter."""

from __future__ import annotations

import re

import pytest

from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.scene import Scene
from zkprov.plan.run_state import State

OTHER_SIDE = ("zk4", "zk5", "zk6", "zk7")


def said(outcome: CommandOutcome) -> str:
    return " ".join(outcome.text.split())


@pytest.mark.guard
def test_a_pause_stops_a_run_and_refuses_changes_with_its_reason() -> None:
    scene = Scene("healthy 3", "spare zk4, zk5")
    stopped = scene.play("add zk4", "at after start zk4: zkprov pause --reason fire")
    assert stopped.exit_code == 7 and "fire" in said(stopped) and "zkprov unpause" in said(stopped)
    assert scene.summary.endswith("members {1,2,3}")
    assert [run.state for run in scene.recorded_runs] == [State.STOPPED]
    refused = scene.play("resume")
    assert refused.exit_code == 5 and "fire" in said(refused)
    scene.play("elsewhere zkprov unpause", "resume")
    assert scene.summary == "done; members {1,2,3,4}"
    refused = scene.play("zkprov pause --reason holidays", "add zk5")
    assert refused.exit_code == 5 and "holidays" in said(refused) and not scene.acts


def test_an_abort_after_the_promotion_says_that_the_joiner_remains() -> None:
    scene = Scene("healthy 3", "spare zk4", "add zk4", "at after reconfig #2: kill", "wait 15s")
    aborted = scene.play("abort")
    assert aborted.exit_code == 0 and "remains a member" in said(aborted)


@pytest.fixture
def second_voter_lost() -> Scene:
    """zk2 has died during its promotion, so zk1 waits for it."""
    return Scene("healthy 1", "spare zk2", "add zk2 --step-timeout 8s", "at before reconfig: freeze zk2", "crash zk2")


def test_resume_starts_a_second_voter_that_is_still_down(second_voter_lost: Scene) -> None:
    resumed = second_voter_lost.play("resume")
    assert "zk1 waits for a second voter: give zk2 its configuration {1,2}, then start zk2" in said(resumed)
    assert second_voter_lost.summary == "done; members {1,2}" and not second_voter_lost.fenced


def test_resume_fails_if_the_second_voter_elects_no_leader(second_voter_lost: Scene) -> None:
    failed = second_voter_lost.play("partition zk2", "resume")
    assert failed.exit_code == 4 and "they elect no leader" in said(failed)


def test_a_second_voter_without_the_fence_of_the_run_is_not_changed(second_voter_lost: Scene) -> None:
    scene = second_voter_lost
    run = scene.last.plan.id
    scene["zk2"].fence = None
    refused = scene.play("resume", "show acts")
    assert refused.exit_code == 4 and scene.summary == "acts: none"
    assert f"zk2 has no fence of run {run}" in said(refused) and "growing-from-one-to-two" in said(refused)

    scene["zk2"].fence = run, 9
    stopped = scene.play("resume", "show acts")
    assert stopped.exit_code == 7 and scene.summary == "acts: none"
    assert "was taken over" in said(stopped)


def test_nothing_to_heal_names_the_disks_of_an_aborted_heal_that_has_fenced_a_whole_side() -> None:
    others = ", ".join(OTHER_SIDE)
    scene = Scene("healthy 3", f"spare {others}", f"outage {others}")
    plan = scene.play("zkprov plan heal --keep zk1").plan
    alone = next(step.number for step in plan.steps if step.kind == "alone")
    aborted = scene.play("zkprov heal --keep zk1", f"before step {alone}: kill", "wait 15s", "abort")
    assert aborted.exit_code == 4 and "zkprov heal" in said(aborted)
    moved = set(re.findall(r"data moved to (\w+):(\S+)", said(aborted)))
    assert sorted(name for name, _ in moved) == list(OTHER_SIDE)

    nothing = scene.play("zkprov heal")
    assert nothing.exit_code == 0 and "nothing to heal" in said(nothing) and "which was aborted" in said(nothing)
    assert set(re.findall(r"data moved to (\w+):(\S+)", said(nothing))) == moved
    result = scene.play("zkprov heal --output json").result
    assert len(result.evidence) == 4
    assert any("zkprov salvage from" in command and command in nothing.text for command in map(str, result.next))
