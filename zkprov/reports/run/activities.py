"""Reads from the events of a run what it is doing now. Pure."""

from __future__ import annotations

import msgspec
from msgspec import UNSET

from zkprov.checks.gate_names import Gate, label_of
from zkprov.engine.journal.event_body import EventBody
from zkprov.engine.journal.event_kinds import (
    Acting,
    Answered,
    Draining,
    Fixing,
    GateBlocking,
    GatesPassed,
    HealthyCheck,
    HookBegun,
    HookDone,
    HostRebooting,
    PlayTaskEnded,
    ProgressMade,
    RunEnded,
    RunStopped,
    Seasoning,
    SessionsExpiring,
    Settling,
    StepBegun,
    StepDone,
    StepFailed,
    Undoing,
    WaitingForLock,
)
from zkprov.engine.journal.events import Event
from zkprov.reports.words import step_label
from zkprov.terminal.activity import Activity

TimedWait = Settling | Seasoning | SessionsExpiring
"""These last until their time is over."""
Countdown = TimedWait | Draining | HostRebooting | WaitingForLock
"""The waits that report their remaining time. Those that are not timed fail at the end, or give up."""
WaitForGates = GateBlocking | HealthyCheck | ProgressMade
FRESH_S = 2.5
"""For so long, the phase of a `progress` event is preferred to the gate that waits for the same thing."""


class RunActivity:
    """What one run is doing. All times are by the monotonic clock of the reader."""

    def __init__(self, phase: str, now: float) -> None:
        """`phase`: what is done until the first event."""
        self.activity = Activity("", phase, now)
        self._step = self.activity
        self._host = ""
        self._hook: str | None = None
        self._last: EventBody | None = None
        """The last event that set the phase. The tasks of a playbook only add to it."""
        self._last_at = now
        self._phase = phase

    def take(self, event: Event, now: float) -> None:
        body = event.body
        if isinstance(body, HookBegun):
            self._hook = body.hook
            self.activity = Activity(self._step.title, f"hook {body.hook}", now)
            return
        if isinstance(body, PlayTaskEnded):
            phase = f"hook {body.play}" if body.play == self._hook else self._phase
            self.activity = msgspec.structs.replace(self.activity, phase=f"{phase} (after {body.task})")
            return

        self._follow_step(event.step, body, now)
        activity = self._activity_after(body, now)
        if activity is not None:
            self.activity = activity
            self._last = body
            self._last_at = now
            self._phase = activity.phase

    def _follow_step(self, number: int, body: EventBody | None, now: float) -> None:
        match body:
            case StepBegun(step=name, host=host):
                self._host = host
                self._step = Activity(title=f"{number} {step_label(name, host)}", phase="checking", began=now)
            case StepDone():
                self._host = ""
                self._step = Activity(title="", phase="checking the ensemble", began=now)
            case RunEnded() | RunStopped():
                self._host = ""
                self._step = Activity(title="", phase="finishing", began=now)

    def _activity_after(self, body: EventBody | None, now: float) -> Activity | None:
        """The activity from this event on; None if it stays the same."""
        if isinstance(body, StepBegun | StepDone | RunEnded | RunStopped):
            return self._step
        if isinstance(body, ProgressMade):
            return self._progress(body, now)
        if isinstance(body, GateBlocking):
            return self._gate(body, now)
        if isinstance(body, Countdown):
            return self._countdown(body, now)
        phase = self._phase_in_step(body)
        return None if phase is None else msgspec.structs.replace(self._step, phase=phase)

    def _phase_in_step(self, body: EventBody | None) -> str | None:
        """A phase without a time of its own, so it shows that of the step. None if the event begins no such phase."""
        phase = None
        match body:
            case StepFailed():
                phase = "failed; undoing what is safe to undo"
            case Acting(what=what) | Fixing(what=what):
                phase = what.removeprefix(f"{self._host}: ")
            case Undoing(what=what):
                phase = f"undoing: {what}"
            case Answered():
                phase = "checking the result"
            case HookDone(hook=hook):
                phase = f"hook {hook} is done"
            case HealthyCheck(good=good, of=needed):
                phase = f"{good} of {needed} healthy checks in a row"
            case GatesPassed() if isinstance(self._last, WaitForGates):
                phase = "all checks passed"
        return phase

    def _progress(self, progress: ProgressMade, now: float) -> Activity:
        is_about_step = progress.host in ("", self._host)
        return Activity(
            title=self._step.title,
            phase=progress.phase if is_about_step else f"{progress.host}: {progress.phase}",
            began=now - progress.elapsed_s,
            limit_s=progress.limit_s,
            done=progress.done,
            total=progress.total,
            unit=progress.unit,
        )

    def _gate(self, gate: GateBlocking, now: float) -> Activity | None:
        is_measured = isinstance(self._last, ProgressMade) and self.activity.limit_s is not None
        if is_measured and now - self._last_at < FRESH_S:
            return None
        if gate.gate == Gate.NEXT_START and gate.elapsed_s is UNSET:
            return None  # it only records what is unknown, and the step continues

        if gate.elapsed_s is not UNSET:
            began = now - gate.elapsed_s
        elif isinstance(self._last, GateBlocking):
            began = self.activity.began
        else:
            began = now
        return Activity(
            title=self._step.title,
            phase=f"waiting for check `{label_of(gate.gate)}`: {gate.summary}",
            began=began,
            limit_s=None if gate.limit_s is UNSET else gate.limit_s,
        )

    def _countdown(self, wait: Countdown, now: float) -> Activity:
        of_s = UNSET if isinstance(wait, SessionsExpiring) else wait.of_s
        if of_s is UNSET and type(self._last) is type(wait):
            # the event does not say how long the whole wait is, but an earlier one began it
            began = self.activity.began
            whole_s = now - began + wait.left_s
        else:
            whole_s = max(wait.left_s, of_s or 0.0)
            began = now - (whole_s - wait.left_s)
        return Activity(
            title=self._step.title,
            phase=_countdown_phase(wait),
            began=began,
            limit_s=whole_s,
            timed=isinstance(wait, TimedWait),
        )


def _countdown_phase(wait: Countdown) -> str:
    match wait:
        case Settling():
            return "until stable"
        case Seasoning():
            return "newcomer period"
        case SessionsExpiring():
            return f"waiting to see whether {wait.systems} lost a client"
        case Draining():
            return f"waiting for {wait.clients} clients to leave"
        case HostRebooting():
            return f"rebooting: {wait.why}"
        case WaitingForLock():
            return f"waiting for the lock, held by {wait.holder}"
