"""What is undone of `add-node` and of `set-address`."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from zkprov.operations.add_node.undo import MAX_REMOVAL_REQUESTS
from zkprov.plan.run_state import State


@pytest.mark.parametrize("lost", [0, MAX_REMOVAL_REQUESTS - 1, MAX_REMOVAL_REQUESTS])
def test_the_joiner_is_stopped_only_when_it_is_no_member(lost: int) -> None:
    """`lost`: how many requests for its removal never arrive."""
    scene = Scene("healthy 3", "spare zk4", "add zk4", "after step 2: kill", "wait 15s")
    outcome = scene.play("abort", *(f"at before reconfig #{n + 1}: lose request" for n in range(lost)))
    assert scene.stage.points.count("before reconfig") == min(lost + 1, MAX_REMOVAL_REQUESTS)
    if lost < MAX_REMOVAL_REQUESTS:
        assert outcome.result.state is State.ABORTED and scene.acts == ["stop zk4", "set-aside zk4"]
    else:
        assert "zk4 is still a member" in outcome.text and scene.acts == []


@pytest.mark.parametrize(
    ("point", "undone"),
    [("before reconfig", "this step changed nothing;"), ("after reconfig", "zk1 is at 192.0.2.1:2888:3888")],
)
def test_an_aborted_move_says_what_the_inventory_must_have(point: str, undone: str) -> None:
    """The inventory has had the new address since before the move, and zkprov would not find the member by it."""
    scene = Scene("healthy 3", "new port zk1", "zkprov set-address zk1", f"at {point}: kill", "wait 15s")
    result = scene.play("abort").result
    assert result.undone.startswith(undone), scene.last
    assert result.undone.endswith("the inventory must have the former address of zk1: zkprov_quorum_port: 2888")
