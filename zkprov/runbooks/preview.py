"""Makes the plans of a runbook's changes without applying them, so that a refusal is known before the window opens."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import msgspec

from zkprov.model.exit_codes import HAS_CHANGES, ExitCode
from zkprov.plan.plan import Plan
from zkprov.plan.refusal import Refusal, refusal_of_failure
from zkprov.runbooks.commands import change_output, last_line
from zkprov.runbooks.document import Runbook
from zkprov.runbooks.verbs import StepVerb, VerbKind, without_kind
from zkprov.system.subprocesses import ProgramResult


class PlannedChange(msgspec.Struct, frozen=True):
    """The plan that a step's change has now.

    `steps`: the number of its steps, 0 if there is nothing to do, None if there is no plan.
    `after`: the earlier step on which this one depends, so that it cannot be planned yet.
    `titles`: what the steps do, in their order.
    `summary`: its differences, its duration, its waits and its weakest moment, as lines of text.
    """

    name: str
    steps: int | None = None
    refusal: Refusal | None = None
    after: str = ""
    titles: tuple[str, ...] = ()
    summary: tuple[str, ...] = ()


def planned_changes(
    book: Runbook,
    verbs: Mapping[str, StepVerb],
    target: Sequence[str],
    run: Callable[[list[str]], ProgramResult],
    summarize: Callable[[Plan], Sequence[str]],
) -> tuple[PlannedChange, ...]:
    """Plan each change for the present state of the ensemble. `run`: runs one of zkprov's commands.

    A step with a condition is not planned, and neither is one behind another change, because it
    would meet another state: servers that an earlier step adds are not there yet.
    """
    changes: list[PlannedChange] = []
    pending_step = ""
    for step in book.steps:
        verb = verbs[step.planned_verb]
        if verb.kind is not VerbKind.CHANGE:
            continue
        if pending_step:
            changes.append(PlannedChange(step.name, after=pending_step))
        elif step.when:
            changes.append(PlannedChange(step.name, after=step.when.step))
        else:
            options = ["--output", "json", "--detailed-exitcode", *verb.words(without_kind(step.values))]
            change = _change_of(step.name, run([*verb.command, *target, *options]), summarize)
            changes.append(change)
            if change.steps != 0:
                pending_step = step.name
    return tuple(changes)


def _change_of(name: str, planning: ProgramResult, summarize: Callable[[Plan], Sequence[str]]) -> PlannedChange:
    output = change_output(planning.output)
    if planning.exit_code in (0, HAS_CHANGES):
        plan = output.plan
        titles = tuple(plan.title_of(step) for step in plan.steps) if plan else ()
        return PlannedChange(name, steps=len(titles), titles=titles, summary=tuple(summarize(plan)) if plan else ())
    if output.refusal is not None:
        return PlannedChange(name, refusal=output.refusal)
    headline = last_line(planning.messages).removeprefix("error: ")
    # a killed command has a negative exit code, which means nothing here
    return PlannedChange(name, refusal=refusal_of_failure(headline, max(planning.exit_code, ExitCode.FAILED)))
