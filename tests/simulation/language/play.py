"""Plays a scenario on a stage."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace

from tests.simulation.language.options import with_usual_options
from tests.simulation.language.script import (
    LEADER,
    Action,
    Command,
    Fault,
    Script,
    ScriptError,
    Signal,
    Trigger,
    Wait,
    When,
)
from tests.simulation.language.stage import Running, Stage
from tests.simulation.language.summary import summary
from tests.simulation.support.outcome import CommandOutcome
from zkprov.engine.journal.events import Event
from zkprov.model.errors import ZkprovError

STEP_EVENTS = {"step.begun": When.BEFORE_STEP, "step.done": When.AFTER_STEP}


def play(script: Script, stage: Stage) -> str:
    """Returns one line for each command, in the order in which they ended."""
    player = Player(stage)
    for action in script.actions:
        player.do(action)
    return "\n".join(player.lines)


class Player:
    """Does the actions of a scenario. `outcomes` and `lines` have an entry for each command that has ended."""

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.outcomes: list[CommandOutcome] = []
        self.lines: list[str] = []

    def do(self, action: Action, running: Running | None = None) -> None:
        """`running`: the process whose trigger has this action."""
        match action:
            case Command():
                self._run(action, "meanwhile: " if running else "")
            case Fault():
                self.stage.cause(replace(action, servers=tuple(map(self._resolved, action.servers))))
            case Wait():
                self.stage.wait(action.seconds)
            case Signal.KILL if running:
                running.kill()
            case Signal.INTERRUPT if running:
                running.interrupt()
            case _:
                raise ScriptError("zkprov is not running; use a trigger")

    def _run(self, command: Command, label: str) -> None:
        words = command.words
        if words is None:
            words = self._first_suggested()
            label += f"{shlex.join(words)}: "
        triggers = self.triggers_of(command)
        completed = with_usual_options([self._resolved(word) for word in words])
        outcome = self.stage.run(completed, command.operator, triggers)
        if triggers.failure is not None:
            raise triggers.failure
        missed = "".join(f"; never reached: {trigger.written}" for trigger in triggers.pending)
        self.outcomes.append(outcome)
        self.lines.append(label + summary(outcome, self.state()) + missed)

    def state(self) -> str:
        """What follows the word `members` at the end of a line."""
        return self.stage.members()

    def triggers_of(self, command: Command) -> Triggers:
        return Triggers(command.triggers, self.do)

    def _first_suggested(self) -> tuple[str, ...]:
        if not self.outcomes or not self.outcomes[-1].commands:
            raise ScriptError(f"`follow` needs a suggested command, but there is none: {self.outcomes[-1:]}")
        return tuple(shlex.split(self.outcomes[-1].commands[0]))

    def _resolved(self, word: str) -> str:
        """The word, or the name of the leader in place of `leader`."""
        if word != LEADER:
            return word
        if (name := self.stage.leader()) is None:
            raise ScriptError("no server leads now")
        return name


class Triggers:
    """The `Listener` of one command. Each trigger fires once; `pending` are those that have not."""

    def __init__(self, triggers: Sequence[Trigger], do: Callable[[Action, Running], None]) -> None:
        self.pending = list(triggers)
        self.times = sorted({float(trigger.at) for trigger in triggers if trigger.when is When.TIME})
        self.failure: Exception | None = None
        """What an action has raised."""
        self._do = do
        self._reached: Counter[tuple[When, object]] = Counter()

    def on_event(self, event: Event, running: Running) -> None:
        self._reach(When.POINT, f"event {event.kind}", running)
        if event.kind in STEP_EVENTS:
            self._reach(STEP_EVENTS[event.kind], event.step, running)

    def on_point(self, point: str, running: Running) -> None:
        self._reach(When.POINT, point, running)

    def on_time(self, seconds: float, running: Running) -> None:
        self._reach(When.TIME, seconds, running)

    def _reach(self, when: When, at: object, running: Running) -> None:
        if not self.pending:
            return
        self._reached[when, at] += 1
        moment = (when, at, self._reached[when, at])
        due = [trigger for trigger in self.pending if (trigger.when, trigger.at, trigger.count) == moment]
        self.pending = [trigger for trigger in self.pending if trigger not in due]
        try:
            for trigger in due:
                for action in trigger.actions:
                    self._do(action, running)
        except ZkprovError:
            # with such an error, a test makes the act of this point fail
            raise
        except Exception as error:
            # raised here, it would reach zkprov, which might catch it
            self.failure = error
            running.kill()
