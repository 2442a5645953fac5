"""The steps of a plan that take a running member away from its clients."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.model.survey.ledger_entries import LedgerMember
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind


def removals_in(plan: Plan) -> dict[int, Step]:
    """Id → the step that removes it, for the members that served when the plan was made."""
    running = {leaver.server.id for leaver in plan.leavers if leaver.up}
    return {step.server: step for step in plan.steps if step.kind is StepKind.REMOVE and step.server in running}


def successors_in(plan: Plan, entries: Mapping[int, LedgerMember]) -> tuple[int, ...]:
    """The members that clients may not know. An observer has no entry: it is one if it gets a vote, or if a voter is one."""
    voters = {member for member, entry in entries.items() if entry.is_successor} & plan.base.voters
    observers = plan.base.observers if voters else plan.base.observers & plan.final.voters
    return tuple(sorted(voters | observers))


def keeps_old_member(plan: Plan) -> bool:
    removed = {step.server for step in plan.steps if step.kind is StepKind.REMOVE}
    return bool(plan.base.ids.difference(removed, plan.successors))


def clients_move_before(plan: Plan) -> Step | None:
    """If no old member stays, the first step that may disconnect clients for a removal."""
    if keeps_old_member(plan):
        return None
    removals = removals_in(plan)
    return next((step for step in plan.steps if step.kind in TAKING_VOTE and step.server in removals), None)
