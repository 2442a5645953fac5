"""Each command that starts a member asks it for the super user's password, and its advice corrects the digest."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from zkprov.plan.run_state import State

STARTS = {
    "start": ("crash zk1|wait 15s", "restart zk1"),
    "start without a quorum": ("crash zk1, zk2|wait 5s", "restart zk1 zk2"),
    "refill": ("crash zk1|damage log zk1|wait 5s", "replace zk1 --same-host"),
    "move": ("renumber zk1|wait 15s", "zkprov set-address zk1"),
}


def with_password(setup: str, *lines: str) -> Scene:
    return Scene(setup, "super user password=old", *lines)


@pytest.mark.parametrize("start", STARTS)
def test_a_wrong_digest_keeps_no_member_down_but_is_no_success(start: str) -> None:
    before, command = STARTS[start]
    scene = with_password("healthy 3", *before.split("|"), "digest zk1 password=wrong")
    outcome = scene.play(command)
    assert outcome.exit_code == 4 and outcome.result.state is State.DONE and scene["zk1"].server.serves
    assert "password is rejected by zk1" in outcome.result.headline
    assert scene.play("follow").exit_code == 0 and scene.play("zkprov check").exit_code == 0


@pytest.mark.parametrize("start", ["start", "refill"])
def test_a_member_may_return_with_the_former_password(start: str) -> None:
    before, command = STARTS[start]
    scene = with_password("healthy 3", *before.split("|"), "passwords present=new former=old")
    assert scene.play(command).exit_code == 0


@pytest.mark.guard
def test_a_missing_digest_reaches_only_one_member() -> None:
    scene = with_password("healthy 3", "digest all password=")
    assert "password is rejected by zk1" in scene.play("restart").result.headline
    assert scene.play("zkprov check").exit_code == 4


@pytest.mark.guard
def test_an_adoption_restarts_only_one_member_with_a_wrong_digest() -> None:
    scene = with_password("static 3", "digest all password=wrong")
    assert "password is rejected by zk1" in scene.play("zkprov adopt --soak 1s").result.headline
    assert scene.play("abort", "restart --config", "zkprov adopt --soak 1s", "zkprov check").exit_code == 0
