"""What a scenario needs from an ensemble. The simulation has one implementation, and a lab has another."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from tests.simulation.language.script import Fault, Operator
from tests.simulation.support.outcome import CommandOutcome
from zkprov.engine.journal.events import Event


class Running(Protocol):
    """A zkprov process."""

    def kill(self) -> None:
        """Like `kill -9`. It returns, so that the next action of a trigger can follow."""

    def interrupt(self) -> None:
        """Like Ctrl-C."""


class Listener(Protocol):
    """Is told how far a command has come. The command does not continue until the call returns."""

    @property
    def times(self) -> Sequence[float]:
        """The seconds after the start of the command at which to call `on_time`."""

    def on_event(self, event: Event, running: Running) -> None: ...

    def on_point(self, point: str, running: Running) -> None:
        """Only the simulation has points."""

    def on_time(self, seconds: float, running: Running) -> None: ...


class Stage(Protocol):
    """An ensemble that was made from a `Setup`."""

    def run(self, words: Sequence[str], operator: Operator, listener: Listener) -> CommandOutcome:
        """Run `zkprov WORDS` to its end. The listener may call this again, for another process."""

    def cause(self, fault: Fault) -> None:
        """Raises `ScriptError` for a fault that this stage cannot cause."""

    def wait(self, seconds: float) -> None: ...

    def leader(self) -> str | None:
        """The name of the server that leads."""

    def members(self) -> str:
        """The newest committed configuration, such as `{1,2,3}`. It is read from the servers, not from zkprov."""
