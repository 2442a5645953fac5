"""Chooses which refusal of a replacement the operator sees, and what it suggests. No function here allows or forbids one."""

from __future__ import annotations

from collections.abc import Callable

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import newcomers_to_await
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.model.cluster.server import Server
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step, step_then
from zkprov.model.text.durations import duration_text, in_whole_minutes
from zkprov.operations.draft import Draft
from zkprov.plan.plan import Plan
from zkprov.plan.rules.refusals import AGAIN


def most_telling(refusal: Blocker, plan_after_waits: Callable[[], Plan | Blocker]) -> Blocker:
    """The operator must not wait for newcomers if another refusal would follow."""
    later = plan_after_waits() if refusal.rule is Rule.NEWCOMERS else None
    return later if isinstance(later, Blocker) else refusal


def explain_return(blocker: Blocker, draft: Draft, server: Server) -> Blocker:
    """A blocker of `return_blocker`, with what the operator must wait for."""
    if blocker.rule is Rule.SPARE_VOTER:
        missing = draft.health.topology.names_of(draft.live.voters - draft.in_sync - {server.id})
        return blocker._replace(next=step_then(f"bring {missing} back first", draft.command))
    wait_s = newcomers_to_await(draft.live, draft.newcomers_before, server.id)[-1].left_s
    return blocker._replace(next=(Suggestion(draft.command, f"again, in {duration_text(in_whole_minutes(wait_s))}"),))


def suggest_for_old_disk(draft: Draft, name: str, server: Server) -> Suggestions:
    disk = draft.health.topology.survey.disk(name)
    if disk is not None and disk.active:
        stop = manual_step(f"find out why it does not answer, and stop it on {name} before you move its files")
        return (stop, Suggestion(draft.command, AGAIN))

    move_aside = step_then(f"if its files are not needed, move them aside on {name}", draft.command)
    if why_not_start(disk, server):
        return move_aside
    start = Verb.RESTART.suggest(only=name, purpose="starts it with its present data")
    return (start, *move_aside)
