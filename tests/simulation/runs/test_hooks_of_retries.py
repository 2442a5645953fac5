"""A run is done only when each of its hooks has succeeded on its host, in the state that the hook is meant for."""

from __future__ import annotations

from functools import cache

import pytest

from tests.simulation.explore.changes import CHANGES, IN_CONTAINERS
from tests.simulation.support.scene import Scene
from tests.simulation.world.hooks import ALL_HOOKS
from zkprov.model.errors import NotHealthyError

OF_SERVER = ("before-stop", "after-stop", "before-start", "after-start")
BY_NAME = {change.name: change for change in (*CHANGES, *IN_CONTAINERS) if not change.name.startswith("clients")}


def scene_before(name: str, hooks=ALL_HOOKS) -> Scene:
    scene = Scene(*BY_NAME[name].before, checked=False)
    scene.world.hooks = set(hooks)
    return scene


@cache
def hooks_without_fault(name: str) -> tuple[tuple[str, str, bool], ...]:
    scene = scene_before(name)
    assert scene.play(BY_NAME[name].command).exit_code == 0
    return tuple(dict.fromkeys(scene.world.succeeded_hooks))


def disturb(scene: Scene, command: str, way: str, hook: str, host: str):
    def fail() -> None:
        raise NotHealthyError(f"the hook {hook} failed with exit code 1", place=host, remedy="fix the hook")

    point = f"before hook {hook} {host}"
    return scene.play(command, at={point: fail}) if way == "fail" else scene.play(command, f"at {point}: {way}")


def retry(scene: Scene, command: str):
    """An undone run names its next command. A run without a plan is continued by its own command."""
    is_undone = "; undone;" in scene.summary
    scene.play("wait 20s")
    if is_undone and any(step.command for step in scene.last.result.next):
        return scene.play("follow")
    has_plan = scene.has_unfinished_run and scene.recorded_runs[0].plan.steps
    return scene.play("resume" if has_plan else command)


def left_out(name: str, way: str, hook: str, host: str) -> set[tuple[str, str, bool]]:
    command = BY_NAME[name].command
    scene = scene_before(name)
    assert disturb(scene, command, way, hook, host).exit_code != 0
    assert retry(scene, command).exit_code == 0, scene.summary
    # a retry may find another leader, or a disk that is empty by now
    needed = {ran for ran in hooks_without_fault(name) if not ran[0].endswith(("hand-over", "refill"))}
    return needed - set(scene.world.succeeded_hooks)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("name", "way", "hook", "host"),
    [
        ("restart", "fail", "after-stop", "zk2"),
        ("restart", "interrupt", "before-start", "zk3"),
        ("restart", "kill", "after-stop", "zk2"),
        ("restart", "fail", "after-start", "zk2"),
        ("remove", "fail", "after-stop", "zk1"),
        ("upgrade", "fail", "after-release", "zk2"),
        ("repair-restarted", "interrupt", "after-stop", "zk1"),
        ("repair-most", "fail", "after-stop", "zk2"),
        ("repair-most", "interrupt", "before-start", "zk2"),
    ],
)
def test_a_retry_makes_up_for_the_hook(name, way, hook, host):
    assert left_out(name, way, hook, host) == set()


@pytest.mark.parametrize(
    ("trigger", "stops_again"),
    [
        ("at before hook after-stop zk2: interrupt", True),
        ("at before hook after-start zk2: interrupt", False),
        ("at before hook after-restart zk2: kill", False),
    ],
)
def test_another_machine_stops_the_server_again_only_for_a_hook_that_needs_it(trigger, stops_again):
    scene = scene_before("restart")
    scene.play("restart", trigger, "wait 20s")
    assert scene.play("elsewhere resume RUN").exit_code == 0
    assert ("stop zk2" in scene.acts) == stops_again


@pytest.mark.parametrize("hook", ["after-reboot", "before-start"])
def test_a_start_without_its_hook_does_not_complete_a_reboot(hook):
    scene = scene_before("reboot", ["after-reboot", "before-start"])
    scene.play(
        "restart zk1 --reboot", "at event rebooted: crash zk1", f"at before hook {hook} zk1: interrupt", "wait 20s"
    )
    assert scene["zk1"].server.serves
    assert scene.play("resume").exit_code == 0
    assert ("before-start", "zk1", False) in scene.world.succeeded_hooks
    assert "reboot zk1" not in scene.acts


@pytest.mark.parametrize("host", ["zk1", "zk3"])
def test_an_adoption_makes_up_for_the_hook_after_an_installation(host):
    scene = scene_before("adopt-unit", ["after-release"])
    for name in ("zk1", "zk2", "zk3"):
        scene[name].releases = ()
    command = BY_NAME["adopt-unit"].command
    assert disturb(scene, command, "fail", "after-release", host).exit_code != 0
    assert retry(scene, command).exit_code == 0
    assert {name for _, name, _ in scene.world.succeeded_hooks} == {"zk1", "zk2", "zk3"}


def test_a_restart_by_another_operator_does_not_replace_the_hooks():
    scene = scene_before("restart", OF_SERVER)
    disturb(scene, "restart", "fail", "before-stop", "zk2")
    assert scene.play("bounce zk2", "wait 20s", "resume").exit_code == 0
    assert ("after-stop", "zk2", False) in scene.world.succeeded_hooks


def test_hooks_that_were_left_out_in_an_outage_run_later():
    scene = scene_before("restart", OF_SERVER)
    scene.play("restart", "at after stop zk2: crash zk1", "start zk1", "wait 20s")
    assert ("after-stop", "zk2", False) not in scene.world.succeeded_hooks
    assert scene.play("resume").exit_code == 0
    assert ("after-stop", "zk2", False) in scene.world.succeeded_hooks


def test_a_member_that_is_down_gets_the_hooks_of_a_rolling_restart():
    scene = scene_before("restart", OF_SERVER)
    assert scene.play("crash zk1", "wait 5s", "restart zk1 zk2").exit_code == 0
    assert ("after-stop", "zk1", False) in scene.world.succeeded_hooks


@pytest.mark.guard
@pytest.mark.parametrize(
    ("name", "hook", "host"),
    [
        ("restart", "after-stop", "zk1"),
        ("restart", "before-start", "zk3"),
        ("restart-config", "before-start", "zk2"),
        ("upgrade", "before-start", "zk1"),
        ("reboot", "before-reboot", "zk2"),
        ("recreate", "after-stop", "zk2"),
        ("convert", "after-stop", "zk1"),
        ("repair-restarted", "after-stop", "zk1"),
        ("repair-most", "after-stop", "zk1"),
        ("repair-most", "before-start", "zk2"),
    ],
)
def test_a_signal_in_a_hook_leaves_no_server_down(name, hook, host):
    scene = scene_before(name)
    assert disturb(scene, BY_NAME[name].command, "interrupt", hook, host).exit_code == 7
    scene.play("wait 20s")
    assert all(scene[one].server.serves for one in BY_NAME[name].servers or (host,))
    assert (hook, host, False) not in scene.world.succeeded_hooks


def test_a_signal_in_a_hook_starts_a_leader_that_was_stopped_for_its_removal():
    scene = Scene("healthy 3", "long log zk1")
    scene.world.hooks = {"after-stop"}
    disturb(scene, "remove zk3 --no-backup --override R4 --reason x", "interrupt", "after-stop", "zk3")
    assert scene.acts == ["stop zk3", "start zk3"]


def test_a_signal_in_the_hook_of_a_rollback_leaves_no_server_down():
    scene = scene_before("upgrade", ["after-stop"])
    scene.play(BY_NAME["upgrade"].command, "at after hook after-stop zk1: kill", "start zk1", "wait 20s")
    scene.play("resume", "at after start zk1: kill", "wait 20s")
    assert scene.play("abort", "at before hook after-stop zk1: interrupt").exit_code == 7
    assert scene.releases == ["3.8.6"] * 3


def test_a_signal_during_a_reboot_does_not_wait_for_the_host():
    scene = scene_before("reboot", ())
    scene.play("restart --reboot", "at event rebooting: interrupt")
    assert "told to reboot" in scene.last.result.stands


def test_after_a_signal_the_start_does_not_wait_for_a_silent_host():
    scene = Scene("healthy 3", "spare zk4", "power off zk4", "wait 20s", "new setting", "hook before-start")
    disturb(scene, "restart zk2 --config", "interrupt", "before-start", "zk2")
    assert scene.acts[-1] == "start zk2"


def test_after_a_signal_a_member_that_was_down_does_not_start_without_its_hook():
    scene = Scene("healthy 3", "hook before-start", "crash zk2")
    disturb(scene, "restart zk2", "interrupt", "before-start", "zk2")
    assert scene.play("resume").exit_code == 0
    assert scene.world.succeeded_hooks == [("before-start", "zk2", False)]
