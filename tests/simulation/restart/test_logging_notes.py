"""A change between 3.7 and 3.8 or newer says for each server which logging library it will have."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from tests.simulation.world.unit import unit_path

OLD = ("healthy 3", "release 3.7.2")
NEW = ("healthy 3", "release 3.8.6")
ADOPTED = ("own unit zk1, zk2", "zkprov adopt --soak 1s")
UPGRADE = "upgrade --to 3.8.6"
DOWNGRADE = "downgrade --to 3.7.2 --reason test"
KEPT = "zk1, zk2: the unit keeps its present logging library"
LOGBACK = "3.8.6 logs with Logback, by zkprov's logback.xml"
LOG4J = "zk1, zk2, zk3: 3.7.2 logs with log4j, by zkprov's log4j.properties"
MISSING = "3.7.2 logs with log4j, but log4j.properties is missing"
IMAGE = "zk1, zk2, zk3: Apache's image of 3.8.6 logs with Logback"


def logging_notes(scene: Scene, command: str) -> list[str]:
    outcome = scene.play(f"zkprov plan {command}")
    assert outcome.plan is not None, outcome.text
    return [note for note in outcome.plan.notes if "logs with" in note or "logging" in note]


@pytest.mark.parametrize(
    ("lines", "command", "beginnings"),
    [
        (OLD, UPGRADE, [f"zk1, zk2, zk3: {LOGBACK}"]),
        ((*OLD, *ADOPTED), UPGRADE, [KEPT, f"zk3: {LOGBACK}"]),
        ((*OLD, *ADOPTED, "edit all release=3.8.6"), "sync", [KEPT, f"zk3: {LOGBACK}"]),
        ((*NEW, *ADOPTED), DOWNGRADE, [KEPT, f"zk3: {MISSING}"]),
        ((*OLD, f"zkprov {UPGRADE} --soak 1s"), DOWNGRADE, [LOG4J]),
        ((*NEW, "edit all release=3.7.2"), "sync --allow-downgrade --reason test", [LOG4J]),
        ((*OLD, "in containers", "compose all tag=3.8.6"), UPGRADE, [IMAGE]),
        ((*OLD, "in containers", "compose all tag=3.8.6"), "restart", [IMAGE]),
        (("static 3", "release 3.7.2", "in pods", "template tag=3.8.6"), "restart", [IMAGE]),
        ((*NEW, *ADOPTED), "upgrade --to 3.9.5", []),
    ],
)
def test_the_note_depends_on_how_a_server_starts(lines: tuple[str, ...], command: str, beginnings: list[str]) -> None:
    notes = logging_notes(Scene(*lines), command)
    assert len(notes) == len(beginnings) and all(map(str.startswith, notes, beginnings)), notes


def test_a_unit_of_the_operator_that_names_current_needs_a_new_file() -> None:
    scene = Scene(*OLD)
    path = unit_path(scene["zk1"].host)
    scene["zk1"].files[path] = scene["zk1"].files[path].replace("Written by zkprov", "Ours")
    own, _ = logging_notes(scene, UPGRADE)
    assert own == "zk1: 3.8.6 logs with Logback; put a logback.xml beside log4j.properties first, and keep both"
