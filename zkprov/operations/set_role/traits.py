"""The traits of plans that change a member's role."""

from __future__ import annotations

from zkprov.checks.gate_names import Gate
from zkprov.model.cluster.server import Role
from zkprov.plan.commands import joiner_names, leaver_names
from zkprov.plan.plan import Plan
from zkprov.plan.traits import Traits


def _set_role(plan: Plan) -> list[str]:
    role = Role.PARTICIPANT if plan.joiners else Role.OBSERVER
    return ["set-role", *joiner_names(plan), *leaver_names(plan), str(role)]


# an aborted upgrade can leave its former leader an observer, without whose vote no upgrade is possible
SET_ROLE = Traits(command_words=_set_role, never_needs=frozenset({Gate.RELEASE}))
