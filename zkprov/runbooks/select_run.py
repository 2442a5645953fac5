"""Selects the run that a call of a runbook continues: a new one, an unfinished
one, a failed one, or none.

It also predicts when the steps will run.
"""

from __future__ import annotations

import hashlib
import json
import secrets
import time
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec

from zkprov.engine.journal.store import Journal
from zkprov.model.errors import BadInput, BusyError, StaleError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.text.durations import duration_s
from zkprov.plan.plan import Options
from zkprov.plan.run_state import OPEN_STATES
from zkprov.plan.run_state import State as RunState
from zkprov.runbooks.change_step import source_options
from zkprov.runbooks.commands import typed
from zkprov.runbooks.document import Runbook, Step
from zkprov.runbooks.preview import PlannedChange
from zkprov.runbooks.record import OPEN, Outcome, Records, RunbookRecord, State, StepRecord, measured_s
from zkprov.runbooks.runner import RunbookRunner
from zkprov.runbooks.verbs import Kind, Verb
from zkprov.runbooks.windows import OpenWindow, frozen_at, open_from


class Call(msgspec.Struct, frozen=True):
    """The options of `zkprov runbook run`. `reason`: why windows and freeze dates are ignored; empty if they are not."""

    scheduled: bool = False
    retry: bool = False
    anew: bool = False
    wait: bool = False
    reason: str = ""


class UnfinishedChange(BusyError):
    """The last run has failed and left its change unfinished. An operator must continue or end that change."""


def choose_run(runner: RunbookRunner, file: Path, read: Inventory, call: Call) -> RunbookRecord | None:
    """The record to continue; None if there is nothing to run now.

    Raises `BusyError` outside a window, `UnfinishedChange` instead of beginning a run that could change
    nothing, and `StaleError` if the steps have changed since an unfinished run began.
    """
    book = runner.book
    records = runner.records
    now = runner.clock.now()
    if call.scheduled:
        has_window(book)
    last = next(iter(records.of(book.name, read.ensemble, read.path)), None)
    window = runner.window()
    open_one = last if last is not None and last.state in OPEN else None
    amid = open_one is not None and not call.anew and same_content(book, open_one.digest) and runner.amid(open_one)
    closed = book.window is not None and window is None and not call.reason and not call.wait and not amid
    if closed and not call.scheduled:
        remedy = "add --wait to wait for it, or --outside-window --reason …"
        raise BusyError(_why_closed(runner), place=book.place, remedy=remedy)
    if open_one is not None and call.anew:
        gone = "given up by --anew; an unfinished change remains: zkprov history"
        records.keep(msgspec.structs.replace(open_one, state=State.FAILED, ended=now, why=gone))
        runner.say(f"gave up run {open_one.id}" + ("; the next window starts with the first step" if closed else ""))
        open_one = None
    if closed:
        # a changed runbook is reported now, not at night
        if open_one is not None and (changed := changed_since(runner, file, open_one)) is not None:
            raise changed
        return None
    if call.retry and open_one is None:
        if last is None or last.state is not State.FAILED:
            raise BadInput("there is no failed run to continue", place=book.place, remedy="leave --retry out")
        open_one = _retried(runner, last) if same_content(book, last.digest) else last
    if open_one is not None:
        if (changed := changed_since(runner, file, open_one)) is not None:
            raise changed
        return msgspec.structs.replace(open_one, digest=digest_of(book), outside=call.reason or open_one.outside)
    opens = window.opens.timestamp() if window else None
    if call.scheduled and not call.anew and opens is not None and last is not None and last.window == opens:
        return None
    if last is not None and last.state is State.FAILED:
        _check_no_unfinished_change(runner, file, last)
    record = RunbookRecord(
        f"{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime(now))}-{secrets.token_hex(3)}",
        book.name, str(file), read.ensemble, read.path, digest_of(book), runner.who, now,
        tuple(StepRecord(s.name, s.verb) for s in book.steps),
        window=opens, windows=1 if window else 0, outside=call.reason,
    )  # fmt: skip
    records.keep(record)
    return record


def _retried(runner: RunbookRunner, last: RunbookRecord) -> RunbookRecord:
    """The record in which the step that ended the run is pending again. Successful steps stay as they are."""
    failed = [i for i, s in enumerate(last.steps) if s.outcome is Outcome.FAILED]
    again = next((i for i in failed if not runner.goes_on(last, i)), None)
    if again is None:
        return last
    step = last.steps[again]
    runner.records.forget_approval(last.id, step.name)
    # a new plan would repeat a change that is unfinished, or that an operator has finished meanwhile
    kept = {r.id for r in runner.records.journal.runs(last.ensemble, (*OPEN_STATES, RunState.DONE))}
    plan = step.plan if step.plan in kept else ""
    return last.with_step(again, outcome=Outcome.PENDING, exit_code=None, said="", began=None, plan=plan)


def _check_no_unfinished_change(runner: RunbookRunner, file: Path, failed: RunbookRecord) -> None:
    """Raises `UnfinishedChange`. Only the failed run can continue its change; a new run would be refused."""
    changes = _unfinished_changes(runner, failed)
    if not changes:
        return
    if (changed := changed_since(runner, file, failed)) is not None:
        raise changed
    at = failed.shown_position
    plan = changes[0]
    where = f"step {at} ({failed.steps[at - 1].name})"
    remedy = [
        f"fix the cause, then: {_run_command(runner, file, '--retry')}",
        f"or give up the change: {_change_command(runner, failed, 'abort', plan)}",
    ]
    what = f"the last run failed at {where}, and its change {plan} is unfinished"
    raise UnfinishedChange(what, place=runner.book.place, remedy="\n".join(remedy))


def _unfinished_changes(runner: RunbookRunner, run: RunbookRecord) -> list[str]:
    unfinished = {r.id for r in runner.records.journal.unfinished(run.ensemble)}
    return sorted({s.plan for s in run.steps} & unfinished)


def _run_command(runner: RunbookRunner, file: Path, *options: str) -> str:
    """The command that runs the runbook. It has no secret, because it is printed, stored and sent."""
    book = runner.book
    given = [f"--set={name}={'VALUE' if name in book.secret else value}" for name, value in book.given.items()]
    return typed(["runbook", "run", str(file), *runner.target, *given, *options], runner.records.journal.path)


def _change_command(runner: RunbookRunner, run: RunbookRecord, command: str, plan: str) -> str:
    """`resume` or `abort` for a change of the run, with the templates and playbooks of its step."""
    names = {s.name for s in run.steps if s.plan == plan}
    sources = [word for step in runner.book.steps if step.name in names for word in source_options(step)]
    return typed([command, *runner.target, *sources, plan], runner.records.journal.path)


def has_window(book: Runbook) -> None:
    """Raises `BadInput` for a runbook without a window, because a timer would begin it at each call."""
    if book.window is None:
        what = "it has no window, so a timer would start it every few minutes"
        raise BadInput(what, place=book.place, remedy="add a window; see docs/runbooks.md")


def changed_since(runner: RunbookRunner, file: Path, run: RunbookRecord) -> StaleError | None:
    """What to do about an unfinished run whose runbook has other steps now; None if they are the same."""
    book = runner.book
    if same_content(book, run.digest):
        return None
    timed = ["--scheduled"] if book.window is not None else []
    again = _run_command(runner, file, "--anew", *timed)
    remedy = ["restore the steps, and the run continues"]
    stands = _unfinished_changes(runner, run)
    resume = [_change_command(runner, run, "resume", plan) for plan in stands]
    remedy += [f"or finish its unfinished change: {command}" for command in resume]
    remedy.append(f"{'and then' if stands else 'or'} start again with the first step: {again}")
    at = run.shown_position
    where = f"run {run.id}, at step {at} of {len(run.steps)}: {run.steps[at - 1].name}"
    what = f"the runbook or a parameter has changed since this run began ({where})"
    return StaleError(what, place=book.place, remedy="\n".join(remedy))


def _why_closed(runner: RunbookRunner) -> str:
    frozen = frozen_at(runner.book.freezes, runner.book.zone, runner.now())
    following = next(iter(runner.windows() or ()), None)
    opens = f"; the next opens {runner.local(following.opens)}" if following else ", and there is no further one"
    if frozen is not None:
        return f"frozen until {frozen.last}" + (f" ({frozen.reason})" if frozen.reason else "") + opens
    return f"no window is open{opens}"


def timeline_of(
    book: Runbook, verbs: Mapping[str, Verb], journal: Journal, read: Inventory | None, now: datetime
) -> Timeline:
    """When each step would run from now on, by the times that the journal has for this ensemble.

    It asks no server, and changes nothing.
    """
    mine = Records(journal).of(book.name, read.ensemble, read.path) if read else ()
    unit = journal.longest_steps(read.ensemble) if read else {}
    steps = []
    for step in book.steps:
        verb = verbs[step.verb]
        took = step.takes_s if step.takes_s is not None else measured_s(mine, step.name, step.verb)
        takes_s = took or verb.takes_s(step.values)
        divisible = verb.kind is Kind.CHANGE or step.verb == "apply"
        steps.append((step.name, takes_s, min(takes_s, _part_s(book, step, unit)) if divisible else takes_s))
    windows = open_from(book.window, book.freezes, now) if book.window else None
    return schedule_steps(steps, windows, now)


def reboots(book: Runbook, step: Step) -> bool:
    return step.verb != "plan" and _planned(book, step).values.get("reboot") in (True, "true")


def _planned(book: Runbook, step: Step) -> Step:
    """The step with the options of the change: for `apply`, an earlier `plan`."""
    return next((s for s in book.steps if step.verb == "apply" and s.name == step.values["plan"]), step)


def _part_s(book: Runbook, step: Step, measured: Mapping[str, float]) -> float:
    """How long the step may take for one server. `measured`: see `Journal.longest_steps`."""
    if reboots(book, step):
        limit = _planned(book, step).values.get("reboot-timeout")
        return measured.get("reboot", Options().reboot_timeout_s if limit is None else duration_s(str(limit)))
    return max((s for kind, s in measured.items() if kind != "reboot"), default=60.0)


def digest_of(book: Runbook) -> str:
    """The digest of the steps with their parameters filled in.

    Windows, freeze dates and `notify` are not part of it, so they may change during a run. Neither are comments,
    white space, key order and quotes.
    """
    steps = [[s.name, s.verb, _as_text(s.values), msgspec.to_builtins(s.when), s.goes_on] for s in book.steps]
    return hashlib.sha256(json.dumps(steps, sort_keys=True).encode()).hexdigest()


def same_content(book: Runbook, digest: str) -> bool:
    """Whether `digest`, from a run's record, fits the runbook.

    Older releases recorded a digest of the file's bytes, which is accepted too.
    """
    return digest in (digest_of(book), _digest_of_bytes(book))


def _as_text(value: Any) -> Any:
    """The value as a command gets it, so that `settle: 30` equals `settle: "30"`."""
    if isinstance(value, dict):
        return {key: _as_text(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_as_text(item) for item in value]
    return str(value).lower() if isinstance(value, bool) else str(value)


def _digest_of_bytes(book: Runbook) -> str:
    said = repr(sorted(book.parameters.items()))
    return hashlib.sha256(f"{book.digest}\0{said}".encode("utf-8", "surrogateescape")).hexdigest()


MOST_WINDOWS = 100


class PlannedStep(msgspec.Struct, frozen=True):
    """A step, or a part of one.

    `window`: the number of its window, from 0. `rests`: whether the step
    continues in the next window.
    """

    name: str
    window: int
    begins: datetime
    ends: datetime
    rests: bool = False


class Timeline(msgspec.Struct, frozen=True):
    """`windows`: those that are used, in order. `unplaced`: the steps for which none
    is left, or none is long enough. `unplaced_s`: how long the first of them takes.
    `changes`: the plans that the changes have now.
    """

    windows: tuple[OpenWindow, ...]
    planned: tuple[PlannedStep, ...]
    unplaced: tuple[str, ...] = ()
    unplaced_s: float = 0.0
    changes: tuple[PlannedChange, ...] = ()


def schedule_steps(
    steps: Iterable[tuple[str, float, float]], windows: Iterable[OpenWindow] | None, now: datetime
) -> Timeline:
    """Place each step in a window, from `now` on.

    `steps`: (name, duration, duration of one part), in seconds. A step can stop between two
    parts, and a part begins only if it ends before the window closes. Without `windows`, each
    step follows the last one at once.
    """
    at = now
    planned = list[PlannedStep]()
    if windows is None:
        for name, takes_s, _ in steps:
            planned.append(PlannedStep(name, 0, at, at + timedelta(seconds=takes_s)))
            at = planned[-1].ends
        return Timeline((), tuple(planned))
    coming: Iterator[OpenWindow] = iter(windows)
    used: list[OpenWindow] = []

    def opened() -> bool:
        """Continue in the next window. Returns False if there is none."""
        nonlocal at
        found = next(coming, None) if len(used) < MOST_WINDOWS else None
        if found is not None:
            used.append(found)
            at = max(at, found.opens)
        return found is not None

    unplaced: list[str] = []
    unplaced_s = 0.0
    for name, takes_s, part_s in steps:
        if unplaced:  # steps keep their order
            unplaced.append(name)
            continue
        left_s = takes_s
        while True:
            room_s = (used[-1].closes - at).total_seconds() if used else -1.0
            fits_s = left_s if left_s <= room_s else part_s * int(room_s // part_s) if part_s > 0 else 0.0
            if fits_s > 0 or left_s <= room_s:
                ends = at + timedelta(seconds=fits_s)
                left_s -= fits_s
                planned.append(PlannedStep(name, len(used) - 1, at, ends, rests=left_s > 0))
                at = ends
                if left_s <= 0:
                    break
            if not opened():
                unplaced.append(name)
                unplaced_s = takes_s
                if planned and planned[-1].rests:  # there is no next window in which it could continue
                    planned[-1] = msgspec.structs.replace(planned[-1], rests=False)
                break
    return Timeline(tuple(used), tuple(planned), tuple(unplaced), unplaced_s)
