"""Makes one refusal of all that keeps new hosts from joining, so that the operator needs only one more try."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.model.suggestion import Command, Suggestion
from zkprov.plan.rules.refusals import AGAIN


def refuse_obstacles(found: Iterable[Blocker | None], command: Command, unexamined: str = "") -> Blocker | None:
    """The first obstacle gives the rule and the exit code. Each step has the number of its obstacle.

    `unexamined`: what an obstacle hides
    """
    distinct: dict[tuple[str, tuple[str, ...]], Blocker] = {}
    for obstacle in filter(None, found):
        distinct.setdefault((obstacle.what, obstacle.evidence), obstacle)
    if not distinct:
        return None

    first, *others = distinct.values()
    again = Suggestion(command, AGAIN)
    refusal = _numbered([first, *others], again) if others else first
    if not any(step.command == command for step in refusal.next):
        refusal = refusal._replace(next=(*refusal.next, again))
    return refusal._replace(evidence=(*refusal.evidence, unexamined)) if unexamined else refusal


def _numbered(obstacles: Sequence[Blocker], again: Suggestion) -> Blocker:
    evidence = []
    steps = []
    for number, obstacle in enumerate(obstacles, 1):
        has_lines_to_copy = any(line.startswith(" ") for line in obstacle.evidence)
        if has_lines_to_copy or not obstacle.evidence:
            evidence += [f"({number}) {obstacle.what}", *obstacle.evidence]
        else:
            evidence.append(f"({number}) {obstacle.what}: {'; '.join(obstacle.evidence)}")
        steps += [step.with_purpose(f"({number}) {step.purpose}".strip()) for step in obstacle.next if step != again]
    what = f"{len(obstacles)} obstacles must be removed first"
    return obstacles[0]._replace(what=what, evidence=tuple(evidence), next=tuple(steps))
