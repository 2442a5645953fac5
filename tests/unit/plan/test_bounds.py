"""A plan from the ledger cannot excuse members that its run must wait for."""

import msgspec
import pytest

from tests.support.plans import plan as sample_plan
from tests.support.surveys import inventory
from zkprov.operations.registry import HANDLERS
from zkprov.plan.bounds import out_of_bounds
from zkprov.plan.plan import Leaver, Moved, Restarted

PLAN = sample_plan()
MEMBER = PLAN.base.servers[0]


def flaw_of(plan):
    return out_of_bounds(plan, 1, 0, inventory(), HANDLERS[plan.kind].bounds)


@pytest.mark.parametrize(
    "forged",
    [
        {"stay_down": (MEMBER.id,)},
        {"restarted": (Restarted("zk1", MEMBER, up=False),)},
        {"moved": (Moved("zk1", MEMBER, MEMBER, up=False),)},
        {"leavers": (Leaver("zk1", MEMBER, up=False),)},
    ],
    ids=lambda fields: next(iter(fields)),
)
def test_a_plan_that_adds_a_server_may_excuse_no_member(forged):
    assert flaw_of(PLAN) == ""
    assert "excuses members" in flaw_of(msgspec.structs.replace(PLAN, **forged))
