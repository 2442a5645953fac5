"""What `upgrade`, `downgrade` and their saved plans answer if there is nothing that they may do."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene

UPGRADE = "upgrade --to 3.9.5 --soak 1s"


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("upgrade --to nine", "not a ZooKeeper release"),
        ("upgrade --to 3.9.7-rc1", "not a ZooKeeper release"),
        ("downgrade --to 3.8.6", "needs a reason"),
    ],
)
def test_wrong_options_are_named(command: str, problem: str) -> None:
    outcome = Scene("healthy 3").play(f"zkprov {command}")
    assert outcome.exit_code == 2 and problem in outcome.text


def test_a_saved_plan_is_applied_once() -> None:
    scene = Scene("healthy 3", "release 3.8.6")
    assert scene.play(f"zkprov plan {UPGRADE} --out plan.json --detailed-exitcode").exit_code == 10
    assert scene.play("zkprov apply plan.json").exit_code == 0 and scene.releases == ["3.9.5"] * 3
    for command in ("apply plan.json", UPGRADE):
        outcome = scene.play(f"zkprov {command}")
        assert outcome.exit_code == 0 and "nothing to do" in outcome.text and scene.acts == []


def test_a_saved_plan_is_stale_after_another_upgrade() -> None:
    scene = Scene("healthy 3", "release 3.8.6", f"zkprov plan {UPGRADE} --out plan.json", f"zkprov {UPGRADE}")
    outcome = scene.play("zkprov apply plan.json")
    assert outcome.exit_code == 6 and "the plan was made for {1,2,3} (config 100000000)" in outcome.text


def test_no_server_is_added_while_the_releases_differ() -> None:
    scene = Scene("healthy 3", "spare zk4", "release 3.8.6")
    outcome = scene.play(
        f"zkprov {UPGRADE}", "before step 5: interrupt", "abort --no-rollback", "zkprov plan add-node zk4"
    )
    assert outcome.exit_code == 4 and "check `release` failed" in outcome.text
