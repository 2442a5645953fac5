"""What zkprov suggests that the operator does next: the lines after `next` in a message."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

WIDE_GAP = "    "
NARROW_GAP = "  "
"""In a line of text, one of these stands between a command and its purpose. Documents have both."""


class Suggestion(NamedTuple):
    """A command to paste, and what it does. A manual step has no command, and its purpose says what to do."""

    command: str
    purpose: str = ""

    def line(self, gap: str = WIDE_GAP) -> str:
        """The suggestion as documents and the journal have it."""
        return gap.join(part for part in (self.command, self.purpose) if part)

    def __str__(self) -> str:
        return self.line()


class NarrowSuggestion(Suggestion):
    """A suggestion whose line has two blanks before the purpose, even among suggestions that have four.

    Scripts read these lines in JSON documents, so each line keeps its gap.
    """

    __slots__ = ()

    def line(self, gap: str = NARROW_GAP) -> str:
        return super().line(NARROW_GAP)


class InventoryEdit(Suggestion):
    """A manual step after which `resume` refuses an unfinished run."""

    __slots__ = ()


Suggestions = tuple[Suggestion, ...]


def manual_step(what_to_do: str) -> Suggestion:
    return Suggestion(command="", purpose=what_to_do)


def inventory_edit(what_to_do: str) -> Suggestion:
    return InventoryEdit(command="", purpose=what_to_do)


def suggestion_lines(suggestions: Iterable[Suggestion], gap: str = WIDE_GAP) -> tuple[str, ...]:
    return tuple(suggestion.line(gap) for suggestion in suggestions)


def parse_suggestion(line: str) -> Suggestion:
    """The opposite of `Suggestion.line`, for a line from a document, the journal, a host or another process."""
    command, _, purpose = line.partition(NARROW_GAP)
    if purpose or command.startswith("zkprov "):
        return Suggestion(command, purpose.strip())
    return manual_step(line)


def parse_suggestions(text: str) -> Suggestions:
    """One suggestion for each line."""
    return tuple(parse_suggestion(line) for line in text.splitlines())


def parse_keeping_gaps(text: str) -> Suggestions:
    """One suggestion for each line, which gives that line back with the same gap."""
    suggestions = []
    for line in text.splitlines():
        suggestion = parse_suggestion(line)
        suggestions.append(suggestion if suggestion.line() == line else NarrowSuggestion(*suggestion))
    return tuple(suggestions)


def remedy_text(suggestions: Iterable[Suggestion]) -> str:
    """The opposite of `parse_suggestions`."""
    return "\n".join(suggestion_lines(suggestions))


STATUS = Suggestion("zkprov status")
RESUME = Suggestion("zkprov resume")
ABORT = Suggestion("zkprov abort")
