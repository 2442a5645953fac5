"""A fault occurs during `add-node`. The run ends in time, and its advice leads to the planned or the former state.

`tests/simulation/scenarios/hosts.txt` has these faults in other phases.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from tests.faults.scene import Instant
from tests.hosts.cuts import LIMIT_S, QUICK, Phase, Scene

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(900),
]
NEW = "zk4"
BEFORE_PROMOTION = Instant(3, "act")


@pytest.fixture
def scene(make_scene: Callable[..., Scene], three_members: str) -> Scene:
    return make_scene(three_members, count=4, members=3)


def add(scene: Scene, phase: Phase) -> Any:
    running = scene.start(phase, "add-node", NEW, *QUICK, host=NEW)
    scene.reach(running, phase)
    return running


@pytest.mark.parametrize(
    ("phase", "healed"), [("in install", "afterwards"), (BEFORE_PROMOTION, "while it waits")], ids=str
)
def test_a_run_can_be_ended_after_a_partition(scene: Scene, phase: Phase, healed: str) -> None:
    running = add(scene, phase)
    scene.cut_off()
    scene.go(running)
    if healed == "while it waits":
        scene.a_while(running, 12)
        scene.mend()
    done = running.wait(LIMIT_S)
    scene.mend()
    scene.carried_on(done, NEW)


@pytest.mark.parametrize(("phase", "whose"), [("in configure", "joiner"), (BEFORE_PROMOTION, "leader")], ids=str)
def test_a_run_can_be_ended_after_a_power_cut(scene: Scene, phase: Phase, whose: str) -> None:
    leader = scene.leader()
    running = add(scene, phase)
    scene.power_cut({"joiner": NEW, "leader": leader}[whose])
    scene.go(running)
    if scene.rng.random() < 0.5:
        scene.a_while(running, 8)
        scene.mend()
    done = running.wait(LIMIT_S)
    scene.mend()
    scene.carried_on(done, NEW)


def test_a_run_can_be_ended_after_zkprov_and_its_children_were_killed(scene: Scene) -> None:
    running = add(scene, "in start")
    scene.kill(running, everything=True)
    scene.release()
    scene.carried_on(None, NEW)


@pytest.mark.parametrize(("phase", "released"), [("before start", "at once"), ("in configure", "afterwards")])
def test_orphans_of_a_killed_zkprov_do_no_harm(scene: Scene, phase: Phase, released: str) -> None:
    """What it has started goes on without it: at once, or when somebody else has carried on and is done."""
    running = add(scene, phase)
    scene.kill(running)
    orphans = scene.orphans()
    assert orphans, "nothing is left"
    if released == "at once":
        scene.release()
    found = scene.carried_on(None, NEW)
    if released == "afterwards":
        scene.release()
        scene.await_end(orphans)
        assert scene.ended(NEW) == found
