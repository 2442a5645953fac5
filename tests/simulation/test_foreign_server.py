"""A run that continues or ends does not touch a server that was set up on its fenced host meanwhile."""

from __future__ import annotations

import pytest

from tests.simulation.scene import Scene

ADD = "healthy 3|spare zk4, zk5, zk6|add zk4|at after fence zk4: kill|wait 20s"


@pytest.mark.parametrize("command", ["resume", "abort"])
@pytest.mark.parametrize(
    ("interrupted", "foreign"),
    [
        (ADD, "zk4"),
        (ADD, "zk4, zk5, zk6"),
    ],
)
def test_a_server_with_other_members_keeps_running(interrupted: str, foreign: str, command: str) -> None:
    name = foreign.partition(",")[0]
    scene = Scene(*interrupted.split("|"), f"old list {foreign}", f"start {foreign}", "wait 10s", checked=False)
    assert scene[name].server.serves
    outcome = scene.play(command)
    assert not scene.acts and scene[name].server.serves, outcome
    assert "which this run did not set up" in " ".join(outcome.text.split())
    assert outcome.exit_code or command == "abort"
