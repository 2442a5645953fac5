"""The outcome of one command, as values."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TypeVar

from tests.support.advice import suggested
from zkprov.cli import COMMANDS
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.result import Result
from zkprov.model.errors import ZkprovError
from zkprov.model.suggestion import Command, Suggestions
from zkprov.plan.plan import Plan
from zkprov.plan.refusal import Refusal
from zkprov.reports.documents import ChangeDocument
from zkprov.reports.status.document import StatusDocument

T = TypeVar("T")


def from_command_on(words: Sequence[str]) -> tuple[str, ...]:
    """The words without the options that precede the command, such as `-i hosts.yml`."""
    first = next((number for number, word in enumerate(words) if word in COMMANDS), len(words))
    return tuple(words[first:])


def _without_usual_settle(command: Command) -> Command:
    return command._replace(options=tuple(option for option in command.options if option != ("settle", "1s")))


@dataclass
class CommandOutcome:
    """`words`: the arguments after `zkprov`. `exit_code`: None if the process was killed.

    `shown`: the values that the command printed, in order. `render`: returns what it printed.
    """

    words: tuple[str, ...]
    exit_code: int | None = None
    shown: list[object] = field(default_factory=list)
    events: list[Event] = field(default_factory=list)
    render: Callable[[], str] = str

    @property
    def killed(self) -> bool:
        return self.exit_code is None

    @property
    def name(self) -> str:
        """The command, such as `add-node`; empty if the words have none."""
        return next(iter(from_command_on(self.words)), "")

    @cached_property
    def text(self) -> str:
        """Stdout and stderr in one. It is rendered only now."""
        return self.render()

    @property
    def plan(self) -> Plan | None:
        return self._last(Plan)

    @property
    def refusal(self) -> Refusal | None:
        return self._last(Refusal)

    @property
    def result(self) -> Result | None:
        return self._last(Result)

    @property
    def status(self) -> StatusDocument | None:
        return self._last(StatusDocument)

    @property
    def error(self) -> BaseException | None:
        """The `ZkprovError`, usage error or interruption that ended the command."""
        return self._last(BaseException)

    @property
    def verdict(self) -> str | None:
        return str(self.status.ensemble.verdict) if self.status else None

    @property
    def step(self) -> int:
        """The number of the last step that an event names; 0 if there is none."""
        return next((event.step for event in reversed(self.events) if event.step), 0)

    @property
    def failed_step(self) -> Event | None:
        """The event `step.failed`, with the `gate` if one has failed."""
        return next((event for event in reversed(self.events) if event.kind == "step.failed"), None)

    @property
    def suggestions(self) -> Suggestions:
        """What the command has under `next`, manual steps included.

        They lack the `--settle` that `with_usual_options` has typed, and that it adds again.
        """
        return tuple(step.changed(_without_usual_settle) for step in self._next)

    @property
    def _next(self) -> Suggestions:
        if self.error is not None:
            return self.error.next if isinstance(self.error, ZkprovError) else ()
        if self.refusal is not None:
            return tuple(suggested(command, purpose) for command, purpose in self.refusal.next)
        document = self.result or self.status
        return document.next if document else ()

    @property
    def commands(self) -> tuple[str, ...]:
        """The zkprov commands among the suggestions, in their order, without `zkprov` and without their purpose."""
        commands = (suggestion.text for suggestion in self.suggestions)
        return tuple(command.removeprefix("zkprov ") for command in commands if command.startswith("zkprov "))

    def _last(self, kind: type[T]) -> T | None:
        for value in reversed(self.shown):
            parts = (value.plan, value.refusal, value.result) if isinstance(value, ChangeDocument) else (value,)
            for part in parts:
                if isinstance(part, kind):
                    return part
        return None

    def __repr__(self) -> str:
        end = "killed" if self.killed else f"exit {self.exit_code}"
        return f"zkprov {shlex.join(self.words)}: {end}\n{self.text}"
