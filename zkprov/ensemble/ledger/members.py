"""Keeps the ledger's entries about voters complete, with the end of their newcomer periods."""

from __future__ import annotations

import contextlib

import msgspec

from zkprov.checks.cluster.newcomers import disks_of, is_another_disk, ledger_of, newcomers_in
from zkprov.checks.cluster.server_reports import has_list_on_disk
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import check_health
from zkprov.checks.verdict import Purpose
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import LedgerMember
from zkprov.plan.plan import Plan
from zkprov.plan.step import StepKind


def ensure_ledger(ensemble: Ensemble, ledger: Ledger, plan: Plan, survey: Survey | None = None) -> None:
    """Create the ledger, or complete its entries. Raises `NotHealthyError` unless there is exactly one proved leader.

    A voter whose newcomer period is over is marked for good. `survey`: a survey of this moment, if there is one.
    """
    health = check_health(survey or ensemble.survey(), Purpose.CHANGE)
    leader = health.gate(Gate.ONE_LEADER)
    live = health.topology.live
    if live is None or leader.stops:
        raise NotHealthyError(leader.summary, place="one leader", remedy=f"{leader.remedy}\nzkprov status".strip())
    season = plan.options.season_s
    shown = {i for i in live.voters if (f := health.topology.member(i)) is not None and has_list_on_disk(f, live)}
    # an empty server that is allowed to vote is a newcomer, even if the ledger is new (R2)
    seeds = {s.server for s in plan.steps if s.kind is StepKind.SEED}
    voting = serving_voters(health.topology) - seeds
    marks = mark_disks(ensemble, health.topology)
    ledger.ensure(live, voting, marks, season, confirmed=shown, down=live.voters - voting - seeds)
    if not (seeds or _needs_update(health.topology)):
        return
    ledger.now_ms()
    topology = topology_of(ensemble.survey())
    known = ledger_of(topology.survey)
    if known is None:
        return
    disks = disks_of(topology)
    grown = serving_voters(topology) - {n.id for n in newcomers_in(topology)}
    for server_id in sorted(live.voters):
        entry = known.members.get(server_id)
        disk = disks.get(server_id)
        facts = topology.member(server_id)
        if entry is None or is_another_disk(entry, disk):
            if facts is None or not facts.serving:
                # it does not vote, so its newcomer period has not begun (R2)
                continue
            confirmed = live.version if has_list_on_disk(facts, live) else 0
            ledger.add_member(
                server_id, LedgerMember(0, disk or "", confirmed, entry is None and server_id in grown, season)
            )
            continue
        now = msgspec.structs.replace(
            entry, disk=entry.disk or disk or "", seasoned=entry.seasoned or server_id in grown
        )
        if now != entry:
            ledger.update_member(server_id, now)


def has_unrecorded_voter(topology: Topology) -> bool:
    """Whether the ledger lacks a voter, or knows it by another disk."""
    known = ledger_of(topology.survey)
    disks = disks_of(topology)
    if known is None or topology.live is None:
        return False
    entries = {i: known.members.get(i) for i in topology.live.voters}
    return any(entry is None or is_another_disk(entry, disks.get(i)) for i, entry in entries.items())


def _needs_update(topology: Topology) -> bool:
    """Whether the ledger lacks a voter or its disk, knows it by another disk, or has it as a newcomer."""
    known = ledger_of(topology.survey)
    disks = disks_of(topology)
    if known is None or topology.live is None:
        return False  # its entries were just written
    entries = {i: known.members.get(i) for i in topology.live.voters}
    return any(
        e is None or not e.seasoned or not e.disk or is_another_disk(e, disks.get(i)) for i, e in entries.items()
    )


def mark_disks(ensemble: Ensemble, topology: Topology) -> dict[int, str]:
    """The mark on each member's disk, which shows a wipe (R2). A disk without one gets it now, if possible."""
    marks = disks_of(topology)
    for facts in topology.members:
        # This includes a disk that was marked while it was empty, because the mark must be tied to its data.
        # An empty disk is marked when its files are written.
        disk = facts.disk.value
        if disk is not None and disk.has_data and not (disk.disk_id and disk.data_marked):
            with contextlib.suppress(ZkprovError):
                marks[topology.member_id(facts)] = ensemble.host(facts.name).mark_disk()
    return marks
