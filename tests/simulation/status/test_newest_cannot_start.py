"""Without a quorum, `status` suggests no plain start of the others if the newest data is on a broken member."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene


@pytest.mark.parametrize("layout", ["healthy 3", "adopted 3", "static 3"])
@pytest.mark.parametrize("fault", ["lose java", "lose myid", "damage log"])
def test_the_suggested_start_is_not_refused(layout: str, fault: str) -> None:
    slightly_ahead = ("back up zk1, zk2", "wait 2s", "crash zk1, zk2, zk3", "restore zk1, zk2", "crash zk1, zk2")
    scene = Scene(layout, *slightly_ahead, f"{fault} zk3", "wait 20s", "status")
    (start,) = (command for command in scene.last.commands if command.startswith("restart"))
    assert scene.play(f"zkprov {start}").exit_code == 0, scene.last
    assert len(scene.world.leaders) == 1


@pytest.mark.parametrize("unread", [(), ("long log zk1", "crash zk1")], ids=["running", "long"])
def test_an_unread_log_does_not_count_as_older(unread: tuple[str, ...]) -> None:
    scene = Scene("healthy 3", "crash zk2", "wait 1m", "crash zk3", "lose java zk3", *unread, "wait 20s", "status")
    assert "older-data" not in scene.last.text
    assert scene.play("follow").exit_code == 0
    assert len(scene.world.leaders) == 1
