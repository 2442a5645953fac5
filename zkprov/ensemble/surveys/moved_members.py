"""Where a member is looked for while its ports or its host name change."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.checks.cluster.server_seen_twice import serves_at
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble


def look_where_it_is(ensemble: Ensemble, plan: Plan, live: Members) -> None:
    """The member's host is looked at where the list has its server: the inventory has the new place already."""
    for moved in plan.moved:
        present = live.get(moved.server.id)
        former = present is not None and present.canonical == moved.server.canonical
        ensemble.hosts.places[moved.host] = moved.server if former else moved.to


def look_where_they_are(ensemble: Ensemble, survey: Survey) -> Survey:
    """Where the inventory has another port for the clients of a whole group, each member is looked at where it is shown to serve still,
    until it is moved in its turn. `survey` itself where that is so of nobody.
    """
    seen = {h.name: survey.by_name(h.name) for h in ensemble.inventory.hosts if h.name not in ensemble.hosts.places}
    found = {name: line for name, facts in seen.items() if facts is not None and (line := serves_at(facts)) is not None}
    if not found:
        return survey
    ensemble.hosts.places |= found
    return ensemble.survey()
