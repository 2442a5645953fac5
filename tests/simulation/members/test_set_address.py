"""`set-address` with an inventory that is ahead of several members, after an election, and after a kill."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene


def client_ports(scene: Scene) -> list[str]:
    servers = scene.play("zkprov connect-string").text.strip().split(",")
    return [server.rpartition(":")[2] for server in servers]


def test_all_members_get_new_client_ports_one_at_a_time() -> None:
    """The inventory has them for all at once, so no member is where it says."""
    # the promises expect `check` to pass for healthy servers, whatever the inventory says
    scene = Scene("healthy 3", "edit all client_port=2182", checked=False)
    assert scene.play("zkprov set-address zk1").exit_code == 0

    checked = scene.play("zkprov --details check")
    said = " ".join(checked.text.split())
    assert checked.exit_code == 4 and "UNSAFE" not in said
    assert "(zkprov_client_port)" in said and "zkprov set-address" in said

    for command in ("plan set-address zk2 --out plan.json", "apply plan.json", "set-address zk3", "check"):
        assert scene.play(f"zkprov {command}").exit_code == 0, command
    assert client_ports(scene) == ["2182"] * 3


def test_a_member_that_became_leader_meanwhile_is_not_moved() -> None:
    """The configuration is the same, so the plan is not stale: the step itself must notice."""
    # the promises expect every run on healthy servers to succeed
    scene = Scene("healthy 3", "new port zk2", "zkprov plan set-address zk2 --out plan.json", checked=False)
    outcome = scene.play("crash zk3", "wait 10s", "start zk3", "wait 10s", "zkprov apply plan.json")
    said = " ".join(outcome.text.split())
    assert outcome.exit_code == 4
    assert "zk2 is the leader, and would lose its followers" in said and "this step changed nothing" in said


@pytest.mark.parametrize(
    ("point", "command", "has_moved"), [("before reconfig", "resume", True), ("after reconfig", "abort", False)]
)
def test_a_move_that_was_killed_is_completed_or_taken_back(point: str, command: str, has_moved: bool) -> None:
    scene = Scene("healthy 3", "new port zk1")
    scene.play("zkprov set-address zk1", f"at {point}: kill", "wait 15s")
    assert scene.play(command).exit_code == 0
    again = scene.play("zkprov set-address zk1")
    assert again.exit_code == 0 and ("nothing to do" in again.text) is has_moved
    assert scene.play("zkprov check").exit_code == 0
