"""`status` says what `resume` confirms after a move has stopped for its clients."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene

MOVE = ("adopted 3", "spare zk4, zk5, zk6", "absent zk1, zk2, zk3", "client app knows zk1, zk2, zk3", "sync")
CONFIRMS = "confirms that all clients are moved"


def said(scene: Scene, command: str) -> str:
    return " ".join(scene.play(command).text.replace("#", "").split())


@pytest.mark.slow
def test_each_machine_says_that_resume_confirms_the_move_until_it_has():
    scene = Scene(*MOVE)
    assert CONFIRMS in said(scene, "status")
    assert CONFIRMS in said(scene, "elsewhere status")

    assert scene.play("resume", "before step 17: interrupt").exit_code == 7
    assert CONFIRMS not in said(scene, "elsewhere status")
