"""A run that continues or ends does not touch a server that was set up on its fenced host meanwhile."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene

ADD = "healthy 3|spare zk4, zk5, zk6|add zk4|at after fence zk4: kill|wait 20s"


@pytest.mark.parametrize("command", ["resume", "abort"])
@pytest.mark.parametrize("foreign", ["zk4", "zk4, zk5, zk6"])
def test_a_server_on_the_host_of_a_joiner_keeps_running(foreign: str, command: str) -> None:
    scene = Scene(*ADD.split("|"), f"old list {foreign}", f"start {foreign}", "wait 10s", checked=False)
    assert scene["zk4"].server.serves
    outcome = scene.play(command)
    assert not scene.acts and scene["zk4"].server.serves, outcome
    assert "which this run did not set up" in " ".join(outcome.text.split())
    assert outcome.exit_code or command == "abort"


@pytest.mark.parametrize("command", ["resume", "abort"])
def test_the_files_of_a_stopped_server_on_the_host_of_a_new_disk_stay(command: str) -> None:
    replacing = ("crash zk1", "wipe zk1", "crash zk1", "replace zk1 --same-host", "at after fence zk1: kill")
    foreign = ("wait 20s", "old list zk1, zk4, zk5", "start zk1, zk4, zk5", "wait 10s", "crash zk1, zk4, zk5")
    scene = Scene("healthy 3", "spare zk4, zk5", *replacing, *foreign, checked=False)
    outcome = scene.play(command)
    assert not scene.acts and scene["zk1"].data, outcome
