"""What the plan of a change says, and what a change says that stops halfway."""

from __future__ import annotations

import pytest

from tests.simulation.plan.test_refusal_messages import expect
from tests.simulation.support.scene import Scene


def test_the_plan_of_a_replacement_shows_the_old_and_the_new_server() -> None:
    scene = Scene("healthy 3", "spare zk4")
    planned = scene.play("zkprov plan replace-node zk1 zk4 --out plan.json --detailed-exitcode")
    expect(planned, 10, "make zk4 a voter", "remove zk1", "stop zk1, move its data aside")
    plan = scene.play("zkprov plan replace-node zk1 zk4 --output json").plan
    assert (plan.kind, plan.leavers[0].host, plan.joiners[0].host) == ("replace", "zk1", "zk4")


def test_a_restart_whose_second_server_rejects_its_files_keeps_the_first() -> None:
    fails = ("at after replace-files zk2: break start zk2", "at after put-back zk2: repair")
    scene = Scene("healthy 3", "new setting")
    files = dict(scene["zk2"].files)
    stopped = scene.play("restart --config", *fails)
    expect(stopped, 7, "restarted: zk1", "not yet: zk2, zk3", "zkprov resume", "zkprov abort")
    expect(stopped, 7, "zk2 has its former files and serves again")
    expect(scene.play("zkprov check"), 0)
    expect(scene.play("resume", *fails), 7, "zk2 has its former files")
    expect(scene.play("abort"), 0, "Aborted run", "members {1,2,3}")
    assert files.items() <= scene["zk2"].files.items()
    expect(scene.play("zkprov check"), 0)
    expect(scene.play("resume"), 0, "nothing to resume")


def test_after_its_time_a_killed_restart_only_starts_the_stopped_server() -> None:
    scene = Scene("healthy 3", "restart", "at before restart zk1: crash zk1; kill", "wait 15s")
    (run,) = scene.recorded_runs
    expect(scene.play("resume another"), 5, run.id)
    expect(scene.play("resume --until 2020-01-01T00:00:00Z"), 7, "too little time before")
    assert scene.acts == ["restart zk1"] and all(scene.releases)
    expect(scene.play("resume --until 2020-01-01T00:00:00Z"), 5, "not started, because it must pause by")
    expect(scene.play("resume"), 0)
    assert scene.acts == ["restart zk2", "stop zk3", "start zk3"]


def test_a_leader_does_not_hand_over_to_a_server_with_a_long_log() -> None:
    scene = Scene("healthy 3")
    expect(scene.play("zkprov plan restart zk3 --out plan.json"), 0, "hand over leadership")
    scene.play("long log zk1")
    # the followers restart first, and so begin a new log
    expect(scene.play("zkprov plan restart"), 0, "hand over leadership")
    expect(scene.play("zkprov plan restart zk3 --details"), 0, "without a handover", "zk1 reads its transaction log")
    expect(scene.play("zkprov apply plan.json"), 0)
    assert scene.stage.leader() != "zk3" and "after reconfig" not in scene.stage.points


def test_a_second_ensemble_with_an_overwritten_zoo_cfg_is_left_to_heal() -> None:
    scene = Scene("healthy 5", "idle", "restart zk1", "old list zk1, zk2", "crash zk1, zk2", "wait 5s")
    checked = scene.play("start zk1, zk2", "wait 15s", "zkprov check")
    expect(checked, 3, "zkprov heal")
    assert "zkprov adopt" not in checked.text
    expect(scene.play("zkprov adopt"), 3, "zkprov heal")
    expect(scene.play("zkprov heal --keep zk5"), 0, "has the members {1,2,3,4,5}")
    assert scene.fenced == []
    expect(scene.play("zkprov check --details"), 0, "in memory and on disk")
    expect(scene.play("zkprov adopt"), 0, "nothing to do")


@pytest.mark.slow
def test_all_first_members_are_replaced() -> None:
    scene = Scene("healthy 3", "spare zk4, zk5, zk6")
    for old in (1, 2, 3):
        expect(scene.play(f"replace zk{old} zk{old + 3} --season 40s --reason test"), 0)
    assert scene.summary == "done; members {4,5,6}"
    expect(scene.play("zkprov check"), 0)
    expect(scene.play("zkprov prove"), 0)
