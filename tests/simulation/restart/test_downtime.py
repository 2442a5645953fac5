"""While a member is stopped, no hook and no reboot begins until the others serve."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from tests.simulation.world import election
from zkprov.model.errors import NotHealthyError
from zkprov.model.suggestion import suggestion_lines

HOOKS = ("after-stop", "before-start", "before-reboot", "after-reboot")
OVERRIDE = "--override R4 --reason x"
STOPS_OF_LEADER = (
    "restart zk3",
    "restart zk3 --reboot",
    f"remove zk3 --no-backup {OVERRIDE}",
    f"zkprov set-role zk3 observer {OVERRIDE}",
)


def scene_with(*hooks: str) -> Scene:
    """Its leader zk3 does not hand over."""
    scene = Scene("healthy 3", "long log zk1", checked=False)
    scene.world.hooks = set(hooks)
    return scene


def hooks_run(scene: Scene) -> list[str]:
    return [point.split()[2] for point in scene.stage.points if point.startswith("before hook ")]


def elect_only_with_zk3(monkeypatch: pytest.MonkeyPatch) -> None:
    lead = election._lead
    monkeypatch.setattr(
        election, "_lead", lambda world, *rest: bool(world.machines["zk3"].server) and lead(world, *rest)
    )


@pytest.mark.parametrize("command", STOPS_OF_LEADER)
def test_without_a_new_leader_the_server_starts_again_at_once(command: str, monkeypatch: pytest.MonkeyPatch) -> None:
    scene = scene_with(*HOOKS)
    elect_only_with_zk3(monkeypatch)
    result = scene.play(command).result
    assert hooks_run(scene) == []
    assert scene.acts == ["stop zk3", "start zk3"]
    assert "zk1, zk2 did not serve within" in result.headline
    assert "without the hook after-stop, the hook before-start" in result.evidence[0]
    assert not any("start ZooKeeper" in line for line in suggestion_lines(result.next))
    assert all(server.serves for server in scene.world.servers)


def test_the_patch_hook_alone_waits_too(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = scene_with("before-reboot")
    elect_only_with_zk3(monkeypatch)
    scene.play("restart zk3 --reboot")
    assert (hooks_run(scene), scene.acts) == ([], ["stop zk3", "start zk3"])


@pytest.mark.parametrize("command", STOPS_OF_LEADER)
def test_the_hooks_run_once_there_is_a_new_leader(command: str) -> None:
    scene = scene_with(*HOOKS)
    leaders = []
    outcome = scene.play(command, at={"before hook after-stop zk3": lambda: leaders.extend(scene.world.leaders)})
    assert (outcome.exit_code, len(leaders)) == (0, 1)


def test_a_follower_starts_again_if_another_one_dies_at_its_stop() -> None:
    scene = scene_with(*HOOKS)
    scene.play("restart zk1", "at after stop zk1: power off zk2")
    assert hooks_run(scene) == []
    assert scene["zk1"].server.serves


def test_a_server_that_does_not_start_without_its_hooks_gets_them(monkeypatch: pytest.MonkeyPatch) -> None:
    def masked() -> None:
        raise NotHealthyError("the unit is masked")

    scene = scene_with(*HOOKS)
    elect_only_with_zk3(monkeypatch)
    scene.play("restart zk3", at={"before start zk3": masked})
    assert hooks_run(scene) == ["after-stop", "before-start"]
    assert scene["zk3"].server.serves


def test_the_hooks_run_in_an_outage_that_the_plan_has_announced() -> None:
    scene = Scene("healthy 1")
    scene.world.hooks = set(HOOKS)
    assert scene.play(f"restart zk1 {OVERRIDE}").exit_code == 0
    assert hooks_run(scene) == ["after-stop", "before-start"]


def test_a_server_that_the_quorum_needs_starts_before_the_hook_after_its_reboot() -> None:
    scene = scene_with("after-reboot")
    scene.play("restart zk1 --reboot", "at event rebooted: crash zk1; power off zk2; wait 15s")
    points = list(scene.stage.points)
    assert points.index("after start zk1") < points.index("before hook after-reboot zk1")


def test_the_result_does_not_advise_to_start_the_server_that_the_undo_has_started() -> None:
    scene = scene_with("before-reboot")
    result = scene.play("restart zk1 --reboot", "at after hook before-reboot zk1: crash zk2").result
    assert suggestion_lines(result.next)[0] == "zkprov restart --only zk2 --settle 1s    starts it"


def test_a_rescue_runs_the_hook_before_the_start_if_the_one_after_the_stop_has_run():
    scene = Scene("healthy 3", "long log zk1")
    scene.world.hooks = {"after-stop", "before-start"}
    scene.play("remove zk3 --no-backup --override R4 --reason x", "at after hook after-stop zk3: power off zk1")
    points = scene.stage.points
    assert points.index("before hook before-start zk3") < points.index("before start zk3")


def test_a_rollback_runs_the_held_hooks_if_the_server_does_not_start_without_them():
    def masked() -> None:
        raise NotHealthyError("the unit is masked")

    upgrade = ("zkprov upgrade --to 3.9.5 --soak 1s", "at after start zk1: kill", "wait 20s")
    scene = Scene("healthy 3", "release 3.8.6", *upgrade, checked=False)
    scene.world.hooks = {"after-stop", "before-start"}
    scene.play("abort", "at after stop zk1: power off zk2", at={"before start zk1": masked})
    assert hooks_run(scene) == ["after-stop", "before-start"]
    assert scene["zk1"].server.serves


def test_the_command_that_repeats_a_reboot_keeps_its_hooks(tmp_path, monkeypatch):
    scene = scene_with("before-reboot")
    elect_only_with_zk3(monkeypatch)
    failed = scene.play(f"restart zk3 --reboot --playbooks {tmp_path}")
    assert f"restart --only zk3 --reboot --playbooks {tmp_path}" in failed.commands


@pytest.mark.parametrize("needs_hooks", [False, True])
def test_a_repair_of_zoo_cfg_runs_the_held_hooks_only_if_the_server_does_not_start_without_them(needs_hooks: bool):
    def start() -> None:
        if needs_hooks:
            raise NotHealthyError("the unit is masked")

    scene = Scene("healthy 3", "overwrite zk1", "bounce zk1", "wait 10s", checked=False)
    scene.world.hooks = {"after-stop", "before-start"}
    scene.play("zkprov adopt", "at after stop zk1: crash zk2", at={"before start zk1": start})
    assert hooks_run(scene) == (["after-stop", "before-start"] if needs_hooks else [])
    assert scene["zk1"].server.serves
