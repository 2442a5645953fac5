"""The advice for members that are down also has a way out without them, where zkprov accepts one."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene


def ways_out(scene: Scene) -> list[str]:
    return [command for command in scene.last.commands if command.endswith(" NEW") or "remove-node" in command]


@pytest.mark.parametrize(
    ("situation", "asked", "members"),
    [
        ("healthy 3|spare zk9|crash zk2", "restart zk3", "{1,3,9}"),
        ("healthy 3|spare zk9|crash zk2|read only zk2", "status", "{1,3,9}"),
        ("healthy 3|spare zk9|power off zk2", "restart zk3", "{1,3,9}"),
        ("healthy 3|spare zk9|power off zk2", "status", "{1,3,9}"),
        ("healthy 5|spare zk9|power off zk1, zk2|unlist zk1, zk2", "status", "{3,4,5}"),
        ("healthy 5|spare zk9|crash zk2", "restart zk3", "{1,3,4,5,9}"),
        ("healthy 5|spare zk9|crash zk2|lose java zk2", "status", "{1,3,4,5,9}"),
        ("healthy 5|spare zk9|power off zk1, zk2", "restart zk3", "{3,4,5}"),
        ("healthy 5|spare zk9|power off zk1, zk2", "status", "{3,4,5}"),
    ],
)
def test_offered_command_replaces_lost_hosts(situation, members, asked):
    scene = Scene(*situation.split("|"), "wait 20s", asked)
    (command,) = ways_out(scene)
    scene.play("zkprov " + command.replace("NEW", "zk9"))
    assert scene.summary == f"done; members {members}"


@pytest.mark.parametrize(
    "situation",
    [
        "healthy 3",
        "static 3|crash zk2",
        "healthy 3|crash zk1, zk2",
        "healthy 3|cut off zk2|unlist zk2",
        "adopted 3|cut off zk2|unlist zk2",
        "healthy 5|crash zk2|diverge zk1",
        "healthy 3|spare zk4|add zk4|after step 2: kill|crash zk2",
    ],
)
def test_nothing_is_offered_that_would_be_refused(situation):
    assert ways_out(Scene(*situation.split("|"), "wait 20s", "status")) == []
