"""A fault occurs during `add-node`. The run ends in time, and its advice leads to the planned or the former state.

`tests/simulation/scenarios/hosts.txt` and `faults_in_a_row.txt` have these faults in other phases.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.faults.scene import Instant
from tests.hosts.cuts import LIMIT_S, QUICK, Phase, Scene
from tests.real.driver import Running

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(900),
]
NEW = "zk4"
BEFORE_PROMOTION = Instant(3, "act")


@pytest.fixture
def scene(make_scene: Callable[..., Scene], three_members: str) -> Scene:
    return make_scene(three_members, count=4, members=3)


def add(scene: Scene, phase: Phase) -> Running:
    running = scene.start(phase, "add-node", NEW, *QUICK, host=NEW)
    scene.reach(running, phase)
    return running


def test_a_run_can_be_ended_after_a_partition_in_a_play(scene: Scene) -> None:
    running = add(scene, "in install")
    scene.cut_off()
    scene.go(running)
    done = running.wait(LIMIT_S)
    scene.mend()
    scene.carried_on(done, NEW)


def end_after_a_power_cut(scene: Scene, running: Running, name: str) -> None:
    """The power returns while the run waits, or after its end."""
    scene.power_cut(name)
    scene.go(running)
    if scene.rng.random() < 0.5:
        scene.a_while(running, 8)
        scene.mend()
    done = running.wait(LIMIT_S)
    scene.mend()
    scene.carried_on(done, NEW)


def test_a_run_can_be_ended_after_a_power_cut_of_the_joiner(scene: Scene) -> None:
    end_after_a_power_cut(scene, add(scene, "in configure"), NEW)


def test_a_run_is_killed_with_its_children_and_then_cut_off_for_a_while(scene: Scene) -> None:
    scene.kill(add(scene, "in start"), everything=True)
    scene.release()

    running = scene.resume_until(BEFORE_PROMOTION)
    scene.cut_off()
    scene.go(running)
    scene.a_while(running, 12)
    scene.mend()
    scene.carried_on(running.wait(LIMIT_S), NEW)


def test_a_run_is_killed_in_a_hook_and_then_the_leader_loses_its_power(scene: Scene) -> None:
    leader = scene.leader()
    scene.kill(add(scene, "before start"))
    scene.await_end(scene.orphans())
    scene.release()

    end_after_a_power_cut(scene, scene.resume_until(BEFORE_PROMOTION), leader)


def test_orphans_of_a_killed_zkprov_do_no_harm(scene: Scene) -> None:
    """Its play continues only after another zkprov has ended the run."""
    running = add(scene, "in configure")
    scene.kill_cleanup()
    scene.kill(running)
    orphans = scene.orphans()
    assert orphans, "nothing is left"
    found = scene.carried_on(None, NEW)
    scene.release()
    scene.await_end(orphans)
    assert scene.ended(NEW) == found
