"""The result of a gate: pass, fail or unknown, with evidence.

Unknown is never a pass if the gate is required.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import StrEnum

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.model.errors import Remedy
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Suggestions, parse_suggestions, remedy_text


class Verdict(StrEnum):
    PASS = "pass"  # noqa: S105 — a verdict, not a password
    FAIL = "fail"
    UNKNOWN = "unknown"


class Purpose(StrEnum):
    """A status needs fewer facts than a change.

    The client port is enough for a status; a change needs the disks too (R8).
    """

    LOOK = "look"
    CHANGE = "change"


class Evidence(msgspec.Struct, frozen=True):
    """One fact about one server. `server`: its name; empty if the fact is about the ensemble."""

    server: str
    what: str

    def __str__(self) -> str:
        return f"{self.server}: {self.what}" if self.server else self.what


Signs = tuple[tuple[Evidence, ...], tuple[Evidence, ...]]
"""Evidence that proves something, and evidence that makes it suspected until the next survey."""


class GateResult(msgspec.Struct, frozen=True):
    """The result of one gate.

    `required`: whether an unknown result stops a change
    `unsafe`: whether a failure is a danger and not just a weakness (exit 3, not 4)
    `next`: what the operator can do about a result that is not a pass
    `warnings`: what is reported whatever the verdict, and stops nothing
    `rule`: the safety rule for which a step of a run asks this gate, if the result is to name it
    """

    gate: Gate | str  # TRANSITION: use Gate
    verdict: Verdict
    summary: str
    evidence: tuple[Evidence, ...] = ()
    sources: tuple[str, ...] = ()
    required: bool = True
    unsafe: bool = False
    next: Suggestions = ()
    warnings: tuple[Evidence, ...] = ()
    rule: Rule = Rule.NONE
    remedy: str = ""  # TRANSITION: pass `next`. This field becomes a property: `remedy_text(self.next)`

    def __post_init__(self) -> None:
        # TRANSITION: keeps the field `remedy` and `next` the same
        text = remedy_text(self.next)
        if self.remedy and self.remedy != text:
            msgspec.structs.force_setattr(self, "next", parse_suggestions(self.remedy))
        else:
            msgspec.structs.force_setattr(self, "remedy", text)

    @property
    def name(self) -> str:
        """The name in messages and events, such as `one leader` or `R2 newcomers`."""
        return f"{self.rule} {self.gate}" if self.rule else str(self.gate)

    def with_next(self, remedy: Remedy) -> GateResult:
        """The same result with other suggestions."""
        return msgspec.structs.replace(self, next=as_suggestions(remedy), remedy="")  # TRANSITION: omit `remedy`

    @property
    def stops(self) -> bool:
        """Whether a change must not continue: the gate failed, or is unknown although it is required."""
        return self.verdict is Verdict.FAIL or (self.verdict is Verdict.UNKNOWN and self.required)

    @property
    def lines(self) -> tuple[str, ...]:
        """The result as lines: the summary, unless it only repeats the evidence, and the evidence."""
        figures = tuple(str(e) for e in self.evidence)
        return figures if figures and self.summary == in_short(self.evidence) else (self.summary, *figures)


REPEAT = "zkprov check    repeat it in a few seconds"
"""What to do if the next survey may decide."""
COMPARE_SIDES = "zkprov heal --plan    compare the sides; do not restart any server"
OPEN_SRVR = "enable the AdminServer, or add srvr to 4lw.commands.whitelist"


def names_in(evidence: Iterable[Evidence]) -> str:
    """The servers that `evidence` names, for a remedy: `zk1, zk2`."""
    return listed(e.server for e in evidence if e.server)


def listed(names: Iterable[str]) -> str:
    """Names in one line, each once, at most five of them."""
    each = list(dict.fromkeys(names))
    return ", ".join(each[:5]) + (f" and {len(each) - 5} more" if len(each) > 5 else "")


def gate_result(
    gate: str,
    failed: Sequence[Evidence],
    unknown: Sequence[Evidence],
    passed: str,
    sources: tuple[str, ...],
    *,
    required: bool = True,
    unsafe: bool = False,
    remedy: str = "",
    to_know: str = "",
) -> GateResult:
    """The result of a gate by its evidence: fail before unknown, and unknown before pass.

    `passed`: the summary of a pass
    `remedy`: what to do after a failure
    `to_know`: what to do if the result is unknown, unless the evidence is enough
    """
    evidence = tuple(failed or unknown)
    if not evidence:
        return GateResult(gate, Verdict.PASS, passed, (), sources, required)
    verdict, step = (Verdict.FAIL, remedy) if failed else (Verdict.UNKNOWN, to_know)
    summary = in_short(evidence) or passed
    return GateResult(gate, verdict, summary, evidence, sources, required, unsafe and bool(failed), remedy=step)


def failed_gate(
    gate: Gate, summary: str, *, rule: Rule = Rule.NONE, evidence: Iterable[Evidence] = (), remedy: Remedy = ()
) -> GateResult:
    """A failure, for a caller that has decided the verdict itself."""
    return GateResult(gate, Verdict.FAIL, summary, evidence=tuple(evidence), next=as_suggestions(remedy), rule=rule)


def unknown_gate(
    gate: Gate, summary: str, *, rule: Rule = Rule.NONE, evidence: Iterable[Evidence] = (), remedy: Remedy = ()
) -> GateResult:
    """An unknown result that stops a change, for a caller that has decided the verdict itself."""
    return GateResult(gate, Verdict.UNKNOWN, summary, evidence=tuple(evidence), next=as_suggestions(remedy), rule=rule)


def as_suggestions(remedy: Remedy) -> Suggestions:
    if isinstance(remedy, str):
        return parse_suggestions(remedy)
    if isinstance(remedy, Suggestion):
        return (remedy,)
    return tuple(remedy)


def in_short(evidence: Sequence[Evidence]) -> str:
    """The first three in one line, and how many others there are."""
    return "; ".join(str(e) for e in evidence[:3]) + (f"; and {len(evidence) - 3} more" if len(evidence) > 3 else "")


def first_stop(results: Sequence[GateResult]) -> GateResult | None:
    """The gate to show to an operator: danger before weakness, failure before unknown."""
    stopping = [r for r in results if r.stops]
    return min(stopping, key=lambda r: (not r.unsafe, r.verdict is not Verdict.FAIL), default=None)
