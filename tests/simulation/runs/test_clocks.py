"""A clock that jumps by a day neither shortens nor stretches what a run waits for."""

from __future__ import annotations

from functools import partial

import pytest

from tests.simulation.support.parts import evidence_of
from tests.simulation.support.scene import Scene

DAY_S = 86_400.0
SEASON = "--season 1m --reason test"

with_jumps = pytest.mark.parametrize("jump_s", [DAY_S, -DAY_S], ids=["ahead", "back"])


class Stopwatch:
    """Measures the world's own time between the moments at which it is called."""

    def __init__(self, scene: Scene) -> None:
        self._world = scene.world
        self._times = list[float]()
        self._world.is_punctual = True

    def __call__(self) -> None:
        self._times.append(self._world.now)

    @property
    def seconds(self) -> float:
        began, ended = self._times
        return ended - began


def own_clock_jump(scene: Scene, seconds: float):
    return partial(setattr, scene.world, "own_clock_ahead_s", seconds)


@with_jumps
def test_the_wait_until_stable_takes_its_time(jump_s):
    scene = Scene("healthy 3")
    watch = Stopwatch(scene)
    at = {"event step.begun #2": watch, "event settling #3": own_clock_jump(scene, jump_s), "event step.done #2": watch}
    outcome = scene.play("restart --only zk1 --settle 10s", at=at)
    assert watch.seconds == pytest.approx(10, abs=0.5)
    assert len(evidence_of(outcome.events, "settling")) in (10, 11)


@with_jumps
def test_a_gate_is_awaited_for_the_time_limit(jump_s):
    scene = Scene("healthy 3", "spare zk4")
    watch = Stopwatch(scene)
    at = {"event step.begun": watch, "event gate": own_clock_jump(scene, jump_s), "event step.failed": watch}
    scene.play("add zk4 --step-timeout 3s", "at after journal begin: crash zk1; wait 1s", at=at)
    assert watch.seconds == pytest.approx(3, abs=0.2)


@with_jumps
def test_the_operators_clock_does_not_change_the_age_of_a_newcomer(jump_s):
    scene = Scene("healthy 1", "spare zk2, zk3")
    watch = Stopwatch(scene)
    scene.play(f"add zk2 {SEASON}", at={"after transaction /zkprov/members/2": watch})
    at = {"event seasoning": own_clock_jump(scene, jump_s), "before reconfig #2": watch}
    assert scene.play(f"add zk3 --wait {SEASON}", at=at).exit_code == 0
    assert 60 <= watch.seconds < 75


def test_the_leaders_clock_does_not_age_a_voter_that_this_run_has_promoted():
    scene = Scene("healthy 1", "spare zk2, zk3")
    watch = Stopwatch(scene)
    at = {"after transaction /zkprov/members/2": watch, "before reconfig #3": watch}
    outcome = scene.play(f"add zk2 zk3 {SEASON}", "at event seasoning: clock ahead zk1, zk2, zk3 1d", at=at)
    assert outcome.exit_code == 0
    assert 60 <= watch.seconds < 75
