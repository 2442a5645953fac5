"""Makes the plans of a runbook's changes without applying them, so that a refusal is known before the window opens."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import msgspec

from zkprov.plan.plan import Refusal
from zkprov.runbooks.change_step import PENDING
from zkprov.runbooks.commands import change_output, last_line
from zkprov.runbooks.document import Runbook
from zkprov.runbooks.verbs import Kind, Verb
from zkprov.system.subprocesses import ProgramResult


class PlannedChange(msgspec.Struct, frozen=True):
    """The plan that a step's change has now.

    `steps`: the number of its steps, 0 if there is nothing to do, None if there is no plan.
    `after`: the earlier step on which this one depends, so that it cannot be planned yet.
    `titles`: what the steps do, in their order.
    """

    name: str
    steps: int | None = None
    refusal: Refusal | None = None
    after: str = ""
    titles: tuple[str, ...] = ()


def planned_changes(
    book: Runbook, verbs: Mapping[str, Verb], target: Sequence[str], run: Callable[[list[str]], ProgramResult]
) -> tuple[PlannedChange, ...]:
    """Plan each change for the present state of the ensemble. `run`: runs one of zkprov's commands.

    A step with a condition is not planned, and neither is one behind another change, because it
    would meet another state: servers that an earlier step adds are not there yet.
    """
    found: list[PlannedChange] = []
    pending = ""
    for step in book.steps:
        kind = str(step.values["kind"]) if step.verb == "plan" else step.verb
        verb = verbs[kind]
        if verb.kind is not Kind.CHANGE:
            continue
        if after := pending or (step.when.step if step.when else ""):
            found.append(PlannedChange(step.name, after=after))
            continue
        values = {k: v for k, v in step.values.items() if k != "kind"}
        options = ["--output", "json", "--detailed-exitcode"]
        ended = run([*verb.command, *target, *options, *verb.words(values)])
        made = _planned(step.name, ended)
        found.append(made)
        if made.steps != 0:
            pending = step.name
    return tuple(found)


def _planned(name: str, ended: ProgramResult) -> PlannedChange:
    found = change_output(ended.output)
    if ended.exit_code in (0, PENDING):
        titles = tuple(map(found.plan.title_of, found.plan.steps)) if found.plan else ()
        return PlannedChange(name, len(titles), titles=titles)
    # a killed command has a negative exit code, which means nothing here
    unplanned = Refusal("", last_line(ended.said).removeprefix("error: "), exit_code=max(ended.exit_code, 1))
    return PlannedChange(name, refusal=found.refusal or unplanned)
