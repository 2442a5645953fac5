"""zkprov is killed during `add-node`. After `resume` or `abort`, the ensemble is in the planned or the
former state.
"""

from __future__ import annotations

import re
import shutil

import pytest

from tests.faults.scene import NEW, Instant, Scene
from tests.real.driver import live_config


@pytest.mark.real
@pytest.mark.parametrize(
    ("instant", "late", "where"),
    [
        (Instant(1, "act"), True, "here"),
        (Instant(2, "answer"), False, "journal lost"),
        (Instant(3, "act"), False, "elsewhere"),
    ],
    ids=str,
)
def test_killed_and_resumed(scene: Scene, instant: Instant, late: bool, where: str) -> None:
    running = scene.add()
    scene.reach(running, instant, late=late)
    running.process.kill()
    running.process.wait()
    if where == "journal lost":
        shutil.rmtree(scene.zkprov.journal.parent)
        scene.zkprov.journal.parent.mkdir()
    scene.resumed(scene.elsewhere if where == "elsewhere" else scene.zkprov)


@pytest.mark.real
@pytest.mark.parametrize("instant", [Instant(2, "act"), Instant(3, "answer")], ids=str)
def test_killed_and_aborted(scene: Scene, instant: Instant) -> None:
    running = scene.add()
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    running.process.kill()
    running.process.wait()
    voted = re.compile(rf"^server\.{NEW}=\S+:participant;", re.MULTILINE)
    done = scene.rng.choice([scene.zkprov, scene.elsewhere])("abort").expect(0)
    if voted.search(live_config(*scene.lab.founders)):
        assert "remains a member" in done.said or "nothing to abort" in done.said
        scene.planned()
    else:
        scene.former(untouched="nothing to abort" in done.said)
