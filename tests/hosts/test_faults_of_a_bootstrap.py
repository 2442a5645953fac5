"""A fault occurs during `bootstrap`. The run ends in time, and its suggested command completes the ensemble.

These faults hit the first server. The others join as in `add-node`; `tests/simulation/scenarios/hosts.txt` has their faults.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.hosts.cuts import LIMIT_S, QUICK, Phase, Scene

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(900),
]
GIVEN = ("--yes", *QUICK[3:])
AGAIN = ("bootstrap", *GIVEN)


@pytest.fixture
def scene(make_scene: Callable[..., Scene]) -> Scene:
    return make_scene("bare", count=2, members=0)


@pytest.mark.parametrize(("phase", "what"), [("in configure", "power cut"), ("in start", "killed alone")])
def test_a_bootstrap_is_completed_after_a_fault(scene: Scene, phase: Phase, what: str) -> None:
    running = scene.start(phase, *AGAIN, host="zk1")
    scene.reach(running, phase)
    if what == "killed alone":
        scene.kill(running)
        scene.release()
        done = None
    else:
        scene.power_cut("zk1")
        scene.go(running)
        if scene.rng.random() < 0.5:
            scene.a_while(running, 8)
            scene.mend()
        done = running.wait(LIMIT_S)
    scene.mend()
    scene.founded(done, AGAIN)
