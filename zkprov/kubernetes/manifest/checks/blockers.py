"""Makes the reasons not to apply a manifest: a danger, a doubt or a weakness."""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.checks.blocker import Blocker, BlockerKind
from zkprov.checks.overall import Condition
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion

MOST_EVIDENCE = 8


def danger(rule: Rule, what: str, evidence: Iterable[str], *remedy: Suggestion) -> Blocker:
    return Blocker(rule, what, _shortened(evidence), remedy, kind=BlockerKind.DANGER)


def danger_by_members(rule: Rule, what: str, evidence: Iterable[str], *remedy: Suggestion) -> Blocker:
    return Blocker(rule, what, _shortened(evidence), remedy, kind=BlockerKind.TOO_MANY_AT_ONCE)


def doubt(what: str, evidence: Iterable[str], *remedy: Suggestion) -> Blocker:
    return Blocker(Rule.NONE, what, _shortened(evidence), remedy, kind=BlockerKind.UNANSWERED)


def weakness(what: str, evidence: Iterable[str], *remedy: Suggestion) -> Blocker:
    return Blocker(Rule.NONE, what, _shortened(evidence), remedy)


def is_about_members(blocker: Blocker) -> bool:
    return blocker.kind is BlockerKind.TOO_MANY_AT_ONCE


def condition_of(blocker: Blocker) -> Condition:
    """What the ensemble would be if the manifest were applied."""
    if blocker.kind is BlockerKind.DANGER or is_about_members(blocker):
        return Condition.UNSAFE
    return Condition.UNKNOWN if blocker.is_unanswered else Condition.DEGRADED


def _shortened(evidence: Iterable[str]) -> tuple[str, ...]:
    lines = tuple(dict.fromkeys(evidence))
    others = len(lines) - MOST_EVIDENCE
    return (*lines[:MOST_EVIDENCE], f"and {others} more") if others > 1 else lines
