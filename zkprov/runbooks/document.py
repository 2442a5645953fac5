"""Reads a runbook's file into values, and checks all of it first. Each error has file, line, key and remedy."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Any, TypeVar
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import msgspec

from zkprov.model.errors import BadInput, BadInputs
from zkprov.model.text.durations import duration_text
from zkprov.model.text.saved_text import odd_character
from zkprov.runbooks import schema
from zkprov.runbooks.receivers import ADDRESSES, WORDS, receiver_in, without_addresses
from zkprov.runbooks.record import RunbookRecord
from zkprov.runbooks.verbs import Kind, Value, Verb
from zkprov.runbooks.windows import HORIZON, Freeze, Window, begins, open_from, overlap, rule_of
from zkprov.runbooks.yaml_reader import MARK, Text, a_date, duration, fill_in, local_time, zone
from zkprov.system.notify.receiver import Receiver

MOST_STEPS = 200
T = TypeVar("T")


class Condition(msgspec.Struct, frozen=True):
    """A step is run only if the earlier step `step` had one of `outcomes`, or ended with one of the exit codes `exits`."""

    step: str
    outcomes: tuple[str, ...] = ()
    exits: tuple[int, ...] = ()

    def holds(self, record: RunbookRecord) -> bool:
        found = record.step(self.step)
        return found.outcome in self.outcomes or (found.exit_code is not None and found.exit_code in self.exits)


class Step(msgspec.Struct, frozen=True):
    """`values`: the verb's options, checked. `takes_s`: the duration in seconds, if the file has one. `place`: file, line and key."""

    name: str
    verb: str
    values: dict[str, Value]
    when: Condition | None = None
    goes_on: bool = False
    takes_s: float | None = None
    place: str = ""


class Runbook(msgspec.Struct, frozen=True):
    name: str
    place: str
    steps: tuple[Step, ...]
    ensemble: str = ""
    parameters: dict[str, str] = {}
    window: Window | None = None
    freezes: tuple[Freeze, ...] = ()
    notify: Receiver | None = None
    digest: str = ""
    """A hash of the file's text."""
    given: dict[str, str] = {}
    """The parameters that the command line sets."""
    secret: frozenset[str] = frozenset()
    """The names of the parameters that are part of a receiver's address."""

    @property
    def zone(self) -> str:
        return self.window.zone if self.window else "UTC"


def runbook(text: Text, verbs: Mapping[str, Verb], now: datetime, given: Mapping[str, str] = {}) -> Runbook:
    """The runbook in a file, with the parameters that were `given`. Raises `BadInputs` with all errors at once."""
    try:
        return _Reader(text, verbs, now, given).read()
    except BadInputs:
        if text.with_blanks is None:
            raise
    return _Reader(text.with_blanks, verbs, now, given).read()


class _Reader:
    def __init__(self, text: Text, verbs: Mapping[str, Verb], now: datetime, given: Mapping[str, str]) -> None:
        self._text = text
        self._verbs = verbs
        self._now = now
        self._given = given
        self._schema = schema.runbook_schema(verbs)
        self._wrong: list[BadInput] = []
        self._parameters: dict[str, str] = {}
        self._secret: set[str] = set()
        self._steps: list[Step] = []

    def read(self) -> Runbook:
        top = self._mapping(self._text.value, (), self._schema)
        if top is None:
            raise self._all_errors("this is not a runbook")
        number = top.get("format", schema.FORMAT)
        if not isinstance(number, int) or isinstance(number, bool) or number < 1:
            self._say("not a format number", ("format",), f"write `format: {schema.FORMAT}`")
        elif number > schema.FORMAT:
            what = f"format {number} is too new: this zkprov reads up to {schema.FORMAT}"
            self._say(what, ("format",), "use a newer zkprov")
        name = top.get("runbook")
        if not isinstance(name, str) or not schema.fits(name, schema.RUNBOOK_NAME):
            example = "write e.g. `runbook: weekly-restart`, with lower-case letters, digits, - and _"
            self._say("not the name of a runbook", ("runbook",), example)
            name = "?"
        ensemble = top.get("ensemble", "")
        if not isinstance(ensemble, str):
            self._say("not the name of a group", ("ensemble",), "name a group of the inventory, or leave it out")
            ensemble = ""
        self._parameters = self._read_parameters(top.get("parameters"))
        window = self._window(top.get("window"))
        freezes = self._freezes(top.get("freeze"))
        notify = self._notify(top["notify"], ("notify",)) if "notify" in top else None
        self._read_steps(top.get("steps"))
        if window is not None and not self._wrong:
            self._fits(window, freezes)
        if self._wrong:
            raise self._all_errors("this runbook cannot be run")
        return Runbook(
            name, self._text.name, tuple(self._steps), ensemble, self._parameters, window, freezes, notify, self._text.digest,
            dict(self._given), frozenset(self._secret),
        )  # fmt: skip

    # -- parts

    def _read_parameters(self, said: Any) -> dict[str, str]:
        found: dict[str, str] = {}
        if said is not None and not isinstance(said, dict):
            self._say("not a mapping of names to values", ("parameters",), "write e.g. `settle: 30s`")
            said = None
        for name, value in (said or {}).items():
            if not schema.fits(name, schema.PARAMETER_NAME):
                self._say("not the name of a parameter", ("parameters", name), "use letters, digits and _")
            elif isinstance(value, dict | list):
                self._say("not a single value", ("parameters", name), "write a text, a number, true or false")
            else:
                found[name] = _text(value)
        for name in sorted(set(self._given) - set(found)):
            known = ", ".join(sorted(found)) or "none"
            self._say(f"there is no parameter {name!r} to set", ("parameters",), f"parameters: {known}")
        return found | {k: v for k, v in self._given.items() if k in found}

    def _window(self, said: Any) -> Window | None:
        if said is None:
            return None
        path = ("window",)
        given = self._mapping(said, path, schema.WINDOW)
        if given is None:
            return None
        missing = [k for k in schema.WINDOW["required"] if k not in given]
        if missing:
            self._say(f"{', '.join(missing)} missing", path, "see runbooks/ for examples")
            return None
        before = len(self._wrong)
        named = self._one((*path, "time_zone"), given["time_zone"], zone, "write a time zone like Europe/Berlin or UTC")
        example = "write a local time without a zone, like 2026-12-05T01:00"
        start = self._one((*path, "start"), given["start"], local_time, example)
        length = self._one((*path, "length"), given["length"], duration, "write a duration like 3h or 90m")
        recurrence = given.get("recurrence") or ""
        if not isinstance(recurrence, str):
            self._say("not a recurrence", (*path, "recurrence"), "write an RRULE (RFC 5545) like FREQ=WEEKLY;BYDAY=SA")
        if length == 0:
            self._say("the window has no length", (*path, "length"), "write a duration like 3h or 90m")
        if named is None or start is None or length is None or len(self._wrong) > before:
            return None
        window = Window(named, start, length, recurrence.strip())
        try:
            rule_of(window)
            if (both := overlap(window)) is not None:
                one, other = (b.astimezone(ZoneInfo(named)).isoformat(timespec="minutes") for b in both)
                what = f"windows overlap: the window of {one} is still open when the next one opens at {other}"
                self._say(what, (*path, "length"), "shorten the length, or make the recurrence less frequent")
                return None
        except (ValueError, TypeError, OverflowError, ZeroDivisionError) as error:
            example = "write an RRULE (RFC 5545) like FREQ=WEEKLY;BYDAY=SA, and UNTIL in UTC with a Z"
            self._say(f"not a recurrence: {error}", (*path, "recurrence"), example)
            return None
        return window

    def _freezes(self, said: Any) -> tuple[Freeze, ...]:
        found: list[Freeze] = []
        for number, one in enumerate(self._list(said, ("freeze",))):
            path = ("freeze", number)
            given = self._mapping(one, path, schema.FREEZE)
            if given is None:
                continue
            first = self._one((*path, "from"), given.get("from"), a_date, "write a date like 2026-12-20")
            last = self._one((*path, "to"), given.get("to", given.get("from")), a_date, "write a date like 2027-01-03")
            if first and last and last < first:
                self._say("the freeze ends before it begins", (*path, "to"), "write a date after `from`")
            elif first and last:
                found.append(Freeze(first, last, _text(given.get("reason") or "")))
        if found and not (isinstance(self._text.value, dict) and self._text.value.get("window")):
            self._say("freeze dates need the time zone of a window", ("freeze",), "add a window with a time_zone")
        return tuple(found)

    def _notify(self, said: Any, path: tuple[str | int, ...]) -> Receiver | None:
        given = self._mapping(said, path, schema.NOTIFY)
        if given is None:
            return None
        try:
            given = {key: fill_in(value, self._parameters) for key, value in given.items()}
        except ValueError as error:
            self._say(str(error), path, self._known_parameters)
            return None
        self._note_secret_parameters(said)
        if isinstance(words := given.get("command"), list) and not all(type(word) in (str, int) for word in words):
            self._say("not a command", (*path, "command"), WORDS)
            return None
        try:
            return receiver_in(given)
        except BadInput as error:
            self._say(error.problem, (*path, error.place) if error.place else path, error.remedy)
            return None

    def _note_secret_parameters(self, notify: Mapping[str, Any]) -> None:
        for key in ADDRESSES:
            self._secret.update(name.strip() for name in MARK.findall(str(notify.get(key, ""))))

    def _read_steps(self, said: Any) -> None:
        if not isinstance(said, list) or not said:
            self._say("the list of steps is missing", ("steps",), "write e.g. steps: [{check: {}}, {restart: {}}]")
            return
        if len(said) > MOST_STEPS:
            self._say(f"more than {MOST_STEPS} steps", ("steps",), "split it into several runbooks")
            return
        for number, one in enumerate(said):
            step = self._step(one, ("steps", number))
            if step is None:
                continue
            if step.name in {s.name for s in self._steps}:
                place = ("steps", number, "name")
                self._say(f"two steps are named {step.name!r}", place, "give each step its own name")
            self._steps.append(step)

    def _step(self, said: Any, path: tuple[str | int, ...]) -> Step | None:
        given = self._mapping(said, path, self._schema["$defs"]["step"])
        if given is None:
            return None
        named = [k for k in given if k in self._verbs]
        if not named and set(given) != set(said):
            return None  # the verb is misspelt, which was reported already
        if len(named) != 1:
            what = f"this step has {', '.join(named)}" if named else "this step has none"
            self._say(f"each step needs one verb; {what}", path, f"use one of: {', '.join(self._verbs)}")
            return None
        verb = self._verbs[named[0]]
        name = given.get("name", verb.name)
        if not schema.fits(name, schema.STEP_NAME) or not name or not name.isprintable():
            odd = odd_character(str(name))
            self._say(
                f"the name has {odd}" if odd else "not the name of a step",
                (*path, "name"),
                "write one line of up to 60 characters",
            )
            return None
        values = self._values(verb, given[verb.name], (*path, verb.name))
        example = "write a duration like 10m"
        takes = self._one((*path, "takes"), given["takes"], duration, example) if "takes" in given else None
        goes_on = given.get("on_failure", "stop")
        if not schema.fits(goes_on, schema.ON_FAILURE):
            self._say("unknown value", (*path, "on_failure"), "write stop (the default) or continue")
        when = self._condition(given["when"], (*path, "when")) if "when" in given else None
        if values is None:
            return None
        return Step(name, verb.name, values, when, goes_on == "continue", takes, self._text.place(*path))

    def _condition(self, said: Any, path: tuple[str | int, ...]) -> Condition | None:
        given = self._mapping(said, path, schema.CONDITION)
        if given is None:
            return None
        step = given.get("step")
        before = [s.name for s in self._steps]
        if step not in before:
            what = f"{step!r} is not an earlier step"
            self._say(what, (*path, "step"), f"earlier steps: {', '.join(before) or 'none'}")
            return None
        outcomes = given.get("outcome", [])
        exits = given.get("exit", [])
        outcomes, exits = (x if isinstance(x, list) else [x] for x in (outcomes, exits))
        if not all(schema.fits(o, schema.OUTCOME) for o in outcomes):
            self._say("not an outcome", (*path, "outcome"), f"use one of: {', '.join(schema.OUTCOME['enum'])}")
        if not all(schema.fits(e, schema.EXIT_CODE) for e in exits):
            self._say("not an exit code", (*path, "exit"), "write numbers from 0 to 255")
        if not outcomes and not exits:
            self._say(
                "a condition needs an outcome or an exit code", path, "write e.g. when: {step: check, outcome: done}"
            )
        return Condition(step, tuple(str(o) for o in outcomes), tuple(e for e in exits if isinstance(e, int)))

    def _values(self, verb: Verb, said: Any, path: tuple[str | int, ...]) -> dict[str, Value] | None:
        given = {} if said is None else said
        if not isinstance(given, dict):
            required = ", ".join(f"{option.name}: …" for option in verb.options if option.required)
            self._say("not a mapping of options", path, f"write `{verb.name}: {{{required}}}`, or its options below it")
            return None
        if verb.name == "notify":
            self._note_secret_parameters(given)
        before_count = len(self._wrong)
        values: dict[str, Value] = {}
        for key, value in given.items():
            try:
                values[key] = fill_in(value, self._parameters)
            except ValueError as error:
                self._say(str(error), (*path, key), self._known_parameters)
        for key, problem, remedy in verb.problems(values, {s.name: s.verb for s in self._steps}):
            self._say(problem, (*path, key) if key else path, remedy)
        return None if len(self._wrong) > before_count else values

    @property
    def _known_parameters(self) -> str:
        return f"parameters: {', '.join(sorted(self._parameters)) or 'there are none'}"

    def _fits(self, window: Window, freezes: tuple[Freeze, ...]) -> None:
        """Check that a window will open, and that each step that cannot be interrupted fits into one."""
        first = next(open_from(window, freezes, self._now), None)
        if first is None:
            years = round(HORIZON / timedelta(days=365.25))
            unfrozen = next(begins(window, self._now - timedelta(seconds=window.length_s)), None)
            why = "all of it is frozen" if unfrozen else f"it does not open within {years} years"
            self._say(f"the window never opens: {why}", ("window",), "change its recurrence, its start or the freeze")
            return
        for number, step in enumerate(self._steps):
            verb = self._verbs[step.verb]
            if verb.kind is Kind.CHANGE or step.verb == "approve":
                continue
            takes = step.takes_s if step.takes_s is not None else verb.takes_s(step.values)
            if takes > window.length_s:
                what = f"takes {duration_text(takes)}, but a window has only {duration_text(window.length_s)}"
                place = ("steps", number, step.verb if step.takes_s is None else "takes")
                self._say(what, place, "use a longer window, or a shorter step")

    # -- tools

    def _all_errors(self, what: str) -> BadInputs:
        each = "".join(f"\n  {wrong} ({wrong.remedy})" for wrong in self._wrong)
        return BadInputs(f"{self._text.name}: {what}{each}", self._wrong)

    def _say(self, problem: str, path: tuple[str | int, ...], remedy: str) -> None:
        # without a blank after `webhook:`, the address is part of a key
        problem = without_addresses(problem)
        place = without_addresses(self._text.place(*path))
        self._wrong.append(BadInput(problem, place=place, remedy=remedy))

    def _mapping(self, said: Any, path: tuple[str | int, ...], of: schema.Schema) -> dict[str, Any] | None:
        """The values of the keys that `of` allows. Any other key is reported."""
        keys = of["properties"]
        if not isinstance(said, dict):
            self._say("not a mapping", path, f"keys: {', '.join(keys)}")
            return None
        for key in said:
            if key not in keys:
                self._say(f"unknown key `{key}`", (*path, key), f"keys: {', '.join(keys)}")
        return {k: v for k, v in said.items() if k in keys}

    def _list(self, said: Any, path: tuple[str | int, ...]) -> list[Any]:
        if said is None:
            return []
        if not isinstance(said, list):
            self._say("not a list", path, "begin each entry with `- `")
            return []
        return said

    def _one(self, path: tuple[str | int, ...], said: Any, convert: Callable[[Any], T], remedy: str) -> T | None:
        try:
            return convert(said)
        except (ValueError, TypeError, ZoneInfoNotFoundError, OSError) as error:
            distant_year = isinstance(error, ValueError) and "between" in str(error)
            self._say((str(error) if distant_year else f"invalid value: {said!r}")[:200], path, remedy)
            return None


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else "" if value is None else str(value)
