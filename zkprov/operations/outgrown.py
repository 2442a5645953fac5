"""Judges a saved plan again if the data has grown since it was made."""

from __future__ import annotations

from functools import partial

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.data_size import data_size
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.observation import Observation
from zkprov.operations.add_node.from_members import inherit_settings_from_members
from zkprov.operations.capacity import check_capacity, files_of
from zkprov.plan.plan import Plan
from zkprov.plan.rules.capacity import started_hosts
from zkprov.plan.traits import Traits

GROWN = 1.1
"""A saved plan is judged again if the data has grown by this factor."""


def refuse_outgrown(ensemble: Ensemble, observation: Observation, plan: Plan, traits: Traits) -> Blocker | None:
    """Why a saved plan is refused after all, because the data has grown since it was made."""
    if plan.data is None:
        return None
    health = observation.status()
    size = data_size(health.topology.survey)
    live = health.topology.live
    if size is None or size.heap_bytes < GROWN * plan.data.heap_bytes:
        return None

    # the run says why a plan for another configuration or inventory is not applied
    same_members = live is not None and live.same_config(plan.base)
    if not same_members or not ensemble.inventory.has_digest(plan.inventory_digest):
        return None

    empty_hosts = [name for name, empty in started_hosts(plan).items() if empty]
    if plan.options.inherits_settings:
        for name in empty_hosts:
            inherit_settings_from_members(ensemble, name, health.topology, partial(files_of, ensemble, health, name))
    judged = check_capacity(ensemble, observation, plan, traits)
    if not isinstance(judged, Blocker):
        return None
    return judged._replace(evidence=(f"the plan was made for {plan.data}", *judged.evidence))
