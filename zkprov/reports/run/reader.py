"""Collects the parts of a run's report from its events. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from datetime import datetime
from functools import partial
from typing import NamedTuple

import msgspec
from msgspec import UNSET

from zkprov.engine.journal.event_body import EventBody
from zkprov.engine.journal.event_kinds import (
    Acting,
    Answered,
    BackupCompleted,
    ClientWarning,
    Fixing,
    GateBlocking,
    GatesPassed,
    HealthyCheck,
    HookDone,
    HostRebooted,
    LedgerMissed,
    PlayTaskEnded,
    PreflightPassed,
    RunAborting,
    RunBegun,
    RunEnded,
    RunResumed,
    RunStopped,
    StepBegun,
    StepDone,
    StepFailed,
    StepsReordered,
    Undoing,
    WatchingClients,
    WritesCounted,
    WritesPaused,
)
from zkprov.engine.journal.events import Event
from zkprov.ensemble.canary.numbers import Account
from zkprov.plan.plan import Plan
from zkprov.reports.run.document import Attempt, Ending, GateCounts, GateStop, Happening, Moment, Pause, Try
from zkprov.stored.advice import read_suggestion

SAME_S = 0.005
"""Two events with a pause that began within this time are about the same pause.

A pause that lasts longer than its step is reported twice, and times are rounded.
"""
RECENT_PAUSES = 49
"""A pause is compared with so many earlier ones."""
BEGUN = "begun"
RESUMED = "resumed"
ATTEMPT_KINDS = {RunBegun.kind(): BEGUN, RunResumed.kind(): RESUMED, RunAborting.kind(): "abort"}
"""Kind of event → the kind of attempt that it begins."""
NO_LEADER = -1
PREFLIGHT = "preflight"
"""Reports count the checks before a host is changed as one gate with this name."""


def timestamp_of(time: str) -> float:
    """Seconds since 1970 of an RFC 3339 time; 0 for any other text."""
    try:
        return datetime.fromisoformat(time).timestamp()
    except ValueError:
        return 0.0


def seconds_between(began: str, ended: str) -> float:
    """Seconds between two times; 0 if the clock was set back."""
    return round(max(0.0, timestamp_of(ended) - timestamp_of(began)), 3)


class AttemptBuilder:
    """An attempt whose events are being read. `began`: the time of its first event."""

    def __init__(self, number: int, kind: str, began: str) -> None:
        self.number = number
        self.kind = kind
        self.began = began
        self.last_time = began
        self.who = ""
        self.from_step = 0
        self.end: RunEnded | None = None
        self.writes: Account | None = None
        self.why_stopped = ""
        self.is_running = False

    def take(self, time: str, body: EventBody | None) -> None:
        self.last_time = max(self.last_time, time)
        match body:
            case RunBegun():
                self.who = body.who
            case RunResumed():
                self.from_step = body.head
            case RunAborting():
                self.who = body.by
                self.from_step = body.head
            case RunStopped():
                self.why_stopped = body.why
            case WritesCounted() if body.account is not None:
                self.writes = body.account
            case RunEnded():
                self.end = body

    def build(self) -> Attempt:
        end = self.end or RunEnded(state="", exit_code=None, headline="", next=[])
        return Attempt(
            number=self.number,
            kind=self.kind,
            who=self.who,
            began=self.began,
            ended=self.last_time,
            took_s=seconds_between(self.began, self.last_time),
            ending=end.state or self._ending_without_state(),
            from_step=self.from_step,
            exit_code=end.exit_code,
            headline=end.headline or self.why_stopped,
            evidence=end.evidence or [],
            undone=end.undone or "",
            stands=end.stands or "",
            next=tuple(map(read_suggestion, end.next)),
            writes=self.writes,
        )

    def _ending_without_state(self) -> str:
        if self.why_stopped:
            return "stopped"
        return "running" if self.is_running else "cut off"


class LeaderHistory:
    """Leader, epoch and config version over the time of a run. `plan`: what was known before the first event."""

    def __init__(self, plan: Plan | None) -> None:
        self.moments: list[Moment] = []
        self.is_from_surveys = False
        """Whether surveys recorded the leader."""
        leader = plan.leader if plan and plan.leader >= 0 else None
        config = plan.base.version_hex if plan else None
        self._now = Moment(time="", until="", leader=leader, epoch=None, config=config)

    def take(self, time: str, body: EventBody | None) -> None:
        match body:
            case RunBegun() if not self.moments:
                self._record(time, config=body.base)
            case Acting() if body.from_config and not self.is_from_surveys:
                self._record(time, config=body.from_config)
            case StepsReordered():
                self._record(time, leader=body.leader)
            case GatesPassed() | GateBlocking() | HealthyCheck() if body.leader is not UNSET:
                self.is_from_surveys = True
                leader = NO_LEADER if body.leader is None else body.leader
                epoch = None if body.epoch is UNSET else body.epoch
                self._record(time, leader=leader, epoch=epoch, config=body.config or "")

    def _record(self, time: str, *, leader: int | None = None, epoch: int | None = None, config: str = "") -> None:
        """Record the values from `time` on. `leader` may be `NO_LEADER`. What is not given stays the same."""
        if leader is None:
            leader = self._now.leader
        elif leader < 0:
            leader = None
        if epoch is None:
            epoch = self._now.epoch
        config = config or self._now.config or ""

        before = self.moments[-1] if self.moments else None
        # the first survey adds the epoch to what the run began with
        if before and (before.leader, before.config) == (leader, config) and before.epoch in (None, epoch):
            self._now = msgspec.structs.replace(before, epoch=epoch, until=time)
            self.moments[-1] = self._now
        else:
            self._now = Moment(time=time, until=time, leader=leader, epoch=epoch, config=config)
            self.moments.append(self._now)


class GateHistory:
    """How often each gate passed, and when it held the run up."""

    def __init__(self) -> None:
        self.stops: list[GateStop] = []
        self._passes: dict[str, int] = {}
        """Every gate, in the order of their first events → how often it passed."""
        self._summaries: dict[str, str] = {}

    def take(self, event: Event, body: EventBody | None) -> None:
        match body:
            case GatesPassed():
                self._count_passes(body.passed)
                self._summaries |= body.said
            case PreflightPassed():
                self._count_passes([PREFLIGHT])
                self._summaries[PREFLIGHT] = body.summary
            case GateBlocking():
                self._passes.setdefault(body.gate, 0)
                stop = GateStop(
                    time=event.time,
                    step=event.step,
                    gate=body.gate,
                    verdict=body.verdict,
                    summary=body.summary,
                    evidence=body.evidence or [],
                )
                self.stops.append(stop)

    def _count_passes(self, gates: Iterable[str]) -> None:
        for gate in gates:
            self._passes[gate] = self._passes.get(gate, 0) + 1

    def counts(self) -> list[GateCounts]:
        stops = Counter(stop.gate for stop in self.stops)
        return [
            GateCounts(gate=gate, passed=passes, held_up=stops[gate], said=self._summaries.get(gate, ""))
            for gate, passes in self._passes.items()
        ]


class _OpenTry(NamedTuple):
    """A step that has begun, and has not ended yet."""

    step: int
    began: str


class RunReader:
    """Reads the events of a run in order, and keeps what reports need. `plan`: what was known before the first event."""

    def __init__(self, plan: Plan | None = None) -> None:
        self.attempts: list[AttemptBuilder] = []
        self.leaders = LeaderHistory(plan)
        self.gates = GateHistory()
        self.pauses: list[Pause] = []
        self.happenings: list[Happening] = []
        self.backups: list[str] = []
        # by the number of the step:
        self.titles: dict[int, str] = {}
        self.tries: dict[int, list[Try]] = {}
        self.tasks: Counter[int] = Counter()

        self._open_try: _OpenTry | None = None
        self._pauses_at: list[float] = []
        self._longest_pause_s: dict[tuple[int, int], float] = {}
        """By the numbers of the attempt and the step."""

    def take(self, event: Event) -> None:
        body = event.body
        if self._begins_attempt(event):
            self._begin_attempt(event)
        self.attempts[-1].take(event.time, body)
        self.leaders.take(event.time, body)
        self.gates.take(event, body)
        if what := _happening_text(body):
            self.happenings.append(Happening(time=event.time, step=event.step, kind=event.kind, what=what))

        match body:
            case RunBegun():
                self.titles = dict(enumerate(body.titles, 1))
            case StepBegun():
                self._cut_off_try(event.time)
                self._open_try = _OpenTry(event.step, event.time)
                self.titles.setdefault(event.step, body.title)
            case StepDone() | StepFailed():
                self._end_try(event, body)
            case WritesPaused():
                self._add_pause(event.step, body)
            case PlayTaskEnded() if not body.has_failed:
                self.tasks[event.step] += 1
            case BackupCompleted():
                self.backups.append(body.name)

    @property
    def continued_at(self) -> int:
        """The step of the last resume or abort, else 1. All earlier steps are done, even if their events are elsewhere."""
        return next((attempt.from_step for attempt in reversed(self.attempts) if attempt.from_step), 1)

    def close(self, *, running: bool) -> None:
        """Call this after the last event. `running`: whether more events may follow in the journal."""
        if not self.attempts:
            return
        last = self.attempts[-1]
        last.is_running = running and last.end is None
        self._cut_off_try(last.last_time, Ending.IN_HAND if running else Ending.CUT_OFF)
        for tries in self.tries.values():
            tries[:] = map(self._with_pause, tries)

    def _with_pause(self, tried: Try) -> Try:
        """Only a step that is done reports its longest pause. That of another one may come after its end, from its undo."""
        if tried.ending is Ending.DONE:
            return tried
        return msgspec.structs.replace(tried, pause_s=self._longest_pause_s.get((tried.attempt, tried.step)))

    def _begins_attempt(self, event: Event) -> bool:
        if not self.attempts:
            return True
        last = self.attempts[-1]
        if event.kind not in ATTEMPT_KINDS:
            return last.end is not None
        # a resumed run has both events: first `RunResumed`, then `RunBegun`
        continues_resume = event.kind == RunBegun.kind() and last.kind == RESUMED and not last.who
        return not continues_resume

    def _begin_attempt(self, event: Event) -> None:
        if self.attempts:
            self._cut_off_try(self.attempts[-1].last_time)
        kind = ATTEMPT_KINDS.get(event.kind, BEGUN)
        self.attempts.append(AttemptBuilder(len(self.attempts) + 1, kind, event.time))

    def _cut_off_try(self, ended: str, ending: Ending = Ending.CUT_OFF) -> None:
        """End the current step, which has no event for its end."""
        if self._open_try is None:
            return
        step, began = self._open_try
        self._open_try = None
        attempt = self.attempts[-1]
        tried = Try(
            attempt=attempt.number,
            step=step,
            began=began,
            ended=ended,
            ending=ending,
            took_s=seconds_between(began, ended),
            said=attempt.why_stopped,
        )
        self.tries.setdefault(step, []).append(tried)

    def _end_try(self, event: Event, end: StepDone | StepFailed) -> None:
        opened = self._open_try
        self._open_try = None
        began = opened.began if opened and opened.step == event.step else event.time
        took_s = seconds_between(began, event.time)

        new_try = partial(Try, attempt=self.attempts[-1].number, step=event.step, began=began, ended=event.time)
        if isinstance(end, StepFailed):
            tried = new_try(ending=Ending.FAILED, took_s=took_s, said=end.why, gate=end.gate)
        else:
            if end.took_s is not None:
                took_s = end.took_s
            # a write always takes some time, so 0 means that the run had no canary
            pause_s = end.longest_pause_s or None
            tried = new_try(ending=Ending.DONE, took_s=took_s, said=end.said, pause_s=pause_s)
        self.tries.setdefault(event.step, []).append(tried)

    def _add_pause(self, step: int, paused: WritesPaused) -> None:
        began_at = timestamp_of(paused.began)
        if paused.lasted_s is None or not began_at:
            return
        pause = Pause(paused.began, paused.lasted_s, step)
        in_try = (self.attempts[-1].number, step)
        self._longest_pause_s[in_try] = max(pause.lasted_s, self._longest_pause_s.get(in_try, 0.0))

        recent = range(len(self.pauses))[-RECENT_PAUSES:]
        for place in reversed(recent):
            if abs(self._pauses_at[place] - began_at) < SAME_S:
                if pause.lasted_s >= self.pauses[place].lasted_s:
                    self.pauses[place] = pause
                return
        self.pauses.append(pause)
        self._pauses_at.append(began_at)


def _happening_text(body: EventBody | None) -> str:  # noqa: C901 - a table with one case for each kind of event
    """What the list of happenings says of an event; empty if it is not listed."""
    text = ""
    match body:
        case Acting() | Undoing() | Fixing() | ClientWarning():
            text = body.what
        case RunStopped() | LedgerMissed():
            text = body.why
        case RunEnded() if body.unchecked:
            text = "not checked: " + "; ".join(body.unchecked)
        case Answered():
            text = " ".join(filter(None, (body.answer, body.why)))
        case HookDone():
            text = f"hook {body.hook} on {body.host}"
        case BackupCompleted():
            text = f"backup {body.name} is complete"
        case PlayTaskEnded() if body.has_failed:
            text = f"{body.host}: {body.play}, {body.task}: {body.outcome}"
        case StepsReordered():
            leader = "another server" if body.leader is None else f"server {body.leader}"
            reason = "; ".join(body.stuck) if body.stuck else f"{leader} leads now"
            text = f"{reason}: the order of the remaining steps changed"
        case WatchingClients():
            text = f"{body.systems} must stay complete"
        case HostRebooted():
            text = f"{body.host} is back after its reboot"
    return text
