"""A command that needs one sound member does not fail because of another, and a broken member can be cured."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.simulation.support.scene import Scene

BROKEN = (
    "crash {}",
    "power off {}",
    "freeze {}",
    "partition {}",
    "cut off {}",
    "no ssh {}",
    "hang {}",
    "read only {}",
    "withhold session of {} lost",
    "withhold session of {} failing",
    "withhold ledger of {} lost",
    "withhold new-session of {} lost",
    "withhold admin-server of {} lost",
    "withhold host of {} failing",
)
FOLLOWER_AND_LEADER = ("zk1", "zk5")
COMMANDS = (
    "report {run}",
    "abort",
    "history",
    "render zk2",
    "retired list",
    "backup create",
    "backup verify",
    "backup fetch {folder}",
    "grant --to sasl:kafka --yes",
    "pause --reason test",
    "unpause",
)
"""The others judge or change all members, or read none. `canary` needs sockets: see tests/real/test_canary.py."""


@pytest.mark.matrix(keep=4)
@pytest.mark.parametrize("name", FOLLOWER_AND_LEADER)
@pytest.mark.parametrize("fault", BROKEN)
def test_commands_that_need_one_member(fault: str, name: str, tmp_path: Path) -> None:
    scene = Scene("healthy 5", "restart zk2", "at after fence zk2: interrupt", checked=False)
    scene.play(fault.format(name), "wait 30s")
    (run,) = scene.recorded_runs
    outcomes = [scene.play(f"zkprov {command.format(run=run.id, folder=tmp_path)}") for command in COMMANDS]
    assert not [outcome for outcome in outcomes if outcome.exit_code]
    # only the leader's configuration is certain, so this command needs that member
    is_leader_hidden = fault.format(name) == "cut off zk5"
    assert scene.play("zkprov connect-string").exit_code == (4 if is_leader_hidden else 0)
    assert "config, epochs, data" in repr(scene.play("zkprov backup list"))


@pytest.mark.matrix(keep=4)
@pytest.mark.parametrize("layout", ["healthy", "static"])
@pytest.mark.parametrize("fault", BROKEN)
def test_another_member_is_started_without_a_ledger(fault: str, layout: str) -> None:
    scene = Scene(f"{layout} 5", fault.format("zk1"), "crash zk2", "wait 30s")
    assert scene.play("restart zk2").exit_code == 0, scene.last


def backup_of_zk2() -> tuple[Scene, str]:
    scene = Scene("healthy 3", "zkprov backup create --data-of zk2", checked=False)
    (name,) = scene["zk2"].backups
    return scene, name


def test_an_incomplete_list_of_backups_is_no_success() -> None:
    scene, name = backup_of_zk2()
    outcome = scene.play("no ssh zk1", "zkprov backup list")
    assert outcome.exit_code == 4 and name in repr(outcome) and "not read  zk1" in repr(outcome)


@pytest.mark.parametrize("command", ["verify", "fetch {}"])
def test_a_backup_needs_only_the_host_with_its_data(command: str, tmp_path: Path) -> None:
    scene, name = backup_of_zk2()
    line = f"zkprov backup {command.format(tmp_path)} {name}"
    scene["zk3"].backups[name].manifest = None
    outcome = scene.play("no ssh zk1", line)
    assert outcome.exit_code == 0 and "not read  zk1" in repr(outcome) and "not read  zk3" in repr(outcome)


@pytest.mark.parametrize("command", ["verify", "fetch {}"])
def test_a_backup_does_not_pass_without_the_host_with_its_data(command: str, tmp_path: Path) -> None:
    scene, name = backup_of_zk2()
    line = f"zkprov backup {command.format(tmp_path)} {name}"
    assert scene.play("no ssh zk2", line).exit_code == 4
    assert scene.play(f"{line} --host zk2").exit_code == 4
    assert scene.play(f"{line} --host zk1").exit_code == 0


def test_a_minority_does_not_prove_that_there_is_no_ledger() -> None:
    scene = Scene("healthy 5", "withhold ledger of zk1, zk3 lost", "crash zk2", "wait 5s")
    assert "check `ledger` is unknown" in repr(scene.play("restart zk2"))


def test_a_named_source_is_not_passed_over() -> None:
    assert Scene("healthy 3", "no ssh zk1").play("zkprov backup create --data-of zk1").exit_code == 4


@pytest.mark.parametrize("name", FOLLOWER_AND_LEADER)
def test_a_member_without_sessions_is_removed(name: str) -> None:
    scene = Scene("healthy 5", f"withhold session of {name} lost")
    assert scene.play(f"remove {name}").exit_code == 0, scene.last
    scene.play("status")
    assert scene.summary.startswith("safe")


@pytest.mark.parametrize(("name", "act"), [("zk1", "restart"), ("zk5", "stop")])
def test_a_member_without_sessions_is_restarted(name: str, act: str) -> None:
    scene = Scene("healthy 5", f"withhold session of {name} lost")
    assert scene.play("restart zk2").exit_code == 4
    assert f"zkprov restart --only {name}" in repr(scene.play("status"))
    scene.play(f"restart {name}", f"at after {act} {name}: mend", "status")
    assert scene.summary.startswith("safe")


@pytest.mark.matrix(keep=2)
@pytest.mark.parametrize("fault", ["break start zk2", "partition zk2"])
@pytest.mark.parametrize("command", ["restart zk2", "restart zk1 zk2", "restart"])
def test_a_failed_start_leaves_no_unfinished_run(command: str, fault: str) -> None:
    scene = Scene("healthy 5", "crash zk1, zk2", fault, "wait 5s")
    outcome = scene.play(command)
    assert outcome.exit_code == 4 and "zk2 does not serve, as before" in repr(outcome)
    assert not scene.has_unfinished_run and not scene.fenced


def test_a_failed_start_with_new_files_ends_with_the_former_ones() -> None:
    scene = Scene("healthy 3", "new setting", "crash zk1", "break start zk1", "wait 5s")
    assert "has its former files and does not serve" in repr(scene.play("restart zk1 --config"))
    assert not scene.has_unfinished_run and not scene.fenced


def test_a_member_that_came_back_since_the_plan_is_started_by_the_undo() -> None:
    scene = Scene("healthy 5", "crash zk1", "wait 5s")
    faults = ("before step 1: start zk1; wait 10s; break start zk1", "at after restart zk1: repair; crash zk1")
    assert "zk1 serves again" in repr(scene.play("restart", *faults))
