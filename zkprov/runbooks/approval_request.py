"""Finds the steps that an approval lets run, and describes them for the approver."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from zkprov.model.approval import ApprovalRequest, CoveredStep
from zkprov.model.text.durations import utc
from zkprov.model.text.printable import printable
from zkprov.plan.plan import Plan
from zkprov.runbooks.document import Runbook, RunbookStep
from zkprov.runbooks.record import UNFINISHED, Outcome, RunbookRecord, StepResult
from zkprov.runbooks.substance import substance_of
from zkprov.runbooks.verbs import Verb, without_kind

ASKS_AGAIN = "If it has a plan when it is due, zkprov asks again."


class PlanSource(NamedTuple):
    """Where the plans of a request come from.

    `make`: plans a step's change for the present state. Without a plan, it returns the result of the planning.
    `load`: returns the stored plan with this id, or why it cannot be read
    `describe`: returns the lines that show a plan
    """

    make: Callable[[RunbookStep], Plan | StepResult]
    load: Callable[[str], Plan | StepResult]
    describe: Callable[[Plan], Sequence[str]]


def next_approval(book: Runbook, number: int) -> int | None:
    """The number (from 0) of the first `approve` step after step `number`."""
    later = range(number + 1, len(book.steps))
    return next((other for other in later if book.steps[other].verb == "approve"), None)


def approval_before(book: Runbook, number: int) -> int | None:
    """The number (from 0) of the `approve` step that covers step `number`."""
    return next((other for other in reversed(range(number)) if book.steps[other].verb == "approve"), None)


def covered_steps(
    book: Runbook, verbs: Mapping[str, Verb], record: RunbookRecord, number: int, plans: PlanSource
) -> tuple[CoveredStep, ...]:
    """The steps that remain between the `approve` step `number` and the next one, with their plans.

    A change behind another one is not planned, because it will meet another state of the ensemble.
    """
    covered = []
    pending_change = ""
    for later in range(number + 1, next_approval(book, number) or len(book.steps)):
        step = book.steps[later]
        if record.steps[later].outcome not in UNFINISHED or _will_be_skipped(step, record):
            continue
        lines = _condition_lines(step, record)
        if not verbs[step.verb].changes_ensemble:
            # the options of probes and notifications may have secrets
            covered.append(CoveredStep(step.name, step.verb, lines))
            continue

        planning = book.step(str(step.values["plan"])) if step.verb == "apply" else step
        planned = record.step(planning.name)
        if planned.outcome in UNFINISHED and pending_change:
            lines += _unplanned_lines(planning, verbs, pending_change)
            covered.append(CoveredStep(step.name, step.verb, lines, after=pending_change))
            continue

        outcome: Plan | StepResult
        if planned.outcome in UNFINISHED:
            outcome = plans.make(planning)
        elif planned.outcome is Outcome.DONE:
            outcome = plans.load(planned.plan)
        else:
            covered.append(CoveredStep(step.name, step.verb, (*lines, f"{planning.name} has made no plan.")))
            continue
        covered.append(_with_plan(step, lines, outcome, plans))
        if isinstance(outcome, Plan) or outcome.outcome is not Outcome.NOTHING:
            pending_change = step.name
    return tuple(covered)


def _will_be_skipped(step: RunbookStep, record: RunbookRecord) -> bool:
    if step.when is None or record.step(step.when.step).outcome in UNFINISHED:
        return False
    return not step.when.holds(record)


def _condition_lines(step: RunbookStep, record: RunbookRecord) -> tuple[str, ...]:
    """The step's condition, if that is not decided yet."""
    if step.when is None or record.step(step.when.step).outcome not in UNFINISHED:
        return ()
    results = [*step.when.outcomes, *(f"exit {code}" for code in step.when.exits)]
    return (f"It runs only if {step.when.step} ends with: {', '.join(results)}.",)


def _unplanned_lines(planning: RunbookStep, verbs: Mapping[str, Verb], pending_change: str) -> tuple[str, ...]:
    verb = verbs[planning.planned_verb]
    _plan, *command = verb.command
    return (
        shlex.join(["zkprov", *command, *verb.words(without_kind(planning.values))]),
        f"It cannot be planned until {pending_change} has run.",
        "You approve it without seeing its plan.",
    )


def _with_plan(step: RunbookStep, lines: tuple[str, ...], outcome: Plan | StepResult, plans: PlanSource) -> CoveredStep:
    if isinstance(outcome, Plan):
        return CoveredStep(step.name, step.verb, (*lines, *plans.describe(outcome)), digest=substance_of(outcome))
    if outcome.outcome is Outcome.NOTHING:
        return CoveredStep(step.name, step.verb, (*lines, "It has nothing to do now.", ASKS_AGAIN))
    return CoveredStep(step.name, step.verb, (*lines, f"It cannot be planned now: {outcome.message}", ASKS_AGAIN))


def covers(request: ApprovalRequest, step_name: str, plan: Plan) -> bool:
    """Whether the approval of `request` lets the step run this plan."""
    step = next((step for step in request.steps if step.name == step_name), None)
    return step is not None and (bool(step.after) or step.digest == substance_of(plan))


def default_question(book: Runbook, verbs: Mapping[str, Verb], steps: Sequence[CoveredStep]) -> str:
    """A question that names the changes, or else the next step."""
    changes = [step.name for step in steps if verbs[step.verb].changes_ensemble]
    names = changes or [step.name for step in steps[:1]]
    return f"{book.name}: run {', '.join(names)}?" if names else f"{book.name}: continue?"


def request_heading(request: ApprovalRequest) -> list[str]:
    """The lines that say which run asks, for a reader who does not see that run."""
    lines = [
        f"Runbook {request.runbook} on {request.ensemble}: {request.step} waits for approval",
        f"request {request.id} by {request.who}, until {utc(int(request.until * 1000))}",
        request.question,
    ]
    return [printable(line) for line in lines]


def request_lines(request: ApprovalRequest) -> list[str]:
    """What the approval lets run. The lines are printable, also if a client has written the request."""
    lines = [f"asked again: {request.again}"] if request.again else []
    lines.append("An approval lets these steps run:" if request.steps else "An approval lets no step run.")
    for step in request.steps:
        lines.append(f"  {step.name}" if step.name == step.verb else f"  {step.name}: {step.verb}")
        lines += [f"    {line}" for line in step.lines]
    if request.next_approval:
        lines.append(f"The steps after the approval step {request.next_approval} are not covered.")
    return [printable(line) for line in lines]
