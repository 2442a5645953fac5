"""The verbs of runbooks: zkprov's own commands, with their options from the command line, and
a few that only runbooks have.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Any

import msgspec

from zkprov.model.errors import BadInput
from zkprov.model.text.durations import EXAMPLES, duration_s
from zkprov.runbooks.receivers import WORDS, receiver_in

Value = str | int | float | bool | list[Any]
Problem = tuple[str, str, str]
"""(key, what is wrong, remedy)"""
UNMEASURED_S = 10.0
CHANGE_S = 600.0
DEFAULT_APPROVAL_S = 86400.0
DEFAULT_PROBE_S = 60.0


class Kind(StrEnum):
    CHANGE = "change"  # planned, then applied; it can stop at a safe point and be resumed
    LOOK = "look"  # a command that ends in a moment
    OWN = "own"  # only in runbooks


class Option(msgspec.Struct, frozen=True):
    """An option of a verb.

    `flag`: its value is true or false. `many`: its value is a list. `argument`: it
    has no name on the command line.
    """

    name: str
    help: str = ""
    flag: bool = False
    many: bool = False
    argument: bool = False
    required: bool = False
    choices: tuple[str, ...] = ()


class Verb(msgspec.Struct, frozen=True):
    """A verb.

    `command`: the words that call it; for a change, those that plan it. `parse`: returns what is
    wrong with its words according to the command line, or an empty string.
    """

    name: str
    kind: Kind
    help: str
    options: tuple[Option, ...]
    command: tuple[str, ...] = ()
    parse: Callable[[Sequence[str]], str] | None = None
    kinds: dict[str, Verb] = {}
    """For the verb `plan`: the verbs that it can plan, by `kind`."""

    def option(self, name: str) -> Option | None:
        return next((o for o in self.options if o.name == name), None)

    def words(self, values: Mapping[str, Value]) -> list[str]:
        """The words after `command`. A value cannot become an option, whatever is in it."""
        named: list[str] = []
        placed: list[str] = []
        for option in self.options:
            if option.name not in values:
                continue
            value = values[option.name]
            if option.flag:
                named += [f"--{option.name}"] if value in (True, "true") else []
            elif option.argument:
                placed += _texts(value)
            else:
                for one in _texts(value):
                    named += [f"--{option.name}={one}"]
        return [*named, *(["--", *placed] if placed else [])]

    def takes_s(self, values: Mapping[str, Value]) -> float:
        """The expected duration in seconds, as long as it was never measured."""
        if self.name == "wait":
            return _seconds(values.get("for"), 0.0)
        if self.name == "probe":
            return _seconds(values.get("timeout"), DEFAULT_PROBE_S)
        if self.name == "approve":
            return 0.0
        return CHANGE_S if self.kind is Kind.CHANGE or self.name == "apply" else UNMEASURED_S

    def problems(self, values: Mapping[str, Value], before: Mapping[str, str]) -> Iterator[Problem]:
        """The problems with `values`. `before`: the names of earlier steps, with their verbs."""
        if self.kinds:
            verb = self.kinds.get(str(values.get("kind")))
            if verb is None:
                known = f"set kind to one of: {', '.join(self.kinds)}"
                yield "kind" if "kind" in values else "", "not a kind of plan", known
            else:
                yield from verb.problems({k: v for k, v in values.items() if k != "kind"}, before)
            return
        wrong = False
        for key, value in values.items():
            option = self.option(key)
            problem = f"unknown option `{key}`" if option is None else _misfit(option, value)
            if problem:
                wrong = True
                known = f"options of {self.name}: {', '.join(o.name for o in self.options) or 'none'}"
                yield key, problem, known if option is None else option.help or "see zkprov -h"
        for option in self.options:
            if option.required and option.name not in values:
                wrong = True
                yield "", f"{self.name} needs `{option.name}`", option.help or f"write {option.name} below it"
        if wrong:
            return
        if self.parse is not None:
            if said := self.parse(self.words(values)):
                yield "", said, f"zkprov {' '.join(self.command)} --help"
        elif self.kind is Kind.OWN:
            yield from _own_problems(self.name, values, before)


def _own_problems(name: str, values: Mapping[str, Value], before: Mapping[str, str]) -> Iterator[Problem]:
    for key in ("for", "within", "timeout"):
        if key in values:
            try:
                duration_s(str(values[key]))
            except ValueError:
                yield key, f"not a duration: {values[key]!r}", f"write e.g. {EXAMPLES}"
    if name == "apply":
        step = str(values.get("plan"))
        if before.get(step) != "plan":
            plans = ", ".join(n for n, verb in before.items() if verb == "plan") or "none"
            yield "plan", f"{step!r} is not an earlier `plan` step", f"earlier `plan` steps: {plans}"
    if name == "notify":
        try:
            receiver_in(values)
        except BadInput as error:
            yield error.place, error.problem, error.remedy
    elif "command" in values:
        command = values["command"]
        if not isinstance(command, list) or not command or not str(command[0]) or any("\0" in str(w) for w in command):
            yield "command", "not a command", WORDS


def _misfit(option: Option, value: Value) -> str:
    if option.flag:
        return "" if isinstance(value, bool) or value in ("true", "false") else "neither true nor false"
    if isinstance(value, list) and not option.many:
        return "a list instead of one value"
    texts = value if isinstance(value, list) else [value]
    if not texts:
        return "the list is empty"
    for one in texts:
        if one is None or isinstance(one, dict | list) or (isinstance(one, bool) and not option.many):
            return "neither a text nor a number"
        if any(c in str(one) for c in "\0\n\r"):
            return "it has more than one line"
        if option.choices and str(one) not in option.choices:
            return f"not one of {', '.join(option.choices)}"
    return ""


def _texts(value: Value) -> list[str]:
    return [str(one) for one in value] if isinstance(value, list) else [str(value)]


def _seconds(value: Value | None, default: float) -> float:
    return default if value is None else duration_s(str(value))


def _own(name: str, text: str, *options: Option) -> Verb:
    return Verb(name, Kind.OWN, text, options)


_COMMAND = "Command as a list of words, run without a shell."
OWN = {
    verb.name: verb
    for verb in (
        _own("wait", "Wait.", Option("for", "Duration, such as 10m.", required=True)),
        _own(
            "approve",
            "Wait until an operator runs `zkprov runbook approve`.",
            Option("message", "Question to the operator."),
            Option("within", "Time limit, such as 8h. [default: 24h]"),
        ),
        _own(
            "probe",
            "Run your own command. The step fails if its exit code is not 0.",
            Option("command", _COMMAND, many=True, required=True),
            Option("timeout", "Time limit. [default: 60s]"),
        ),
        _own(
            "notify",
            "Send the state of the run.",
            Option("command", _COMMAND, many=True),
            Option("webhook", "URL that gets JSON by POST."),
            Option("service", "Address of a service such as slack://…; needs zkprov[notify]."),
            Option("env", "ZKPROV_NOTIFY: take the receiver from this variable."),
        ),
        _own(
            "apply",
            "Run the plan of an earlier step.",
            Option("plan", "Name of an earlier `plan` step.", required=True),
        ),
    )
}
