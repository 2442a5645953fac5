"""Says what remains of an aborted sync. Only its current step is undone, and an upgrade that is not complete."""

from __future__ import annotations

import msgspec

from zkprov.engine.journal.result import Result
from zkprov.model.suggestion import Suggestion, suggestion_lines
from zkprov.plan.parts import part_at
from zkprov.plan.plan import Plan
from zkprov.plan.step import StepKind

SHOW_REST = Suggestion("zkprov plan sync", "shows what still differs from the inventory")


def with_remainder_of_sync(result: Result, plan: Plan, head: int) -> Result:
    """The result of `abort`, after any rollback. `head`: the number of the step at which the sync was aborted."""
    evidence = list(result.evidence)
    earlier_parts = plan.steps_before(part_at(plan, head).first_number)
    if releases := [step.release for step in earlier_parts if step.kind is StepKind.RESTART and step.release]:
        evidence.append(f"all members keep {releases[-1]}, because that change was complete")

    with_new_files = [step.host for step in plan.steps_before(head) if step.files or step.settings]
    if with_new_files:
        evidence.append(f"the new settings remain on {', '.join(dict.fromkeys(with_new_files))}")
    advice = dict.fromkeys((*result.next, *suggestion_lines([SHOW_REST])))
    return msgspec.structs.replace(result, evidence=tuple(evidence), next=tuple(advice))
