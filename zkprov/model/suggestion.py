"""What zkprov suggests that the operator does next: the lines after `next` in a message.

A command is always the `command` of a suggestion, and never a part of a sentence. Only then does it get the options that
select the ensemble. Documents, the journal and hosts have one line of text for each suggestion.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Sequence
from itertools import dropwhile
from typing import NamedTuple

GAP = "    "
"""In a line of text, this stands between a command and its purpose."""
_SHORTEST_GAP = "  "
"""Lines that were stored before 1.13.0 may have this."""


class Suggestion(NamedTuple):
    """A command to paste, and what it does. A manual step has no command, and its purpose says what to do."""

    command: str
    purpose: str = ""

    @property
    def arguments(self) -> list[str]:
        """The words after `zkprov`; empty for a manual step or another program. Variables may stand before `zkprov`."""
        try:
            words = list(dropwhile(lambda word: "=" in word, shlex.split(self.command)))
        except ValueError:
            return []
        return words[1:] if words[:1] == ["zkprov"] else []

    def line(self) -> str:
        """The suggestion as documents and the journal have it."""
        return GAP.join(part for part in (self.command, self.purpose) if part)

    def __str__(self) -> str:
        return self.line()


class InventoryEdit(Suggestion):
    """A manual step after which `resume` refuses an unfinished run."""

    __slots__ = ()


class Precondition(Suggestion):
    """The condition of the command that follows it. Its line ends with a colon."""

    __slots__ = ()


Suggestions = tuple[Suggestion, ...]
Completion = Callable[[Iterable[Suggestion]], Suggestions]
"""Gives commands what they need when their reader pastes them."""
Remedy = str | Suggestion | Sequence[Suggestion]
"""What to do about a problem. A text is a manual step, and never a command of zkprov."""


def manual_step(what_to_do: str) -> Suggestion:
    return Suggestion(command="", purpose=what_to_do)


def inventory_edit(what_to_do: str) -> Suggestion:
    return InventoryEdit(command="", purpose=what_to_do)


def step_then(what_to_do: str, command: str) -> Suggestions:
    """A manual step, and the command that follows it."""
    return manual_step(what_to_do), Suggestion(command, "after that")


def only_if(condition: str, command: str) -> Suggestions:
    """A command that is wrong unless the condition holds, which the operator therefore reads first."""
    return Precondition(command="", purpose=f"if {condition}:"), Suggestion(command)


def as_suggestions(remedy: Remedy) -> Suggestions:
    if isinstance(remedy, str):
        return tuple(map(manual_step, remedy.splitlines()))
    if isinstance(remedy, Suggestion):
        return (remedy,)
    return tuple(remedy)


def with_their_conditions(suggestions: Iterable[Suggestion]) -> list[Suggestions]:
    """Each suggestion, after its condition if it has one. A filter must keep or drop both."""
    groups: list[Suggestions] = []
    for suggestion in suggestions:
        if groups and isinstance(groups[-1][-1], Precondition):
            groups[-1] += (suggestion,)
        else:
            groups.append((suggestion,))
    return groups


def without(suggestions: Iterable[Suggestion], is_unwanted: Callable[[Suggestion], object]) -> Suggestions:
    """Leaves out the unwanted suggestions, and their conditions."""
    return tuple(step for group in with_their_conditions(suggestions) if not is_unwanted(group[-1]) for step in group)


def without_commands(suggestions: Iterable[Suggestion]) -> Suggestions:
    return without(suggestions, lambda suggestion: suggestion.command)


def each_once(*suggestions: Suggestion) -> Suggestions:
    """The suggestions without repetitions, in their order. A command is repeated only for another purpose or condition."""
    kept: list[Suggestion] = []
    for group in dict.fromkeys(with_their_conditions(suggestions)):
        command, purpose = group[0]
        if purpose or all(command != earlier.command for earlier in kept):
            kept += group
    return tuple(kept)


def suggestion_lines(suggestions: Iterable[Suggestion]) -> tuple[str, ...]:
    return tuple(suggestion.line() for suggestion in suggestions)


def parse_suggestion(line: str) -> Suggestion:
    """The opposite of `Suggestion.line`, for a line from a document, the journal or a host."""
    command, _, purpose = line.partition(GAP if GAP in line else _SHORTEST_GAP)
    if purpose or command.startswith("zkprov "):
        return Suggestion(command, purpose.strip())
    return Precondition(command="", purpose=line) if line.endswith(":") else manual_step(line)


def parse_suggestions(text: str) -> Suggestions:
    """One suggestion for each line."""
    return tuple(parse_suggestion(line) for line in text.splitlines())


def up_to_first_command(lines: Sequence[str]) -> Sequence[str]:
    """Only the first line if none is a command."""
    ends = (number for number, line in enumerate(lines, 1) if parse_suggestion(line).command)
    return lines[: next(ends, 1)]


def remedy_text(suggestions: Iterable[Suggestion]) -> str:
    """The opposite of `parse_suggestions`."""
    return "\n".join(suggestion_lines(suggestions))


STATUS = Suggestion("zkprov status")
RESUME = Suggestion("zkprov resume")
ABORT = Suggestion("zkprov abort")
CONNECT_STRING = Suggestion("zkprov connect-string", "prints the right one")
HISTORY = Suggestion("zkprov history")
