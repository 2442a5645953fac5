"""What zkprov suggests that the operator does next: the lines after `next` in a message.

A command is always the `command` of a suggestion, and never a part of a sentence. Only then does it get the options that
select the ensemble. It stays a value until a screen or a document needs its text, and only `stored/advice.py` reads such a
text. No rule decides by a suggestion; code that arranges suggestions looks at their `verb`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from enum import StrEnum
from types import EllipsisType
from typing import NamedTuple, Self

from zkprov.model.text.shell import WITHHELD, ShellCommand, Value, shell_command, words_of

GAP = "    "
"""In a line of text, this stands between a command and its purpose."""
FILL_IN = "…"
"""A value that the operator fills in."""

_TEXT_OPTIONS = (
    "reason",
    "out",
    "name",
    "i",
    "E",
    "context",
    "set",
    "templates",
    "playbooks",
    "from",
    "kept",
    "kept_disk",
    "server_log",
)
"""Their values may begin with a hyphen."""

Option = str | int | list[str] | bool | EllipsisType | None
"""The value of an option. True sets a flag, and a list repeats the option. `...` is `FILL_IN`. False and None leave it out."""


class Verb(StrEnum):
    """The commands that zkprov suggests."""

    ABORT = "abort"
    ADD_NODE = "add-node"
    ADOPT = "adopt"
    APPLY = "apply"
    BACKUP_CREATE = "backup create"
    BACKUP_FETCH = "backup fetch"
    BACKUP_LIST = "backup list"
    BACKUP_RESTORE = "backup restore"
    BACKUP_VERIFY = "backup verify"
    BOOTSTRAP = "bootstrap"
    CHECK = "check"
    CONNECT_STRING = "connect-string"
    DISCOVER = "discover"
    DOWNGRADE = "downgrade"
    GRANT = "grant"
    HEAL = "heal"
    HELP = "help"
    HISTORY = "history"
    LAB_BREAK = "lab break"
    LAB_DOWN = "lab down"
    LAB_LOAD = "lab load"
    LAB_STATUS = "lab status"
    LAB_UP = "lab up"
    LEAVE = "leave"
    OK_TO_REMOVE = "ok-to-remove"
    OK_TO_STOP = "ok-to-stop"
    PAUSE = "pause"
    PLAN = "plan"
    PROVE = "prove"
    RECOVER = "recover"
    REMOVE_NODE = "remove-node"
    RENDER = "render"
    REPLACE_NODE = "replace-node"
    REPORT = "report"
    RESTART = "restart"
    RESUME = "resume"
    RETIRED_ATTEST = "retired attest"
    RETIRED_CLEAR = "retired clear"
    RETIRED_LIST = "retired list"
    RUNBOOK_APPROVE = "runbook approve"
    RUNBOOK_RUN = "runbook run"
    RUNBOOK_STATUS = "runbook status"
    SALVAGE = "salvage"
    SALVAGE_APPLY = "salvage apply"
    SALVAGE_FROM = "salvage from"
    SALVAGE_SHOW = "salvage show"
    SET_ADDRESS = "set-address"
    SET_ROLE = "set-role"
    STATUS = "status"
    SYNC = "sync"
    UNPAUSE = "unpause"
    UPGRADE = "upgrade"

    def command(self, *arguments: Value, **options: Option) -> Command:
        """`options`: `same_host=True` is `--same-host`, and `from_=DIR` is `--from DIR`, and `i=FILE` is `-i FILE`."""
        return Command(self).with_arguments(*arguments).with_options(**options)

    def suggest(self, *arguments: Value, purpose: str = "", **options: Option) -> Suggestion:
        return Suggestion(self.command(*arguments, **options), purpose)


class Command(NamedTuple):
    """A command of zkprov.

    `options`: each a keyword and its value, which is None for a flag
    `folder`, `variables` and `journal`: what it needs in the shell of a reader who has other ones than zkprov
    """

    verb: Verb
    arguments: tuple[str, ...] = ()
    options: tuple[tuple[str, str | None], ...] = ()
    folder: str = ""
    variables: tuple[tuple[str, str], ...] = ()
    journal: str = ""

    @property
    def words(self) -> tuple[str, ...]:
        """The words between `zkprov` and the options."""
        return (*self.verb.split(), *self.arguments)

    def has(self, *keywords: str) -> bool:
        """Whether it has one of these options."""
        return any(keyword in keywords for keyword, _ in self.options)

    def begins_with(self, other: Command) -> bool:
        """Whether it is the other command, perhaps with further arguments or options."""
        return self.words[: len(other.words)] == other.words and set(other.options) <= set(self.options)

    def with_arguments(self, *arguments: Value) -> Command:
        """A sequence gives one argument for each item."""
        words = [word for value in arguments for word in words_of(value) or [""]]
        return self._replace(arguments=(*self.arguments, *words))

    def with_options(self, **options: Option) -> Command:
        added = [(keyword.rstrip("_"), one) for keyword, value in options.items() for one in _values_of(value)]
        return self._replace(options=(*self.options, *added))

    def as_plan(self) -> Command:
        """The command after `zkprov plan`."""
        return self._replace(verb=Verb.PLAN, arguments=self.words)

    def __str__(self) -> str:
        """The text to paste, such as `zkprov restart --only zk1`. It is `WITHHELD` if a value is not safe to paste."""
        parts = [
            *([shell_command("cd {} &&", self.folder)] if self.folder else []),
            *(_variable_text(name, value) for name, value in self.variables),
            "zkprov",
            *([_option_text("journal", self.journal)] if self.journal else []),
            self.verb,
            *(shell_command("{}", argument) for argument in self.arguments),
            *(_option_text(keyword, value) for keyword, value in self.options),
        ]
        return WITHHELD if WITHHELD in parts else " ".join(parts)


def options_text(options: Mapping[str, Option]) -> str:
    """The options alone, for a reader who adds them to a command."""
    return " ".join(_option_text(keyword, one) for keyword, value in options.items() for one in _values_of(value))


def _values_of(option: Option) -> Sequence[str | None]:
    match option:
        case None | False:
            return []
        case True:
            return [None]
        case EllipsisType():
            return [FILL_IN]
        case list():
            return option
    return [str(option)]


def _option_text(keyword: str, value: str | None) -> str:
    option = f"-{keyword}" if len(keyword) == 1 else "--" + keyword.replace("_", "-")
    if value is None:
        return option
    if value == FILL_IN:
        return f"{option} {FILL_IN}"
    if keyword in _TEXT_OPTIONS:
        return shell_command("{:text} {:text}", option, value)
    return shell_command("{:text} {}", option, value)


def _variable_text(name: str, value: str) -> str:
    return f"{name}={FILL_IN}" if value == FILL_IN else shell_command("{}={:text}", name, value)


class Suggestion:
    """A command to paste, and what it does. A manual step has no command, and its purpose says what to do.

    It is no struct, so that a document has it as its `line`: see `json_with_advice`.
    """

    def __init__(self, command: Command | ShellCommand | None, purpose: str = "") -> None:
        self.command = command
        self.purpose = purpose

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Suggestion) and (self.command, self.purpose) == (other.command, other.purpose)

    def __hash__(self) -> int:
        return hash((self.command, self.purpose))

    def __repr__(self) -> str:
        return f"Suggestion({self.text!r}, {self.purpose!r})"

    @property
    def verb(self) -> Verb | None:
        """None for a manual step or another program."""
        return self.command.verb if isinstance(self.command, Command) else None

    @property
    def text(self) -> str:
        """The command to paste; empty for a manual step."""
        return str(self.command or "")

    def changed(self, change: Callable[[Command], Command]) -> Suggestion:
        """The suggestion with a changed command, if that is one of zkprov."""
        return Suggestion(change(self.command), self.purpose) if isinstance(self.command, Command) else self

    def with_options(self, **options: Option) -> Suggestion:
        return self.changed(lambda command: command.with_options(**options))

    def with_purpose(self, purpose: str) -> Self:
        other = copy(self)
        other.purpose = purpose
        return other

    def line(self) -> str:
        """The suggestion as documents and the journal have it."""
        return GAP.join(part for part in (self.text, self.purpose) if part)

    def __str__(self) -> str:
        return self.line()


class InventoryEdit(Suggestion):
    """A manual step after which `resume` refuses an unfinished run."""


class Precondition(Suggestion):
    """The condition of the command that follows it. Its line ends with a colon."""


class Waiver(Suggestion):
    """A manual step that tells the operator to add `--accept` or `--override` with this word."""

    def __init__(self, what_to_do: str, word: str) -> None:
        super().__init__(None, what_to_do)
        self.word = word


Suggestions = tuple[Suggestion, ...]
Completion = Callable[[Iterable[Suggestion]], Suggestions]
"""Gives commands what they need when their reader pastes them."""
Remedy = str | Suggestion | Sequence[Suggestion]
"""What to do about a problem. A text is a manual step, and never a command of zkprov."""


class Advice:
    """Suggestions that a document has in one text, with a line for each."""

    def __init__(self, steps: Suggestions = ()) -> None:
        self.steps = steps

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Advice) and self.steps == other.steps

    def __hash__(self) -> int:
        return hash(self.steps)

    def __str__(self) -> str:
        return remedy_text(self.steps)


def manual_step(what_to_do: str) -> Suggestion:
    return Suggestion(None, what_to_do)


def inventory_edit(what_to_do: str) -> Suggestion:
    return InventoryEdit(None, what_to_do)


def step_then(what_to_do: str, command: Command | ShellCommand) -> Suggestions:
    """A manual step, and the command that follows it."""
    return manual_step(what_to_do), Suggestion(command, "after that")


def only_if(condition: str, command: Command | ShellCommand | None) -> Suggestions:
    """A command that is wrong unless the condition holds, which the operator therefore reads first."""
    return Precondition(None, f"if {condition}:"), Suggestion(command)


def suggest_override(command: Command, purpose: str) -> Suggestion:
    """The command, although the ensemble then tolerates too few failures (R4)."""
    return Suggestion(command.with_options(override="R4", reason=...), purpose)


def waivers_in(suggestions: Iterable[Suggestion]) -> set[str]:
    """The words of `--accept` and `--override` that these suggestions print."""
    words = set()
    for step in suggestions:
        if isinstance(step, Waiver):
            words.add(step.word)
        elif isinstance(step.command, Command):
            words |= {word for keyword, word in step.command.options if word and keyword in ("accept", "override")}
    return words


def as_super_user(command: Command) -> Command:
    """The command with the variable for the super user's password."""
    return command._replace(variables=(("ZKPROV_SUPER_PASSWORD", FILL_IN),))


def verbs_in(suggestions: Iterable[Suggestion]) -> set[Verb | None]:
    return {suggestion.verb for suggestion in suggestions}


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


def without_verbs(suggestions: Iterable[Suggestion], *verbs: Verb) -> Suggestions:
    return without(suggestions, lambda suggestion: suggestion.verb in verbs)


def without_commands(suggestions: Iterable[Suggestion]) -> Suggestions:
    return without(suggestions, lambda suggestion: suggestion.command)


def each_once(*suggestions: Suggestion) -> Suggestions:
    """The suggestions without repetitions, in their order. A command is repeated only for another purpose or condition."""
    kept: list[Suggestion] = []
    for group in dict.fromkeys(with_their_conditions(suggestions)):
        if group[0].purpose or all(group[0].command != earlier.command for earlier in kept):
            kept += group
    return tuple(kept)


def suggestion_lines(suggestions: Iterable[Suggestion]) -> tuple[str, ...]:
    return tuple(suggestion.line() for suggestion in suggestions)


def up_to_first_command(suggestions: Sequence[Suggestion]) -> Sequence[Suggestion]:
    """Only the first suggestion if none has a command."""
    ends = (number for number, suggestion in enumerate(suggestions, 1) if suggestion.command)
    return suggestions[: next(ends, 1)]


def remedy_text(suggestions: Iterable[Suggestion]) -> str:
    """One line for each suggestion."""
    return "\n".join(suggestion_lines(suggestions))


STATUS = Verb.STATUS.suggest()
RESUME = Verb.RESUME.suggest()
ABORT = Verb.ABORT.suggest()
CONNECT_STRING = Verb.CONNECT_STRING.suggest(purpose="prints the right one")
HISTORY = Verb.HISTORY.suggest()
