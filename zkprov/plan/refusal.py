"""`Refusal`: a `Blocker` as screens and documents show it. Only this module makes one."""

from __future__ import annotations

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestions

NextLines = tuple[tuple[str, str], ...]


class Refusal(msgspec.Struct, frozen=True):
    """A change that zkprov refuses. `next`: commands to type, each with its purpose."""

    rule: Rule
    headline: str
    evidence: tuple[str, ...] = ()
    next: NextLines = ()
    exit_code: int = ExitCode.UNSAFE  # a runbook's preview passes on any exit code of a child process

    def __str__(self) -> str:
        rule = f" ({self.rule})" if self.rule else ""
        return f"Refused{rule}: {self.headline}"


def refusal_of(blocker: Blocker) -> Refusal:
    return Refusal(blocker.rule, blocker.headline, blocker.whole_evidence, next_lines(blocker.next), blocker.exit_code)


def refusal_of_failure(
    headline: str, exit_code: int, evidence: tuple[str, ...] = (), next: Suggestions = ()
) -> Refusal:
    """A failure that no rule has caused, for a document that has no other place for it."""
    return Refusal(Rule.NONE, headline, evidence, next_lines(next), exit_code)


def next_lines(suggestions: Suggestions) -> NextLines:
    return tuple((suggestion.text, suggestion.purpose) for suggestion in suggestions)
