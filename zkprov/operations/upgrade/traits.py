"""The traits of plans that run another release on all members."""

from __future__ import annotations

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import target_release
from zkprov.plan.traits import Permit, Traits


def _switch_release(plan: Plan) -> list[str]:
    return [plan.kind, "--to", target_release(plan)]


def _plan_upgrade(plan: Plan) -> str:
    return f"upgrade --to {target_release(plan)}"


def _plan_downgrade(plan: Plan) -> str:
    return f"downgrade --to {target_release(plan)} --reason …"


UPGRADE = Traits(
    command_words=_switch_release,
    plan_arguments=_plan_upgrade,
    permits=Permit.SWITCH_RELEASE,
    rolls=True,
    fits_later_versions=True,
    # the gate `release` is always needed: an upgrade tells it which releases to allow
    needs_only_to_reconfigure=frozenset({Gate.DYNAMIC}),
)
DOWNGRADE = msgspec.structs.replace(UPGRADE, plan_arguments=_plan_downgrade)
