"""A reason not to apply a manifest."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from zkprov.checks.overall import Condition
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Suggestions

MOST_EVIDENCE = 8


class Finding(msgspec.Struct, frozen=True):
    """A fault of a manifest. `condition`: unsafe for a danger, degraded for a weakness, or unknown.

    `is_about_members`: whether a change by one server at a time may avoid it
    `next`: steps that are harmless whatever else is wrong with the manifest
    `workaround`: steps that carry the manifest out in spite of this finding, or erase data for it
    """

    condition: Condition
    what: str
    rule: Rule = Rule.NONE
    evidence: tuple[str, ...] = ()
    next: Suggestions = ()
    is_about_members: bool = False
    workaround: Suggestions = ()

    def with_workaround(self, *steps: Suggestion) -> Finding:
        return msgspec.structs.replace(self, workaround=steps)

    def __str__(self) -> str:
        return f"{self.what} ({self.rule})" if self.rule else self.what


def danger(rule: Rule, what: str, evidence: Iterable[str], *remedy: Suggestion) -> Finding:
    return Finding(Condition.UNSAFE, what, rule, _shortened(evidence), remedy)


def danger_by_members(rule: Rule, what: str, evidence: Iterable[str], *remedy: Suggestion) -> Finding:
    return Finding(Condition.UNSAFE, what, rule, _shortened(evidence), remedy, is_about_members=True)


def doubt(what: str, evidence: Iterable[str], *remedy: Suggestion) -> Finding:
    return Finding(Condition.UNKNOWN, what, Rule.NONE, _shortened(evidence), remedy)


def weakness(what: str, evidence: Iterable[str], *remedy: Suggestion) -> Finding:
    return Finding(Condition.DEGRADED, what, Rule.NONE, _shortened(evidence), remedy)


def _shortened(evidence: Iterable[str]) -> tuple[str, ...]:
    lines = tuple(dict.fromkeys(evidence))
    others = len(lines) - MOST_EVIDENCE
    return (*lines[:MOST_EVIDENCE], f"and {others} more") if others > 1 else lines
