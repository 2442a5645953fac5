"""Runs a runbook: for each step, it checks the window and the condition, and records the result.

When the window closes, the run stops between two servers, and continues in the next window.
"""

from __future__ import annotations

import os
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import KW_ONLY, dataclass
from datetime import UTC, datetime
from itertools import islice
from pathlib import Path
from zoneinfo import ZoneInfo

import msgspec

from zkprov.engine.journal.event_file import EventFile
from zkprov.engine.journal.events import Event, rfc3339
from zkprov.live.activity import Activity
from zkprov.live.line import LiveLine, working
from zkprov.model.errors import InterruptedRun
from zkprov.model.text.durations import duration_s, duration_text
from zkprov.runbooks.change_step import Changes
from zkprov.runbooks.commands import last_line, typed, zkprov
from zkprov.runbooks.document import Runbook, Step
from zkprov.runbooks.notify import Notifications
from zkprov.runbooks.receivers import receiver_in
from zkprov.runbooks.record import (
    Approval,
    Outcome,
    Records,
    RunbookRecord,
    State,
    StepOutcome,
    WaitForWindow,
    measured_s,
)
from zkprov.runbooks.verbs import DEFAULT_APPROVAL_S, DEFAULT_PROBE_S, Kind, Verb
from zkprov.runbooks.windows import OpenWindow, open_from
from zkprov.system.clock import Clock
from zkprov.system.environment import for_others, for_zkprov
from zkprov.system.subprocesses import ProgramResult
from zkprov.system.subprocesses import run as run_child

POLL_S = 0.5
WITH_EVENTS = ("apply", "resume")
FRESH = 0.1
"""A window has just opened during this part of it. A step that does not fit then will never fit."""


@dataclass(eq=False)
class RunbookRunner:
    """One run of a runbook.

    Each action is recorded before it begins, and its result before the next action begins.
    A change is known by the id of its plan. Therefore a killed run can be resumed without
    doing anything twice (R9, R11).

    `target`: `-i FILE -E GROUP`, the words that name the ensemble. `say`: prints messages for people.
    `heedless`: whether the operator asked to ignore windows and freeze dates. `ask`: returns the answer
    that was typed at the terminal, or None; with `True` it begins to ask. `follow`: gets the name of a step, and
    yields a reader that shows the events of its change.
    """

    book: Runbook
    verbs: dict[str, Verb]
    records: Records
    _: KW_ONLY
    target: tuple[str, ...]
    who: str
    clock: Clock
    stop: threading.Event
    say: Callable[[str], None]
    folder: Path
    locks: tuple[int, ...] = ()
    waits: bool = False
    heedless: bool = False
    ask: Callable[[bool], bool | None] | None = None
    follow: Callable[[str], AbstractContextManager[Callable[[Event], None]]] | None = None

    def __post_init__(self) -> None:
        self._changes = Changes(self, self.folder)
        self.notifications = Notifications(self.records.journal, self.clock, self.stop, self.say)
        self.record: RunbookRecord

    def run(self, record: RunbookRecord) -> RunbookRecord:
        """Run until the end, or until the run must wait for a window. Returns the
        record as it is in the journal.
        """
        self.notifications.readdress(self.book.notify, record.runbook, record.ensemble, record.inventory)
        with self.notifications.sending():
            return self._run_steps(record)

    def _run_steps(self, record: RunbookRecord) -> RunbookRecord:
        self._save(record, state=State.RUNNING, why="", ended=None, exit_code=None)
        try:
            while self.record.position < len(self.book.steps):
                self.checkpoint()
                window = self.window()
                if window is None and self.amid(self.record):
                    # finish the work on the server that was begun, then wait
                    self.say("outside its window: only the work on the present server is finished")
                    window = OpenWindow(now := self.now(), now)
                closed = not self.heedless and self.book.window is not None and window is None
                came = WaitForWindow("no window is open") if closed else self._take(window)
                if isinstance(came, WaitForWindow):
                    if self._rest(came.why, window).state is not State.RUNNING:
                        return self.record
                elif came.outcome is Outcome.FAILED and not self.goes_on(self.record, self.record.position - 1):
                    # the exit code of a killed command means nothing for the runbook
                    code = came.code if came.code > 0 else 1
                    return self._finish(
                        State.FAILED, code, f"{self.book.steps[self.record.position - 1].name}: {came.said}"
                    )
        except InterruptedRun as stopped:
            return self._save(self.record, state=State.STOPPED, exit_code=stopped.exit_code, why=stopped.problem)
        return self._finish(State.DONE, 0, "")

    def goes_on(self, record: RunbookRecord, number: int) -> bool:
        """Whether to continue after a step that failed.

        If its change is unfinished, the answer is no, whatever the file says, because an
        operator must end that change.
        """
        return self.book.steps[number].goes_on and self._changes.unfinished(self._plan(record, number)) is None

    def _plan(self, record: RunbookRecord, number: int) -> str:
        """The id of the plan that a step applies; empty if there is none."""
        step = self.book.steps[number]
        return record.step(str(step.values["plan"])).plan if step.verb == "apply" else record.steps[number].plan

    # -- time

    def windows(self) -> Iterable[OpenWindow] | None:
        """The windows from now on, beginning with an open one; None if time does not matter."""
        if self.book.window is None or self.heedless:
            return None
        return open_from(self.book.window, self.book.freezes, self.now())

    def window(self) -> OpenWindow | None:
        found = next(iter(self.windows() or ()), None)
        return found if found is not None and found.opens <= self.now() else None

    def amid(self, record: RunbookRecord) -> bool:
        """Whether the run was interrupted in the middle of a server. It must not wait for a window there."""
        if self.book.window is None or self.heedless or record.position >= len(self.book.steps):
            return False
        begun = record.steps[record.position].outcome is Outcome.BEGUN
        return begun and self._changes.amid(self._plan(record, record.position))

    def now(self) -> datetime:
        return datetime.fromtimestamp(self.clock.now(), UTC)

    def takes_s(self, step: Step) -> float:
        """The expected duration of the step: from the file, otherwise as measured, otherwise by its verb."""
        if step.takes_s is not None:
            return step.takes_s
        mine = self.records.of(self.book.name, self.target[3], self.target[1])
        return measured_s(mine, step.name, step.verb) or self.verbs[step.verb].takes_s(step.values)

    def _rest(self, why: str, closing: OpenWindow | None) -> RunbookRecord:
        """Wait for the next window, because this one has closed, or is too short for the next step.

        Without `find_pending`, the process does not wait itself, and a later call continues.
        """
        whole = self.book.window is not None and closing is not None and closing.length_s >= self.book.window.length_s
        if closing and whole and 0 <= (self.now() - closing.opens).total_seconds() < FRESH * closing.length_s:
            return self._finish(State.FAILED, 4, f"no window is long enough: {why}")
        after = [w for w in islice(self.windows() or (), 2) if closing is None or w.opens > closing.opens]
        following = next(iter(after), None)
        if following is None:
            return self._finish(State.FAILED, 4, f"{why}, and there is no further window")
        opens = rfc3339(following.opens.timestamp())
        self._save(self.record, state=State.RESTING, exit_code=7, why=f"{why}; the next window opens {opens}")
        self.say(f"waiting: {why}; the next window opens {self.local(following.opens)}")
        if not self.waits:
            return self.record
        self._wait_until(following.opens.timestamp(), "waiting for the next window")
        return self._save(self.record, state=State.RUNNING, exit_code=None, why="")

    def _wait_until(self, time_s: float, phase: str) -> None:
        since_s = self.clock.now()
        with LiveLine() as line:
            # check the wall clock repeatedly, because it may jump, or the machine may sleep
            while (left := time_s - self.clock.now()) > 0:
                began = time.monotonic() - (self.clock.now() - since_s)
                line.show(Activity("", phase, began, time_s - since_s, timed=True))
                self._pause(min(left, 5.0))

    def _pause(self, wait_s: float) -> None:
        if self.clock.wait(self.stop, wait_s):
            raise InterruptedRun("stopped by a signal", remedy="zkprov runbook run")

    def checkpoint(self) -> None:
        if self.stop.is_set():
            raise InterruptedRun("stopped by a signal", remedy="zkprov runbook run")

    def local(self, at: datetime) -> str:
        return at.astimezone(ZoneInfo(self.book.zone)).strftime("%a %Y-%m-%d %H:%M:%S %Z")

    # -- steps

    def _take(self, window: OpenWindow | None) -> StepOutcome | WaitForWindow:
        record = self.record
        if window is not None and window.length_s and record.window != (opens := window.opens.timestamp()):
            # a scheduled runbook begins only once in each window
            self.record = record = msgspec.structs.replace(record, window=opens, windows=record.windows + 1)
        number = record.position
        step = self.book.steps[number]
        before = record.steps[number]
        if step.when is not None and before.outcome is Outcome.PENDING and not step.when.holds(record):
            self.say(f"{number + 1:>2} {step.name}: skipped, because its condition is not met")
            self._save(record.with_step(number, outcome=Outcome.SKIPPED))
            return StepOutcome(Outcome.SKIPPED)
        divisible = self.verbs[step.verb].kind is Kind.CHANGE or step.verb in ("approve", "apply")
        if window is not None and not divisible:
            takes = self.takes_s(step)
            left = (window.closes - self.now()).total_seconds()
            if takes > left:
                why = f"{step.name} takes {duration_text(takes)}, but only {duration_text(max(0.0, left))} remain"
                return WaitForWindow(why)
        self.say(f"{number + 1:>2} {step.name}: {step.verb}")
        begun = self.clock.monotonic()
        record = self._save(record.with_step(number, outcome=Outcome.BEGUN, began=before.began or self.clock.now()))
        came = self._carry_out(step, record, number, window)
        worked = self.record.steps[number].worked_s + self.clock.monotonic() - begun
        if isinstance(came, WaitForWindow):
            self._save(self.record.with_step(number, worked_s=worked))
            return came
        result = {name: getattr(came, name) for name in ("outcome", "exit_code", "said", "approved_by")}
        self._save(self.record.with_step(number, ended=self.clock.now(), worked_s=round(worked, 3), **result))
        said = came.said.removeprefix("Done: ")
        self.say(f"   {came.outcome}" + (f": {said}" if said else "") + f" ({duration_text(worked)})")
        return came

    def note_plan(self, number: int, plan: str) -> None:
        """Record the plan that was made for the step. From now on, the step applies this plan."""
        self._save(self.record.with_step(number, plan=plan))

    def _carry_out(
        self, step: Step, record: RunbookRecord, number: int, window: OpenWindow | None
    ) -> StepOutcome | WaitForWindow:
        verb = self.verbs[step.verb]
        match step.verb:
            case "wait":
                self._wait_until(
                    (record.steps[number].began or 0.0) + verb.takes_s(step.values), f"{step.name}: waiting"
                )
                return StepOutcome(Outcome.DONE)
            case "approve":
                return self._approve(step, record, number, window)
            case "probe":
                return self._probe(step)
            case "notify":
                to = receiver_in(step.values)
                told = self.notifications.tell(to, record, "notify", own=False)
                return StepOutcome(Outcome.DONE, said=self.notifications.send_now(told))
            case "plan":
                return self._changes.plan(step, number, kind=str(step.values["kind"]))
            case "apply":
                made = record.step(str(step.values["plan"]))
                if made.outcome is not Outcome.DONE:
                    return StepOutcome(Outcome.NOTHING, said=f"{made.name}: {made.outcome}")
                source = next(s for s in self.book.steps if s.name == made.name)
                return self._changes.apply(source, made.plan, window, since=record.steps[number].began or 0.0)
        if verb.kind is Kind.CHANGE:
            return self._changes.change(step, record.steps[number].plan, number, window)
        return self._look(verb, step)

    def _look(self, verb: Verb, step: Step) -> StepOutcome:
        ended = self.child([*verb.command, *self.target, *verb.words(step.values)])
        if ended.exit_code == 0:
            return StepOutcome(Outcome.DONE, 0)
        if ended.exit_code == 7:
            self.checkpoint()
        return StepOutcome(Outcome.FAILED, ended.exit_code, last_line(ended.said or ended.output), ended.exit_code)

    def child(self, words: list[str], *, show: bool = True) -> ProgramResult:
        """Run one of zkprov's own commands, and show its progress.

        It inherits the runbook's lock, as probes do. While it outlives the
        runbook, no other run can begin.
        """
        if self.follow is None:
            return self._run_zkprov(words, show, lambda: None)
        step = self.book.steps[self.record.position].name
        with tempfile.TemporaryDirectory(prefix="zkprov-runbook-") as folder, self.follow(step) as read:
            events = EventFile(Path(folder) / "events")
            if words[0] in WITH_EVENTS:
                words = [words[0], f"--events={events.path}", *words[1:]]

            def read_events() -> None:
                for event in events.new_events():
                    read(event)

            return self._run_zkprov(words, show, read_events)

    def _run_zkprov(self, words: list[str], show: bool, meanwhile: Callable[[], None]) -> ProgramResult:
        return run_child(
            zkprov(words, self.records.journal.path),
            stop=self.stop,
            environment=for_zkprov(os.environ),
            keep_open=self.locks,
            show=show,
            raw=True,
            zkprov_command=words[0],
            meanwhile=meanwhile,
        )

    def _probe(self, step: Step) -> StepOutcome:
        words = step.values["command"]
        assert isinstance(words, list)  # noqa: S101 — checked when it was read
        limit_s = duration_s(str(step.values["timeout"])) if "timeout" in step.values else DEFAULT_PROBE_S
        environment = {
            "ZKPROV_INVENTORY": self.target[1],
            "ZKPROV_ENSEMBLE": self.target[3],
            "ZKPROV_RUNBOOK": self.book.name,
        }
        with working(f"{step.name}: running the probe", limit_s):
            ended = run_child(
                [str(w) for w in words],
                stop=self.stop,
                timeout_s=limit_s,
                environment=for_others(os.environ, environment),
                keep_open=self.locks,
                whole=True,
            )
        self.checkpoint()
        if ended.late:
            return StepOutcome(Outcome.FAILED, ended.exit_code, f"not finished within {duration_text(limit_s)}", 4)
        if ended.exit_code:
            said = f"exit code {ended.exit_code}: {last_line(ended.said or ended.output)}"
            return StepOutcome(Outcome.FAILED, ended.exit_code, said, 4)
        return StepOutcome(Outcome.DONE, 0, last_line(ended.output))

    def _approve(
        self, step: Step, record: RunbookRecord, number: int, window: OpenWindow | None
    ) -> StepOutcome | WaitForWindow:
        message = str(step.values.get("message", "")) or f"{self.book.name}: continue after {step.name}?"
        within = duration_s(str(step.values["within"])) if "within" in step.values else DEFAULT_APPROVAL_S
        until = (record.steps[number].began or self.clock.now()) + within
        self.say(f"   waits up to {duration_text(max(0.0, until - self.clock.now()))} for approval: {message}")
        here = "type y or n, or " if self.ask is not None else ""
        self.say(f"   {here}run this (--refuse rejects the step):")
        file = os.path.abspath(self.book.place)  # noqa: PTH100 — Path does not take `..` out
        # `--` keeps a name that begins with a dash from becoming an option; `--refuse` must come before it
        names = ["--", file, step.name] if step.name.startswith("-") else [file, step.name]
        approve = typed(["runbook", "approve", "--run", record.id, *names], self.records.journal.path)
        refuse = typed(["runbook", "approve", "--refuse", "--run", record.id, *names], self.records.journal.path)
        self.say(f"   {approve}")
        if self.book.notify is not None and self.records.approval(record.id, step.name) is None:
            headline = f"runbook {self.book.name} on {record.ensemble}: {step.name} waits for approval: {message}"
            self.notifications.tell(
                self.book.notify, record, "approval", headline=headline, following=(approve, refuse)
            )
        # a live line would overwrite the answer while it is typed
        limit_s = max(0.0, until - self.clock.now())
        with nullcontext() if self.ask else working(f"{step.name}: waiting for approval", limit_s):
            return self._await_approval(step, record, until, within, window)

    def _await_approval(
        self, step: Step, record: RunbookRecord, until: float, within: float, window: OpenWindow | None
    ) -> StepOutcome | WaitForWindow:
        first = True
        while True:
            found = self.records.approval(record.id, step.name)
            answer = self.ask(first) if self.ask is not None else None
            first = False
            if found is None and answer is not None:
                found = Approval(record.id, step.name, self.who, self.clock.now(), answer, "at the terminal")
            # an answer after the time limit does not count
            if found is not None and found.at <= until:
                said = f"by {found.who}" + (f": {found.reason}" if found.reason else "")
                if found.yes:
                    return StepOutcome(Outcome.DONE, 0, said, approved_by=found.who)
                return StepOutcome(Outcome.FAILED, 3, f"refused {said}", 3)
            left = until - self.clock.now()
            if left <= 0:
                return StepOutcome(Outcome.FAILED, 4, f"not approved within {duration_text(within)}", 4)
            if window is not None and self.now() >= window.closes:
                return WaitForWindow(f"{step.name} still waits for approval")
            self._pause(min(left, POLL_S))

    # -- ends

    def _finish(self, state: State, code: int, why: str) -> RunbookRecord:
        record = self._save(self.record, state=state, exit_code=code, ended=self.clock.now(), why=why)
        if self.book.notify is not None:
            self.notifications.tell(self.book.notify, record, "ended")
        return record

    def _save(self, record: RunbookRecord, **changed: object) -> RunbookRecord:
        self.record = msgspec.structs.replace(record, **changed)
        self.records.keep(self.record)
        return self.record
