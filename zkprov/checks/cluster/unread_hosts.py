"""Finds the hosts that zkprov cannot reach, and gives the advice for them."""

from __future__ import annotations

from collections.abc import Collection

from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.model.suggestion import Suggestions, manual_step
from zkprov.model.survey.facts import FactOutcome, Survey


def suggest_reaching(names: Collection[str]) -> Suggestions:
    """One manual step; none if there are no names."""
    if not names:
        return ()
    return (manual_step(f"make {', '.join(names)} reachable for zkprov"),)


def unread_hosts(survey: Survey, names: Collection[str]) -> list[str]:
    """Those of the hosts whose files the survey could not read."""
    read = (FactOutcome.OK, FactOutcome.ABSENT, FactOutcome.NOT_ASKED)
    return [facts.name for facts in survey.servers if facts.name in names and facts.disk.outcome not in read]


def silent_outsiders(topology: Topology) -> list[str]:
    """The hosts of the inventory that are no members, are not marked absent, and give no answer. A server may run there."""
    listed = [facts for facts in topology.with_standing(ServerStanding.DOWN) if "inventory" in facts.known_as]
    return [facts.name for facts in listed if facts.shows_no_life and not facts.is_marked_absent]
