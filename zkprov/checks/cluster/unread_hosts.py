"""Finds the hosts that zkprov cannot reach, and gives the advice for them."""

from __future__ import annotations

from collections.abc import Collection

from zkprov.checks.cluster.server_reports import member_at
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.model.cluster.server import Server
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


def unread_later_members(topology: Topology) -> dict[str, Server]:
    """Name → server line, for the unread hosts that the last run on this machine left as members, if an earlier configuration serves.

    The serving disks are then older than that run. A host that is marked absent has been given up.
    While no member serves, `silent_quorum` decides instead.
    """
    live = topology.live
    last = topology.survey.last_members
    if live is None or last is None:
        return {}
    if not any(facts.serving for facts in topology.members):
        return {}
    # static configurations have no order
    if not last.version or last.version < live.version:
        return {}
    unread = [facts for facts in topology.survey.servers if facts.may_hide_data and not facts.is_marked_absent]
    return {facts.name: line for facts in unread if (line := member_at(last, facts)) and not member_at(live, facts)}
