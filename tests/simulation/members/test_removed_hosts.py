"""A removed host that is still in the inventory does not return without a word."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene

KEEP_OUT = "delete zk1 from hosts.yml, or set zkprov_state: absent"
OF_INVENTORY = ["zkprov plan sync", "zkprov add-node --all-missing --dry-run"]
REMOVALS = [
    ("healthy 4", "remove zk1"),
    ("healthy 3", "spare zk4", "power off zk1", "wait 30s", "replace zk1 zk4"),
]


@pytest.mark.parametrize("removal", REMOVALS, ids=["removed", "dead"])
def test_first_remedy_keeps_the_host_out(removal):
    scene = Scene(*removal)
    assert scene.last.result.next[-1].line().startswith(KEEP_OUT)
    for command in OF_INVENTORY:
        assert scene.play(command).refusal.next[0][1].removeprefix("(1) ").startswith(KEEP_OUT)
    assert KEEP_OUT not in str(scene.play("add zk1").refusal.next)
    assert scene.play("absent zk1", "zkprov plan sync").exit_code == 0


@pytest.mark.parametrize("command", OF_INVENTORY)
def test_plan_warns_of_the_return(command):
    plan = Scene("healthy 4", "remove zk1", "edit zk1 id=9").play(command).plan
    assert any(text.startswith("zk1 was removed at 2026-") and KEEP_OUT in text for text in plan.warnings)


def test_other_hosts_get_no_warning():
    plan = Scene("healthy 4", "spare zk5", "remove zk1", "absent zk1").play("zkprov plan sync").plan
    assert [joiner.host for joiner in plan.joiners] == ["zk5"]
    assert not any("was removed" in text for text in plan.warnings)
