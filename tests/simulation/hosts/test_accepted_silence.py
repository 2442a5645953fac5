"""`--accept silent-hosts` confirms that servers are off. Like `--dead`, it is refused against the evidence."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene

SILENT = "zk3, zk4, zk5"
ACCEPT = "--accept silent-hosts"
OLD_DISKS = "healthy 3|spare zk4, zk5|restart zk1|back up zk1, zk2|add zk4 zk5|wait 1h|restore zk1, zk2|crash zk1, zk2"
OLD_PAIR = "healthy 2|spare zk3, zk4, zk5|back up zk1, zk2|add zk3|wait 1h|add zk4 zk5|wait 1h"
STATES = [
    ("healthy 5|restart zk1|old list zk1, zk2|crash zk1, zk2", "restart --only zk1,zk2"),
    (OLD_DISKS, "restart --only zk1,zk2"),
    (f"{OLD_PAIR}|restore zk1, zk2|crash zk1, zk2|overwrite zk1", "adopt"),
]
SCREENS = (
    "status",
    "zkprov check",
    "restart",
    "restart --only zk1,zk2",
    "zkprov adopt",
    "zkprov recover",
    "remove zk1",
)


def scene_of(lines: str, fault: str) -> Scene:
    return Scene(*lines.split("|"), f"{fault} {SILENT}", "wait 20s")


@pytest.mark.parametrize(("lines", "command"), STATES)
def test_it_is_refused_if_an_election_port_answers(lines: str, command: str) -> None:
    scene = scene_of(lines, "cut off")
    refused = scene.play(f"zkprov {command} {ACCEPT}")
    assert refused.refusal
    assert "its election port accepts connections" in " ".join(refused.text.split())
    assert scene.acts == []


@pytest.mark.parametrize(("lines", "command"), STATES)
def test_it_is_refused_if_the_test_of_the_ports_gives_no_result(lines: str, command: str) -> None:
    scene = scene_of(lines, "power off")
    assert scene.play("withhold reachability of zk1, zk2 lost", f"zkprov {command} {ACCEPT}").exit_code
    assert scene.acts == []


@pytest.mark.parametrize(("lines", "command"), STATES)
def test_no_screen_advises_it_if_an_election_port_answers(lines: str, command: str) -> None:
    scene = scene_of(lines, "cut off")
    for screen in (*SCREENS, f"zkprov {command} {ACCEPT}"):
        assert "silent-hosts" not in scene.play(screen).text, screen


@pytest.mark.parametrize(("lines", "command"), STATES)
def test_it_works_once_the_servers_are_off_and_the_plan_shows_it(lines: str, command: str) -> None:
    scene = scene_of(lines, "cut off")
    assert scene.play(f"power off {SILENT}", f"wipe {SILENT}", "wait 20s", "status").commands == (
        f"{command} {ACCEPT}",
    )
    assert f"accepted: {SILENT} must stay off" in scene.play("follow").text
    assert scene["zk1"].server is not None


@pytest.mark.parametrize(("lines", "command"), STATES)
def test_a_saved_plan_tries_the_ports_again(lines: str, command: str) -> None:
    scene = scene_of(lines, "power off")
    assert scene.play(f"zkprov plan {command} {ACCEPT} --out plan.json").exit_code == 0
    assert scene.play(f"start {SILENT}", f"cut off {SILENT}", "wait 20s", "zkprov apply plan.json").exit_code
    assert scene.acts == []


@pytest.mark.guard
def test_a_run_tries_the_ports_before_each_start() -> None:
    lines, command = STATES[0]
    scene = scene_of(lines, "power off")
    returning = f"after step 1: start {SILENT}; cut off {SILENT}; wait 20s"
    assert scene.play(f"{command} {ACCEPT}", returning).exit_code
    assert len(scene.world.leaders) == 1
