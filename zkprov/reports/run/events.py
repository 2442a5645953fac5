"""Collects the parts of a run's report from its events. Pure."""

from __future__ import annotations

import contextlib
import math
from datetime import datetime

import msgspec

from zkprov.engine.journal.events import Event, Value
from zkprov.ensemble.canary.numbers import Account
from zkprov.plan.plan import Plan
from zkprov.reports.run.document import Attempt, Ending, GateStop, Happening, Moment, Pause, Try

SAME_S = 0.005
"""Two events with a pause that began within this time are about the same pause.

A pause that lasts longer than its step is reported twice, and times are rounded.
"""
BEGINNINGS = {"run.begun": "begun", "run.resumed": "resumed", "run.aborting": "abort"}


def at(time: str) -> float:
    """Seconds since 1970 of an RFC 3339 time; 0 for any other text."""
    try:
        return datetime.fromisoformat(time).timestamp()
    except ValueError:
        return 0.0


class AttemptBuilder:
    """An attempt whose events are being read."""

    def __init__(self, number: int, kind: str, event: Event) -> None:
        self.number = number
        self.kind = kind
        self.began = self.last = event.time
        self.who = ""
        self.from_step = 0
        self.end: dict[str, Value] | None = None
        self.writes: Account | None = None
        self.why = ""  # what stopped it
        self.cut_off = "cut off"

    def build(self) -> Attempt:
        end = self.end or {}
        stopped = "stopped" if self.why else self.cut_off
        return Attempt(
            number=self.number,
            kind=self.kind,
            who=self.who,
            began=self.began,
            ended=self.last,
            took_s=between(self.began, self.last),
            ending=text(end, "state") or stopped,
            from_step=self.from_step,
            exit_code=whole(end, "exit_code"),
            headline=text(end, "headline") or self.why,
            evidence=lines(end, "evidence"),
            undone=text(end, "undone"),
            stands=text(end, "stands"),
            next=lines(end, "next"),
            writes=self.writes,
        )


class Reader:
    """Reads the events of a run in order, and keeps what reports need. `plan`: what was known before the first event."""

    def __init__(self, plan: Plan | None = None) -> None:
        self.titles: dict[int, str] = {}
        self.attempts: list[AttemptBuilder] = []
        self.tries: dict[int, list[Try]] = {}
        self.tasks: dict[int, int] = {}
        self.current_try: tuple[int, str] | None = None  # (step, since when)
        self.moments: list[Moment] = []
        self.has_moments = False
        leader = plan.leader if plan and plan.leader >= 0 else None
        self._now = Moment("", "", leader, None, plan.base.version_hex if plan else None)
        self._has_server_0 = plan is not None and 0 in plan.base.ids
        self.pauses: list[Pause] = []
        self._pauses_at: list[float] = []
        self.gates: dict[str, tuple[int, int]] = {}  # (passed, held up)
        self.said: dict[str, str] = {}
        self.stops: list[GateStop] = []
        self.happenings: list[Happening] = []
        self.backups: list[str] = []

    def take(self, event: Event) -> None:
        said = event.evidence
        attempt = self._attempt(event)
        attempt.last = max(attempt.last, event.time)
        match event.kind:
            case "run.begun":
                attempt.who = text(said, "who")
                self.titles = dict(enumerate(lines(said, "titles"), 1))
                if not self.moments:
                    self._moment(event, config=text(said, "base"))
            case "run.resumed":
                attempt.from_step = whole(said, "head") or 0
            case "run.aborting":
                attempt.who = text(said, "by")
                attempt.from_step = whole(said, "head") or 0
            case "run.stopped":
                attempt.why = text(said, "why")
            case "writes":
                with contextlib.suppress(msgspec.ValidationError):
                    attempt.writes = msgspec.convert(said, Account)
            case "run.ended":
                attempt.end = said
            case "step.begun":
                self._cut_off(attempt, event.time)
                self.current_try = event.step, event.time
                self.titles.setdefault(event.step, text(said, "title"))
            case "step.done":
                self._ended(event, attempt, Ending.DONE, text(said, "said"))
            case "step.failed":
                self._ended(event, attempt, Ending.FAILED, text(said, "why"))
            case "gates" | "sample" | "gate" | "preflight" | "turned":
                self._gate(event)
            case "pause":
                self._pause(event)
            case "play":
                self._play(event)
        self._happened(event)

    def _attempt(self, event: Event) -> AttemptBuilder:
        """The attempt that the event belongs to."""
        kind = BEGINNINGS.get(event.kind, "")
        now = self.attempts[-1] if self.attempts else None
        # a resumed run has both events: first `run.resumed`, then `run.begun`
        goes_on = event.kind == "run.begun" and now is not None and now.kind == "resumed" and not now.who
        if now is None or (kind and not goes_on) or (not kind and now.end is not None):
            self._cut_off(now, now.last if now else "")
            now = AttemptBuilder(len(self.attempts) + 1, kind or "begun", event)
            self.attempts.append(now)
        return now

    def _cut_off(self, attempt: AttemptBuilder | None, when: str, ending: Ending = Ending.CUT_OFF) -> None:
        """End the current step, which has no event for its end."""
        if self.current_try is None or attempt is None:
            return
        number, since = self.current_try
        self.current_try = None
        took = between(since, when)
        self.tries.setdefault(number, []).append(
            Try(attempt.number, number, since, when, ending, took, said=attempt.why)
        )

    def _ended(self, event: Event, attempt: AttemptBuilder, ending: Ending, said: str) -> None:
        number, since = self.current_try or (-1, "")
        since = since if number == event.step else event.time
        self.current_try = None
        took = duration(event.evidence, "took_s")
        took_s = between(since, event.time) if took is None else took
        # a write always takes some time, so 0 means that the run had no canary
        pause_s = duration(event.evidence, "longest_pause_s") or None
        gate = text(event.evidence, "gate")
        self.tries.setdefault(event.step, []).append(
            Try(attempt.number, event.step, since, event.time, ending, took_s, said, gate, pause_s)
        )

    def _gate(self, event: Event) -> None:
        said = event.evidence
        passed = lines(said, "passed") if event.kind == "gates" else ["preflight"] if event.kind == "preflight" else []
        for name in passed:
            count, held = self.gates.get(name, (0, 0))
            self.gates[name] = count + 1, held
        report = said.get("said")
        self.said |= report if isinstance(report, dict) else {}
        if event.kind == "preflight":
            self.said["preflight"] = text(said, "summary")
        if event.kind == "gate":
            name = text(said, "gate")
            count, held = self.gates.get(name, (0, 0))
            self.gates[name] = count, held + 1
            verdict = text(said, "verdict")
            summary = text(said, "summary")
            evidence = lines(said, "evidence")
            self.stops.append(GateStop(event.time, event.step, name, verdict, summary, evidence))
        if event.kind == "turned":
            leader = whole(said, "leader")
            # stored runs may have 0 for an unknown leader
            self._moment(event, leader=None if leader == 0 and not self._has_server_0 else leader)
        elif "leader" in said:
            self.has_moments = True
            leader = whole(said, "leader")
            leader = -1 if leader is None else leader
            self._moment(event, leader=leader, epoch=whole(said, "epoch"), config=text(said, "config"))

    def _moment(self, event: Event, *, leader: int | None = None, epoch: int | None = None, config: str = "") -> None:
        """Record leader, epoch and config from this event on. `leader` −1 means none. What is not given stays the same."""
        led = self._now.leader if leader is None else None if leader < 0 else leader
        epoch = self._now.epoch if epoch is None else epoch
        config = config or self._now.config or ""
        before = self.moments[-1] if self.moments else None
        if before is not None and before.epoch is None and (before.leader, before.config) == (led, config):
            # the first survey adds the epoch to what the run began with
            before = msgspec.structs.replace(before, epoch=epoch)
        if before is not None and (before.leader, before.epoch, before.config) == (led, epoch, config):
            self.moments[-1] = self._now = msgspec.structs.replace(before, until=event.time)
        else:
            self._now = Moment(event.time, event.time, led, epoch, config)
            self.moments.append(self._now)

    def _pause(self, event: Event) -> None:
        began = text(event.evidence, "began")
        lasted = duration(event.evidence, "lasted_s")
        if lasted is None or not at(began):
            return
        found = Pause(began, lasted, event.step)
        when = at(began)
        for place in range(len(self.pauses) - 1, max(-1, len(self.pauses) - 50), -1):
            if abs(self._pauses_at[place] - when) < SAME_S:
                self.pauses[place] = max(found, self.pauses[place], key=lambda p: p.lasted_s)
                return
        self.pauses.append(found)
        self._pauses_at.append(when)

    def _play(self, event: Event) -> None:
        if text(event.evidence, "outcome") in ("failed", "unreachable"):
            return
        self.tasks[event.step] = self.tasks.get(event.step, 0) + 1

    def _happened(self, event: Event) -> None:
        said = event.evidence
        what = ""
        match event.kind:
            case "act":
                what = text(said, "what")
                config = text(said, "from_config")
                if config and not self.has_moments:
                    self._moment(event, config=config)
            case "undo" | "mend" | "warning":
                what = text(said, "what")
            case "run.ended" if unchecked := lines(said, "unchecked"):
                what = f"not checked: {'; '.join(unchecked)}"
            case "answer":
                what = " ".join(filter(None, (text(said, "answer"), text(said, "why"))))
            case "hook":
                what = f"hook {text(said, 'hook')} on {text(said, 'host')}"
            case "backup":
                what = f"backup {text(said, 'name')} is complete"
                self.backups.append(text(said, "name"))
            case "play":
                if text(said, "outcome") in ("failed", "unreachable"):
                    what = f"{text(said, 'host')}: {text(said, 'play')}, {text(said, 'task')}: {text(said, 'outcome')}"
            case "turned":
                what = f"server {text(said, 'leader')} leads now: the order of the remaining steps changed"
            case "watching":
                what = f"{text(said, 'systems')} must stay complete"
            case "rebooted":
                what = f"{text(said, 'host')} is back after its reboot"
            case "run.stopped" | "ledger.missed":
                what = text(said, "why")
        if what:
            self.happenings.append(Happening(event.time, event.step, event.kind, what))

    def close(self, running: bool) -> None:
        if self.attempts:
            last = self.attempts[-1]
            if running and last.end is None:
                last.cut_off = "running"
            self._cut_off(last, last.last, Ending.IN_HAND if running else Ending.CUT_OFF)


def between(began: str, ended: str) -> float:
    """Seconds between two times; 0 if the clock was set back."""
    return round(max(0.0, at(ended) - at(began)), 3)


def text(of: dict[str, Value], key: str) -> str:
    value = of.get(key)
    return "" if value is None else str(value)


def duration(of: dict[str, Value], key: str) -> float | None:
    """A number of seconds, or None if the value cannot be a duration."""
    value = of.get(key)
    return (
        float(value)
        if isinstance(value, int | float) and not isinstance(value, bool) and 0 <= value < math.inf
        else None
    )


def whole(of: dict[str, Value], key: str) -> int | None:
    value = of.get(key)
    return value if isinstance(value, int) and not isinstance(value, bool) else None


def lines(of: dict[str, Value], key: str) -> list[str]:
    value = of.get(key)
    return [str(line) for line in value] if isinstance(value, list) else []
