"""`Blocker`: the answer of a rule that forbids an act. Plans, runs and `ok-to-stop` all get it from the same rules."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, failed_gate
from zkprov.model.rules import Rule
from zkprov.model.suggestion import STATUS, Suggestions


class BlockerKind(Enum):
    """The blockers that callers treat in their own way."""

    OTHER = auto()
    LAST_VOTER = auto()
    """No voter would be left. No override changes that."""
    DANGER = auto()
    """The ensemble is unsafe already, whatever is stopped or removed."""
    UNANSWERED = auto()
    """A check gave no result."""
    BUSY = auto()
    """A run is changing the ensemble."""


class Blocker(NamedTuple):
    """Says why an act is forbidden. A plan reports it with `refusal_for`, and a run with `as_gate`.

    `evidence`: one line for each value, the most important one first
    `next`: what corrects it, unless the general advice for its rule does
    `gate`: the gate under which a run reports it, if that does not depend on the act
    """

    rule: Rule
    what: str
    evidence: tuple[str, ...] = ()
    next: Suggestions = ()
    gate: Gate | None = None
    kind: BlockerKind = BlockerKind.OTHER

    def __str__(self) -> str:
        return f"{self.what} ({self.rule})" if self.rule else self.what

    @property
    def line(self) -> str:
        """The blocker in one line, with its first evidence."""
        return ": ".join([str(self), *self.evidence[:1]])

    def as_gate(self, of_act: Gate) -> GateResult:
        """The blocker as the result of its own gate, or else of the gate `of_act`."""
        summary = ": ".join([self.what, *self.evidence[:1]])
        evidence = [Evidence("", line) for line in self.evidence[1:]]
        return failed_gate(self.gate or of_act, summary, rule=self.rule, evidence=evidence, remedy=self.next or STATUS)
