"""The objections of R4 to each step of a plan. A planner ends at the first one, but an override waives them all."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set

from zkprov.checks.blocker import Blocker
from zkprov.checks.stop.rule import quorum_blocker
from zkprov.checks.vote.giving import Promotion, too_few_in_sync
from zkprov.checks.vote.taking import removal_margin
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind
from zkprov.plan.summary.weakest_moment import steps_with_servers


def missing_spare_voters(plan: Plan, names: Mapping[int, str]) -> Iterator[Blocker]:
    """`names`: id → name of each member."""
    for step, in_sync, _ in steps_with_servers(plan):
        if blocker := _objection(step, in_sync & step.before.voters, {**names, step.server: step.host}):
            yield blocker


def _objection(step: Step, in_sync: Set[int], names: Mapping[int, str]) -> Blocker | None:
    is_up = step.server in in_sync
    if step.kind in TAKING_VOTE and step.server in step.before.voters:
        return removal_margin(step.before, step.after, in_sync, step.server, up=is_up, name=step.host)
    if step.kind is StepKind.PROMOTE:
        promotion = Promotion(
            server_id=step.server, before=step.before, after=step.after, in_sync=in_sync, newcomers=set(), names=names
        )
        return too_few_in_sync(promotion, needs_spare_voter=True)
    if step.kind in (StepKind.RESTART, StepKind.MOVE) and is_up:
        return quorum_blocker(step.before, in_sync, {step.server}, names)
    return None
