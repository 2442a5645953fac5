"""Makes a plan to change a member's role, from a fresh survey."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.observation import Decision, observe
from zkprov.model.cluster.server import Role
from zkprov.operations.member_arguments import present_members
from zkprov.operations.set_role.plan import SetRoleRequest, plan_role
from zkprov.plan.plan import Options, Plan


def request_set_role(
    ensemble: Ensemble, server: str, role: Role, options: Options, made_by: str | None = None
) -> Decision[Plan | Blocker]:
    """Plan to give this role to `server` (a name or an id). Raises `BadInput` if it is not a member."""
    observation = observe(ensemble)
    health = observation.judge()
    (name,) = present_members(health, (server,))
    request = SetRoleRequest(provenance=new_provenance(ensemble, made_by), options=options, name=name, role=role)
    return Decision(plan_role(health, ensemble.inventory, request), observation)
