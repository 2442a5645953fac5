"""Voters have returned with old disks. No start drops the writes that only a stopped server still has."""

import pytest

from tests.simulation.hosts.test_unread_hosts import UNREAD, paste, scene_of
from zkprov.model.rules import Rule

LAYOUTS = ["healthy", "adopted", "static"]
RESTORE = "crash zk1|crash zk2, zk3|wait 1m|restore zk2, zk3|wait 30s"
RESTORED = f"back up zk2, zk3|wait 1h|{RESTORE}"
PASTS = {
    "two snapshots": RESTORED,
    "a second election": f"{RESTORED}|bounce zk3|wait 1m",
    "an epoch that is used again": f"back up zk2, zk3|bounce zk3|wait 1m|{RESTORE}|wait 1h",
    "one was behind": "back up zk3|crash zk2|wait 1h|crash zk1, zk3|restore zk3|start zk2|wait 30s",
}
OLD_VOTERS = (
    "healthy 3 observers 1|back up zk1, zk2, zk3|wait 1h|crash zk4|crash zk1, zk2, zk3|partition zk1|partition zk2"
    "|restore zk1, zk2, zk3|crash zk1, zk2, zk3|mend"
)
WITHOUT_QUORUM = [(f"healthy 3|{RESTORED}|crash zk2, zk3", "zk1"), (OLD_VOTERS, "zk4")]


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("past", PASTS)
def test_the_only_copy_is_not_started_under_the_leader(layout, past):
    scene = scene_of(f"{layout} 3|{PASTS[past]}")
    status = scene.play("status")
    assert (status.exit_code, status.commands) == (3, ("heal --plan",))
    assert scene.play("restart zk1").refusal


@pytest.mark.parametrize("past", PASTS)
def test_heal_keeps_the_only_copy(past):
    scene = scene_of(f"healthy 3|{PASTS[past]}")
    last = scene["zk1"].data.last
    assert scene.play("zkprov heal --keep zk1").exit_code == 0
    assert scene.world.leaders[0].data.last.contains(last)


@pytest.mark.parametrize("unread", UNREAD)
@pytest.mark.parametrize("host", ["zk2", "zk3"])
def test_an_unread_host_does_not_hide_the_loss(unread, host):
    scene = scene_of(f"healthy 3|{RESTORED}|{unread.format(host)}")
    assert "restart --only zk1" not in scene.play("status").commands
    assert scene.play("restart zk1").refusal


@pytest.mark.parametrize(("lines", "newest"), WITHOUT_QUORUM)
def test_a_start_without_a_quorum_gives_up_no_copy_unless_told_to(lines, newest):
    scene = scene_of(lines)
    assert scene.play("status").commands[0] == f"recover --data-of {newest}"
    assert scene.play("restart --only zk1,zk2,zk3").refusal.rule is Rule.EMPTY_JOINER
    accepted = paste(scene, "older-data")
    assert accepted.exit_code == 0
    assert f"accepted: the writes that only {newest} has are lost" in accepted.plan.notes
    assert scene.play("zkprov heal --keep zk3", "status").exit_code == 0


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("then", ["wait 1s", "bounce zk2|wait 1m", "crash zk1, zk2"])
def test_the_unacknowledged_writes_of_a_crashed_leader_raise_no_alarm(layout, then):
    scene = scene_of(f"{layout} 3|wait 1h|partition zk3|wait 5s|crash zk3|mend|wait 1h|{then}|status")
    assert paste(scene, "restart --only").exit_code == 0
    assert scene.play("status").exit_code == 0


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_clock_that_was_set_back_since_the_election_raises_no_alarm(layout):
    scene = scene_of(f"{layout} 3|bounce zk3|wait 5m")
    scene.world.leaders[0].data.epoch_at += 3600
    assert scene.play("crash zk1", "wait 20s", "status").exit_code == 0
    assert paste(scene, "restart --only").exit_code == 0


def test_a_host_that_returns_after_a_recovery_does_not_block_the_start_for_good():
    recovered = "healthy 3|power off zk2, zk3|wait 20s|zkprov recover --dead zk2=x --dead zk3=x"
    scene = scene_of(f"{recovered}|wait 1h|crash zk1|start zk2|crash zk2")
    for command in ("status", "restart --only zk1"):
        assert "stop ZooKeeper on zk2, and move zoo.cfg and the data aside" in scene.play(command).text

    scene.play("wipe zk2")
    del scene["zk2"].files[scene["zk2"].host.zoo_cfg]
    assert scene.play("restart --only zk1").exit_code == 0


def test_an_unread_leader_does_not_hide_disks_that_were_restored_at_once():
    scene = scene_of("healthy 3|back up zk2, zk3|wait 1h|crash zk1, zk2, zk3|restore zk2, zk3|no ssh zk3|wait 30s")
    assert scene.play("restart zk1").refusal


def test_an_unfinished_run_does_not_hide_what_the_start_needs():
    unfinished = "healthy 3|spare zk4, zk5, zk6|add zk4|after step 1: kill"
    scene = scene_of(f"{unfinished}|outage zk5, zk6|wait 30s|power off zk6|crash zk1, zk2, zk3, zk5|wait 30s")
    for command in ("status", "restart --only zk1,zk2,zk3"):
        assert "stop ZooKeeper on zk5, and move" in scene.play(command).text


@pytest.mark.parametrize("layout", LAYOUTS)
def test_disks_from_before_the_first_run_of_zkprov_are_not_proposed(layout):
    scene = scene_of(f"{layout} 3|back up zk2, zk3|wait 1h|restart zk1|{RESTORE}")
    shown = scene.play("zkprov heal --plan")
    assert "heal --keep zk1" in shown.text and "keep side B" not in shown.text
