"""No reboot and no new server where a boot empties the folders, but every repair."""

from __future__ import annotations

from functools import partial

import pytest

from tests.simulation.support.scene import Scene
from zkprov.model.host.volatile import Content, Emptied, VolatilePlace

REBOOT = "restart --reboot"


def make_volatile(scene: Scene, name: str, content: Content = Content.DATA, when: Emptied = Emptied.AT_BOOT) -> None:
    scene[name].volatile = (VolatilePlace(content, "/tmp/zookeeper", when, "a rule"),)


@pytest.mark.guard
@pytest.mark.parametrize("content", Content)
def test_no_override_allows_the_reboot(content: Content) -> None:
    scene = Scene("healthy 3", checked=False)
    make_volatile(scene, "zk2", content)
    outcome = scene.play(f"{REBOOT} --override R4 --reason x --accept next-start")
    assert (outcome.exit_code, scene.acts) == (4, [])
    assert "a boot empties /tmp/zookeeper" in outcome.text


def test_neither_another_host_nor_a_cleaner_by_age_prevents_a_reboot() -> None:
    scene = Scene("healthy 3", checked=False)
    make_volatile(scene, "zk1", when=Emptied.BY_AGE)
    make_volatile(scene, "zk2")
    assert scene.play("restart zk1 --reboot").exit_code == 0


@pytest.mark.parametrize("point", ["event step.begun", "after hook before-reboot zk1"])
def test_the_run_asks_again(point: str) -> None:
    scene = Scene("healthy 3", checked=False)
    scene.world.hooks.add("before-reboot")
    outcome = scene.play(REBOOT, at={point: partial(make_volatile, scene, "zk1")})
    assert "a reboot would delete" in outcome.result.headline
    assert scene["zk1"].boots == 1 and scene["zk1"].server.serves


@pytest.mark.parametrize(("point", "boots", "exit_code"), [("after stop zk1", 1, 4), ("event rebooted", 2, 0)])
def test_resume_refuses_only_a_reboot_that_is_still_to_come(point: str, boots: int, exit_code: int) -> None:
    scene = Scene("healthy 3", "restart zk1 --reboot", f"at {point}: kill", "wait 1m")
    make_volatile(scene, "zk1")
    assert scene.play("resume").exit_code == exit_code
    assert scene["zk1"].boots == boots and scene["zk1"].server.serves


@pytest.mark.parametrize("command", ["add zk4", "zkprov replace-node zk1 zk4", "zkprov sync"])
def test_a_new_server_is_refused(command: str) -> None:
    scene = Scene("healthy 3", "spare zk4", checked=False)
    make_volatile(scene, "zk4")
    outcome = scene.play(command)
    assert (outcome.exit_code, scene.acts) == (4, [])
    assert "zkprov_data_dir" in outcome.text


@pytest.mark.parametrize("command", ["add zk4", "zkprov replace-node zk1 zk4"])
@pytest.mark.parametrize(
    ("members", "content", "when", "exit_code"),
    [
        ("zk1 zk2 zk3", Content.DATA, Emptied.AT_BOOT, 0),
        ("zk1 zk2", Content.DATA, Emptied.AT_BOOT, 4),
        ("zk1 zk2 zk3", Content.DATA, Emptied.BY_AGE, 4),
        ("zk1 zk2 zk3", Content.INSTALLATION, Emptied.AT_BOOT, 4),
    ],
)
def test_a_new_server_may_be_like_all_members(
    command: str, members: str, content: Content, when: Emptied, exit_code: int
) -> None:
    scene = Scene("healthy 3", "spare zk4", checked=False)
    for name in members.split():
        make_volatile(scene, name, content, when)
    make_volatile(scene, "zk4")
    outcome = scene.play(command)
    assert outcome.exit_code == exit_code
    assert "a boot empties /tmp/zookeeper" in (outcome.text if exit_code else str(outcome.plan))


def test_a_new_ensemble_is_refused() -> None:
    scene = Scene("empty 3", checked=False)
    make_volatile(scene, "zk3")
    assert "zkprov_data_dir" in scene.play("zkprov bootstrap").text
    assert not scene.acts


@pytest.mark.parametrize(("fault", "new"), [("power off zk1", "zk4"), ("wipe zk1", "--same-host")])
def test_a_repair_is_only_warned(fault: str, new: str) -> None:
    scene = Scene("healthy 3", "spare zk4", "crash zk1", fault, "wait 20s")
    make_volatile(scene, "zk1")
    make_volatile(scene, "zk4")
    outcome = scene.play(f"zkprov replace-node zk1 {new}")
    assert outcome.exit_code == 0
    assert "a boot empties /tmp/zookeeper" in str(outcome.plan)
