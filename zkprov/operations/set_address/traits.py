"""The traits of plans that change a member's ports or host name."""

from __future__ import annotations

from zkprov.plan.plan import Plan
from zkprov.plan.traits import Traits


def _set_address(plan: Plan) -> list[str]:
    return ["set-address", *(member.host for member in plan.moved)]


SET_ADDRESS = Traits(command_words=_set_address)
