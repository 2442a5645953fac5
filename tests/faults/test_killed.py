"""zkprov is killed during `add-node`. After `resume` or `abort`, the ensemble is in the planned or the
former state.
"""

from __future__ import annotations

import re

import pytest

from tests.faults.scene import NEW, Instant, Scene
from tests.real.driver import live_config


@pytest.mark.real
@pytest.mark.timeout(180)
def test_killed_and_resumed(scene: Scene) -> None:
    """The run is killed in each step. It is resumed here, then without the journal, then on another machine."""
    scene.kill_at(scene.add(), Instant(1, "act"), late=True)
    scene.resume_and_kill_at(scene.zkprov, Instant(2, "answer"))
    scene.lose_journal()
    scene.resume_and_kill_at(scene.zkprov, Instant(3, "act"))
    scene.resumed(scene.elsewhere)


@pytest.mark.real
def test_killed_and_aborted(scene: Scene) -> None:
    scene.kill_at(scene.add(), Instant(2, "act"), late=scene.rng.random() < 0.5)
    voted = re.compile(rf"^server\.{NEW}=\S+:participant;", re.MULTILINE)
    done = scene.rng.choice([scene.zkprov, scene.elsewhere])("abort").expect(0)
    if voted.search(live_config(*scene.lab.founders)):
        assert "remains a member" in done.said or "nothing to abort" in done.said
        scene.planned()
    else:
        scene.former(untouched="nothing to abort" in done.said)
