"""Refuses a plan after which the loss of one zone stops writes, unless that is known to be so already (R4).

Both configurations are judged with all their voters, so a dead voter does not switch the rule off.
"""

from __future__ import annotations

from collections.abc import Set

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.zones import Zones, ids_by_zone, zone_loss
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Suggestions, inventory_edit, manual_step
from zkprov.plan.plan import Plan

ZONE_LOSS = "zone-loss"
"""The word for `--accept` that waives only this part of R4."""
SPREAD_VOTERS = (
    manual_step("choose hosts so that each zone has less than half of the votes"),
    manual_step("to add two voters, or to replace one, use a single command"),
)


def zones_in(plan: Plan, topology: Topology) -> Zones:
    """The zones of the members and of the joiners."""
    joining = {joiner.server.id: topology.survey.zones.get(joiner.host) for joiner in plan.joiners}
    return {server_id: zone for server_id, zone in {**topology.zones, **joining}.items() if zone}


def _former_zones(topology: Topology, moving: Set[int]) -> Zones:
    """The inventory has only the new zone of a member that moves, and none of a host that has vanished."""
    ledger = ledger_in(topology)
    recorded = {voter: entry.zone for voter, entry in ledger.members.items() if entry.zone} if ledger else {}
    return recorded | {server_id: zone for server_id, zone in topology.zones.items() if server_id not in moving}


def check_zones(topology: Topology, command: Command, plan: Plan) -> Plan | Blocker:
    """The plan, with a warning if it may lose the property and is not refused for that."""
    zones = zones_in(plan, topology)
    if not zones or not plan.base.voters or plan.split is not None:
        return plan
    moving = {member.server.id for member in plan.moved if member.to.address.host != member.server.address.host}
    before = zone_loss(plan.base.quorums, _former_zones(topology, moving))
    after = zone_loss(plan.final.quorums, zones)
    if before.is_survived is False or after.is_survived or (plan.final.quorums == plan.base.quorums and not moving):
        return plan

    if after.critical:
        what = f"afterwards, writes would stop if zone {' or '.join(after.critical)} fails"
        remedy: Suggestions = SPREAD_VOTERS
    else:
        unplaced = ", ".join(map(plan.name_of, sorted(after.unplaced)))
        what = f"cannot determine whether the ensemble will survive the loss of a zone: no zone is known for {unplaced}"
        remedy = (inventory_edit(f"set zkprov_zone for {unplaced}"),)

    dead = {leaver.server.id for leaver in plan.leavers if not leaver.up and leaver.server.votes}
    # the voters that serve gain by the removal of dead ones, and several dead ones must go before any is replaced
    only_drops_dead = plan.final.voters == plan.base.voters - dead
    # a static configuration changes by one server at a time, and some servers have the new one already
    is_necessary = plan.other_members is not None or (dead and (only_drops_dead or not after.critical))
    is_waived = ZONE_LOSS in plan.options.accepted or Rule.SPARE_VOTER in plan.options.overrides
    if not (before.is_survived or after.critical) or is_necessary or is_waived:
        return plan.with_warnings(what)
    by_zone = ids_by_zone(zones, plan.final.voters)
    evidence = [f"voters in {zone} then: {', '.join(map(plan.name_of, ids))}" for zone, ids in by_zone.items()]
    evidence.append(
        f"the present configuration {'survives' if before.is_survived else 'may survive'} the loss of any zone"
    )
    accept = Suggestion(command.with_options(accept=ZONE_LOSS), "if you accept that")
    return Blocker(Rule.SPARE_VOTER, what, tuple(evidence), (*remedy, accept), waived_by=(ZONE_LOSS, Rule.SPARE_VOTER))
