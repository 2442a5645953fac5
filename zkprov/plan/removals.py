"""The steps of a plan that take a running member away from its clients."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.cluster.newcomers import SEASON_S
from zkprov.model.survey.ledger_entries import LedgerMember
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind


def removals_in(plan: Plan) -> dict[int, Step]:
    """Id → the step that removes it, for the members that served when the plan was made."""
    running = {leaver.server.id for leaver in plan.leavers if leaver.up}
    return {step.server: step for step in plan.steps if step.kind is StepKind.REMOVE and step.server in running}


def _removed(plan: Plan) -> set[int]:
    return {step.server for step in plan.steps if step.kind is StepKind.REMOVE}


def successors_in(plan: Plan, entries: Mapping[int, LedgerMember]) -> tuple[int, ...]:
    """If the plan replaces most members, the others that were added after all of those. A move may have failed halfway."""
    removed = _removed(plan)
    adds_servers = any(step.kind is StepKind.START for step in plan.steps)
    if not adds_servers or 2 * len(removed) <= len(plan.base.ids):
        return ()
    last_ms = max((entries[leaver].since_ms for leaver in removed & entries.keys()), default=0)
    # the first members of an ensemble get their entries one after the other, but are never newcomers
    later = (member for member, its in entries.items() if its.since_ms > last_ms + its.seasoned * SEASON_S * 1000)
    return tuple(sorted(plan.base.ids.intersection(later)))


def clients_move_before(plan: Plan) -> Step | None:
    """If no old member stays, the first step that may disconnect clients for a removal."""
    if plan.base.ids.difference(_removed(plan), plan.successors):
        return None
    removals = removals_in(plan)
    return next((step for step in plan.steps if step.kind in TAKING_VOTE and step.server in removals), None)
