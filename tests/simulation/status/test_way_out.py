"""After a failure, zkprov says why, and the commands that it names lead out."""

from __future__ import annotations

from functools import partial

import pytest
from msgspec.structs import replace

from tests.simulation.edges import disk
from tests.simulation.support.scene import Scene

CANNOT_WRITE = "zk1: the server's user cannot write into the folder of zoo.cfg"
UPGRADE = "zkprov upgrade --to 3.9.5 --soak 30s"


def set_writable(scene: Scene, writable: bool, *names: str) -> None:
    for name in names:
        scene[name].config_writable = writable


def with_missed_write(*names: str) -> Scene:
    """These members could not write the configuration of the last reconfig, and still cannot."""
    scene = Scene("healthy 3", "spare zk4", checked=False)
    scene.play("add zk4", at={"before reconfig": partial(set_writable, scene, False, *names)})
    return scene


# -- the folder of zoo.cfg


def test_a_change_of_members_is_refused_if_one_cannot_write_its_configuration() -> None:
    scene = Scene("healthy 3", "spare zk4")
    set_writable(scene, False, "zk1")
    outcome = scene.play("add zk4")
    assert outcome.exit_code == 3 and CANNOT_WRITE in outcome.text
    assert not scene.acts


def test_a_folder_that_is_closed_during_the_run_prevents_the_reconfig() -> None:
    scene = Scene("healthy 3", "spare zk4")
    outcome = scene.play("add zk4", at={"after start zk4": partial(set_writable, scene, False, "zk1")})
    assert CANNOT_WRITE in outcome.result.headline
    assert "before reconfig" not in scene.stage.points


def test_a_gate_that_runs_out_of_time_quotes_the_log() -> None:
    scene = with_missed_write("zk1")
    quoted = [line for line in scene.last.result.evidence if "its log says" in line]
    assert len(quoted) == 1 and quoted[0].startswith("zk1: ") and quoted[0].endswith("(Permission denied)")
    assert "restart --only zk1" in scene.last.commands


@pytest.mark.parametrize("names", [("zk1",), ("zk3",), ("zk1", "zk2", "zk3")])
def test_a_restart_cures_a_missed_write_once_the_folder_is_open(names: tuple[str, ...]) -> None:
    scene = with_missed_write(*names)
    restart = f"restart --only {','.join(names)}"
    assert scene.play(restart).exit_code == 4 and not scene.acts

    set_writable(scene, True, *names)
    assert scene.play(restart).exit_code == 0
    assert scene.play("add zk4").exit_code == 0


def test_a_missed_write_still_refuses_the_restart_of_another_member() -> None:
    scene = with_missed_write("zk1")
    set_writable(scene, True, "zk1")
    assert scene.play("restart --only zk2").exit_code == 4
    assert "restart --only zk1" in scene.last.commands


def test_a_restart_is_refused_for_a_configuration_that_it_would_not_replace() -> None:
    """It has the live version, but other members."""
    scene = Scene("healthy 3", "outdate config zk1")
    assert scene.play("restart --only zk1").exit_code != 0 and not scene.acts


def test_a_restart_cures_an_older_configuration_in_memory() -> None:
    """The server was started without `reconfigEnabled`, which its zoo.cfg has now."""
    scene = Scene("healthy 5", checked=False)
    server = scene["zk1"].server
    server.settings = {**server.settings, "reconfigEnabled": "false"}
    scene.play("manually remove zk4", "crash zk4")
    assert scene.play("restart --only zk2").exit_code == 4
    assert scene.play("restart --only zk1").exit_code == 0


# -- a server that exits


@pytest.mark.parametrize("trigger", ["at event sample", "at event settling"], ids=["confirmed", "soaked"])
def test_a_new_release_that_exits_after_it_has_served_is_rolled_back_at_once(trigger: str) -> None:
    scene = Scene("healthy 3", "release 3.8.6")
    outcome = scene.play(UPGRADE, f"{trigger}: crash zk1")
    assert "zk1: the server exited after its start" in outcome.result.headline
    assert not any("time limit" in line for line in outcome.result.evidence)
    assert scene.releases == ["3.8.6"] * 3
    assert "upgrade --to 3.9.5 --soak 30s" in scene.last.commands


def test_a_rollback_that_fails_says_why() -> None:
    scene = Scene("healthy 3", "new setting")
    outcome = scene.play("restart --config", "at after stop zk1: break start zk1")
    assert "zk1: its log says: Could not find or load main class" in outcome.result.evidence
    assert "the rollback failed: the reason is the same" in outcome.result.evidence
    assert "abort" in scene.last.commands


def test_a_resume_without_a_quorum_says_why_its_server_does_not_start() -> None:
    scene = Scene("healthy 3", "new setting", "restart --config", "at after stop zk1: kill", checked=False)
    outcome = scene.play("crash zk2", "break start zk1", "wait 15s", "resume")
    assert "Could not find or load main class" in " ".join(outcome.text.split())


def test_new_files_that_fail_on_a_later_member_lead_to_a_corrected_inventory() -> None:
    scene = Scene("healthy 3", "edit all settings.maxClientCnxns=500")
    breaks = partial(setattr, scene["zk2"], "start_fails")
    scene.play(
        "restart --config", at={"after stop zk2": partial(breaks, True), "after stop zk2 #2": partial(breaks, False)}
    )
    resume, abort, again = scene.last.commands
    assert (resume, abort, again) == ("resume", "abort", "restart --config")
    scene.play("edit all settings.maxClientCnxns=400")
    assert [scene.play(f"zkprov {command}").exit_code for command in (abort, again)] == [0, 0]


# -- a backup without a snapshot


@pytest.mark.guard
@pytest.mark.parametrize("command", [UPGRADE, "remove zk4", "replace zk4 zk5"])
def test_a_plan_does_not_begin_with_a_backup_that_lacks_a_snapshot(
    command: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    scene = Scene("healthy 4", "spare zk5", "release 3.8.6", checked=False)
    history = disk._history
    monkeypatch.setattr(disk, "_history", lambda *data, **use: replace(history(*data, **use), snapshots=()))
    outcome = scene.play(command)
    assert outcome.exit_code == 4 and "a backup needs a snapshot" in outcome.text
    assert not scene.recorded_runs
    assert scene.last.commands[0].endswith("--no-backup")
    assert scene.play("follow").exit_code == 0
    assert "a backup needs a snapshot" in scene.play("zkprov backup create").text


def test_a_restart_with_new_files_cures_a_zoo_cfg_that_zookeeper_refuses() -> None:
    scene = Scene("healthy 3")
    machine = scene["zk2"]
    machine.files[machine.host.zoo_cfg] += "syncLimit=soon\n"
    assert "syncLimit must be a number" in scene.play("restart").text and not scene.acts
    assert scene.play("restart --config").exit_code == 0
    assert "soon" not in machine.files[machine.host.zoo_cfg]
