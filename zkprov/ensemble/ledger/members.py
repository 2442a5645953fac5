"""Keeps the ledger's entries about voters complete, with the end of their newcomer periods."""

from __future__ import annotations

import contextlib

import msgspec

from zkprov.checks.cluster.newcomers import disks_of, is_another_disk, ledger_of, newcomers_in
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import check_health
from zkprov.checks.topology.server_reports import has_config_on_disk
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.checks.verdict import Purpose
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import FirstEntries, Ledger
from zkprov.model.cluster.members import Members
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import LedgerMember
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import StepKind


def ensure_ledger(ensemble: Ensemble, ledger: Ledger, plan: Plan, survey: Survey | None = None) -> None:
    """Create the ledger, or complete its entries. Raises `NotHealthyError` unless there is exactly one proved leader.

    A voter whose newcomer period is over is marked for good. `survey`: a survey of this moment, if there is one.
    """
    health = check_health(survey or ensemble.survey(), Purpose.CHANGE)
    leader = health.gate(Gate.ONE_LEADER)
    live = health.topology.live
    if live is None or leader.stops:
        remedy = (*leader.next, STATUS)
        raise NotHealthyError(leader.summary, place="one leader", remedy=remedy)

    topology = health.topology
    season_s = plan.options.season_s
    # an empty server that is allowed to vote is a newcomer, even if the ledger is new (R2)
    seeds = {step.server for step in plan.steps if step.kind is StepKind.SEED}
    # so is a server that the operator has just added to a static configuration
    if ledger_of(topology.survey) is None:
        seeds |= {newcomer.id for newcomer in health.known_newcomers}
    voting = serving_voters(topology) - seeds
    first = FirstEntries(
        live=live,
        voting=voting,
        disks=mark_disks(ensemble, topology),
        season_s=season_s,
        confirmed={voter for voter in live.voters if _has_configuration_on_disk(topology, voter, live)},
        down=live.voters - voting - seeds,
        zones=topology.zones,
    )
    ledger.ensure_created(first)

    if seeds or _needs_update(topology):
        ledger.now_ms()  # the write gives the next survey the ensemble's present time
        _update_entries(ledger, topology_of(ensemble.survey()), live, season_s)


def _update_entries(ledger: Ledger, topology: Topology, live: Members, season_s: float) -> None:
    recorded = ledger_of(topology.survey)
    if recorded is None:
        return
    disks = disks_of(topology)
    seasoned = serving_voters(topology) - {newcomer.id for newcomer in newcomers_in(topology)}

    for voter in sorted(live.voters):
        entry = recorded.members.get(voter)
        disk = disks.get(voter)
        if entry is not None and not is_another_disk(entry, disk):
            completed = msgspec.structs.replace(
                entry,
                disk=entry.disk or disk or "",
                seasoned=entry.seasoned or voter in seasoned,
                zone=topology.zones.get(voter, entry.zone),
            )
            if completed != entry:
                ledger.update_member(voter, completed)
            continue

        facts = topology.member(voter)
        if facts is None or not facts.serving:
            continue  # it does not vote, so its newcomer period has not begun (R2)
        new_entry = LedgerMember(
            since_ms=0,
            disk=disk or "",
            confirmed=live.version if has_config_on_disk(facts, live) else 0,
            seasoned=entry is None and voter in seasoned,
            season_s=season_s,
            is_successor=recorded.is_successor(voter, facts.name),
            zone=topology.zones.get(voter, ""),
        )
        ledger.add_member(voter, new_entry)


def _has_configuration_on_disk(topology: Topology, server_id: int, live: Members) -> bool:
    facts = topology.member(server_id)
    return facts is not None and has_config_on_disk(facts, live)


def has_unrecorded_voter(topology: Topology) -> bool:
    """Whether the ledger lacks a voter, or knows it by another disk."""
    disks = disks_of(topology)
    entries = _entries_of_voters(topology)
    return any(entry is None or is_another_disk(entry, disks.get(voter)) for voter, entry in entries.items())


def _needs_update(topology: Topology) -> bool:
    """Whether the ledger lacks a voter or its disk, knows it by another disk or zone, or has it as a newcomer."""
    is_incomplete = any(
        not entry.seasoned or not entry.disk or topology.zones.get(voter, entry.zone) != entry.zone
        for voter, entry in _entries_of_voters(topology).items()
        if entry is not None
    )
    return is_incomplete or has_unrecorded_voter(topology)


def _entries_of_voters(topology: Topology) -> dict[int, LedgerMember | None]:
    """Voter → its entry. Empty if the survey saw no ledger, whose first entries are complete anyway."""
    recorded = ledger_of(topology.survey)
    if recorded is None or topology.live is None:
        return {}
    return {voter: recorded.members.get(voter) for voter in topology.live.voters}


def mark_disks(ensemble: Ensemble, topology: Topology) -> dict[int, str]:
    """The mark on each member's disk, which shows a wipe (R2). A disk without one gets it now, if possible."""
    marks = disks_of(topology)
    for facts in topology.members:
        # This includes a disk that was marked while it was empty, because the mark must be tied to its data.
        # An empty disk is marked when its files are written.
        disk = facts.disk.value
        if disk is not None and disk.has_data and not (disk.disk_id and disk.data_marked):
            with contextlib.suppress(ZkprovError):
                marks[topology.member_id(facts)] = ensemble.host(facts.name).data.mark_disk()
    return marks
