"""Chooses which refusal of a removal the operator sees, and what it suggests. No function here allows or forbids one."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import first_stop
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.text.durations import duration_text, in_whole_minutes
from zkprov.operations.draft import Draft
from zkprov.plan.rules.refusals import with_advice
from zkprov.plan.rules.ways_out import replace_members
from zkprov.plan.step_kinds import LEAVING


def outlasts_waiting(blocker: Blocker) -> bool:
    """Whether the blocker remains after all newcomer periods. The operator must learn of it before waiting for those."""
    return blocker.rule is not Rule.NEWCOMERS


def most_telling(blockers: Sequence[Blocker], draft: Draft) -> Blocker:
    return with_advice(next(filter(outlasts_waiting, blockers), blockers[0]), draft.command)


def explain_vote(blocker: Blocker, draft: Draft, periods: Mapping[int, float]) -> Blocker:
    """A blocker of `why_vote_must_stay`, with the earlier removals of the plan. `periods`: see `periods_for_removal`."""
    if blocker.rule is Rule.NEWCOMERS:
        ageing = sorted(periods.keys() - draft.never_ageing)
        times = (
            f"{draft.names.get(one, one)} is a newcomer for another {duration_text(in_whole_minutes(periods[one]))}"
            for one in ageing
        )
        blocker = blocker._replace(evidence=(*blocker.evidence, *times))

    only_demoted = {leaver.server.id for leaver in draft.leavers} & draft.members.ids
    leaving = [step for step in draft.steps if step.kind in LEAVING and step.server not in only_demoted]
    removed = ", ".join(dict.fromkeys(step.host or f"server {step.server}" for step in leaving))
    return blocker._replace(what=f"after the removal of {removed}: {blocker.what}") if removed else blocker


def with_other_lost_members(refusal: Blocker, draft: Draft, servers: Sequence[NamedServer]) -> Blocker:
    """If the hosts of two members are lost, neither can be started, nor removed without the other."""
    health = draft.health
    named = {server.name for server in servers}
    others_down = [facts.name for facts in health.topology.members if not facts.up and facts.name not in named]
    removes_only_running = all(server.up for server in servers)
    if not others_down or removes_only_running or first_stop(health.gates) != health.gate(Gate.MEMBERS_ANSWER):
        return refusal
    remove_all = Suggestion(draft.command.with_arguments(others_down), "removes these too, if they will not come back")
    repeated = replace_members(health)
    return refusal._replace(next=(*(step for step in refusal.next if step not in repeated), remove_all))
