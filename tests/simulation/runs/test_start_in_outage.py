"""A run that starts a member while none serves must not elect an old disk (R5), and must still end an ordinary outage."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from zkprov.hosts.ssh.host_plays import HostPlays

WITH_OLD_DISK = ("healthy 3", "release 3.8.6", "back up zk1", "wait 5s", "new setting")
RUNS = ("restart --reboot", "restart --config", "zkprov upgrade --to 3.9.5 --soak 1s", "sync")
OLD_DISK_RETURNS = "wait 3s; crash zk3; restore zk1; wait 15s"
"""While zk2 is stopped, only zk1 and zk3 get the writes. Afterwards only zk3 has them."""
LEADER_CRASHES_AHEAD = "wait 3s; partition zk3; wait 5s; crash zk3; mend"


def scene_with(*hooks: str) -> Scene:
    scene = Scene(*WITH_OLD_DISK)
    scene.world.hooks = set(hooks)
    return scene


def assert_advice_keeps_the_writes(scene: Scene) -> None:
    """The promises of the scene notice a lost write."""
    assert scene["zk2"].server is None
    assert "restart --only zk3" in scene.last.commands
    scene.play("follow all")
    assert "healthy" in scene.summary


@pytest.mark.parametrize("way_on", ["resume", "abort"])
@pytest.mark.parametrize("command", RUNS)
def test_a_killed_run_starts_no_quorum_with_an_old_disk(command: str, way_on: str) -> None:
    scene = scene_with()
    scene.play(command, "at after stop zk2: kill", *OLD_DISK_RETURNS.split("; "), way_on)
    assert_advice_keeps_the_writes(scene)


@pytest.mark.parametrize("command", RUNS)
def test_the_advice_of_status_keeps_the_writes(command: str) -> None:
    scene = scene_with()
    scene.play(command, "at after stop zk2: kill", *OLD_DISK_RETURNS.split("; "), "status", "follow all")
    assert "healthy" in scene.summary


def test_a_hanging_voter_does_not_count_for_the_election() -> None:
    scene = scene_with()
    scene.play(
        "restart --config", "at after stop zk2: kill", "wait 3s", "freeze zk3", "restore zk1", "wait 15s", "resume"
    )
    assert scene["zk2"].server is None
    scene.play("crash zk3", "resume")
    assert_advice_keeps_the_writes(scene)


def test_the_operator_can_give_up_a_newer_voter_that_cannot_start() -> None:
    scene = scene_with()
    scene.play("restart --config", "at after stop zk2: kill", *OLD_DISK_RETURNS.split("; "), "lose myid zk3", "resume")
    assert scene["zk2"].server is None
    assert scene.last.commands == ("resume",)
    assert "start zk2 manually" in scene.last.render()
    assert scene.play("start zk2", "wait 15s", "abort").exit_code == 0


def test_a_reboot_starts_no_quorum_with_an_old_disk() -> None:
    scene = scene_with()
    scene.play("restart --reboot", f"at after stop zk2: {OLD_DISK_RETURNS}")
    assert_advice_keeps_the_writes(scene)


@pytest.mark.parametrize("point", ["after stop", "after hook after-stop", "after hook before-start"])
@pytest.mark.parametrize("command", ["restart", *RUNS[1:]])
def test_a_run_with_hooks_starts_no_quorum_with_an_old_disk(command: str, point: str) -> None:
    scene = scene_with("after-stop", "before-start")
    scene.play(command, f"at {point} zk2: {OLD_DISK_RETURNS}")
    assert_advice_keeps_the_writes(scene)


def test_an_undo_asks_again_after_its_hook() -> None:
    scene = scene_with("before-start")
    scene.play("restart --config", "at after stop zk2: kill", "wait 20s")
    scene.play("abort", f"at after hook before-start zk2: {OLD_DISK_RETURNS}")
    scene.play("abort")
    assert_advice_keeps_the_writes(scene)


@pytest.mark.parametrize("point", ["after stop", "after hook after-stop", "after hook before-start"])
def test_a_new_container_starts_no_quorum_with_an_old_disk(point: str, monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", "in containers", "back up zk1", "wait 5s", "compose all TZ=UTC")
    scene.world.hooks = {"after-stop", "before-start"}
    monkeypatch.setattr(HostPlays, "has_hook", lambda _, name: name in scene.world.hooks)
    scene.play("restart", f"at {point} zk2: {OLD_DISK_RETURNS}")
    assert_advice_keeps_the_writes(scene)


@pytest.mark.parametrize("way_on", ["resume", "abort"])
def test_unacknowledged_writes_of_a_crashed_leader_do_not_keep_a_killed_run_from_the_rescue(way_on: str) -> None:
    scene = scene_with()
    scene.play("restart --reboot", f"at after stop zk2: kill; {LEADER_CRASHES_AHEAD}", "wait 15s")
    assert scene["zk3"].data.last.zxid > scene["zk1"].data.last.zxid
    scene.play(way_on)
    assert scene["zk2"].server.serves


def test_unacknowledged_writes_of_a_crashed_leader_do_not_keep_a_run_from_the_rescue() -> None:
    scene = scene_with()
    scene.play("restart --reboot", f"at after stop zk2: {LEADER_CRASHES_AHEAD}")
    assert scene["zk2"].server.serves


def test_a_start_by_the_operator_asks_again_after_its_hook() -> None:
    scene = scene_with("before-start")
    scene.play("crash zk2", "wait 3s", "crash zk1, zk3", "start zk3", "wait 15s")
    scene.play("restart --only zk2", "at after hook before-start zk2: crash zk3; restore zk1; wait 15s")
    assert scene["zk2"].server is None
    assert "newer data is on zk3" in scene.last.render()
