"""The traits of plans that repair a split."""

from __future__ import annotations

from zkprov.checks.gate_names import Gate
from zkprov.plan.traits import Permit, Traits

HEAL = Traits(permits=Permit.REPAIR_SPLIT, never_needs=frozenset({Gate.DYNAMIC, Gate.RELEASE}))
