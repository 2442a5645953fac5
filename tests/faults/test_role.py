"""zkprov is killed during `set-role` for a leader. The server ends with the requested or the former role."""

from __future__ import annotations

import random
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults.departure import Departure
from tests.faults.scene import LISTS, QUICK, Instant
from tests.real.conftest import MakeLab
from tests.real.driver import live_config, wait_for

pytestmark = pytest.mark.real


@pytest.fixture
def scene(make_lab: MakeLab, tmp_path: Path, rng: random.Random) -> Iterator[Departure]:
    with Departure(make_lab(4, seats=rng.choice(LISTS)), tmp_path, rng) as found:
        yield found


def role(scene: Departure) -> str:
    lines = {re.search(rf"^server\.{scene.new.id}=[^;]*:(\w+);", live_config(h), re.M)[1] for h in scene.lab.founders}  # type: ignore[index]
    assert len(lines) == 1
    return lines.pop()


def turn(scene: Departure, to: str, *more: str) -> None:
    scene.zkprov("set-role", scene.new.name, to, *QUICK, *more).expect(0)


@pytest.mark.parametrize(
    ("instant", "to", "ends"),
    [(Instant(1, "answer"), "observer", "abort"), (Instant(1, "act"), "participant", "resume")],
    ids=str,
)
def test_a_killed_role_change_ends_with_the_requested_or_the_former_role(
    scene: Departure, instant: Instant, to: str, ends: str
) -> None:
    was = "participant"
    if to == "participant":
        was = "observer"
        turn(scene, was)
    running = scene.zkprov.start("set-role", scene.new.name, to, *QUICK, "--events", str(scene.events))
    scene._running.append(running)
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    running.process.kill()
    running.process.wait()
    done = scene.rng.choice([scene.zkprov, scene.elsewhere])(ends).expect(0)
    wait_for(lambda: scene.zkprov("check").code == 0, what="a healthy ensemble")
    if ends == "resume" and "nothing to resume" not in done.said:
        assert role(scene) == to
    if "votes again" in done.said:
        assert role(scene) == was == "participant"
    if "remains an observer" in done.said or "remains a member" in done.said:
        assert role(scene) == to
    assert scene.servers(scene.new.id or 0), "it runs on"
    assert not scene.set_aside() and scene.ledger(f"retired/{scene.new.id}") is None
    scene.healthy()
