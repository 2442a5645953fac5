"""Reads from the events of a run what it is doing now. Pure."""

from __future__ import annotations

import msgspec

from zkprov.engine.journal.events import Event
from zkprov.live.activity import Activity
from zkprov.reports.run.events import duration, text, whole
from zkprov.reports.words import step_label

COUNTDOWNS = {
    "settling": "until stable",
    "seasoning": "newcomer period",
    "expiring": "waiting to see whether {systems} lost a client",
    "draining": "waiting for {clients} clients to leave",
    "rebooting": "rebooting: {why}",
    "waiting": "waiting for the lock, held by {holder}",
}
"""Kind of event with `left_s` → its phase."""
TIMED = ("settling", "seasoning", "expiring")
"""These last until their time is over. The others fail then, or give up."""
WAITS_FOR_GATES = ("gate", "sample", "progress")
FRESH_S = 2.5
"""For so long, the phase of a `progress` event is preferred to the gate that waits for the same thing."""


class RunActivity:
    """What one run is doing. All times are by the monotonic clock of the reader."""

    def __init__(self, phase: str, now: float) -> None:
        """`phase`: what is done until the first event."""
        self.activity = Activity("", phase, now)
        self._step = self.activity
        self._host = ""
        self._kind = ""
        self._taken_at = now
        self._phase = phase

    def take(self, event: Event, now: float) -> None:
        activity = self._after(event, now)
        if activity is None:
            return
        self.activity = activity
        if event.kind != "play":
            self._kind = event.kind
            self._taken_at = now
            self._phase = activity.phase

    def _after(self, event: Event, now: float) -> Activity | None:
        """The activity from this event on; None if it stays the same."""
        said = event.evidence
        match event.kind:
            case "step.begun":
                self._host = text(said, "host")
                self._step = Activity(f"{event.step} {step_label(text(said, 'step'), self._host)}", "", now)
                return self._in_step("checking")
            case "step.done" | "run.ended" | "run.stopped":
                self._host = ""
                self._step = Activity("", "checking the ensemble" if event.kind == "step.done" else "finishing", now)
                return self._step
            case "step.failed":
                return self._in_step("failed; undoing what is safe to undo")
            case "act" | "mend":
                return self._in_step(text(said, "what").removeprefix(f"{self._host}: "))
            case "undo":
                return self._in_step(f"undoing: {text(said, 'what')}")
            case "answer":
                return self._in_step("checking the result")
            case "hook":
                return self._in_step(f"hook {text(said, 'hook')} is done")
            case "play":
                return msgspec.structs.replace(self.activity, phase=f"{self._phase} ({text(said, 'task')})")
            case "progress":
                return self._progress(event, now)
            case "gate":
                return self._gate(event, now)
            case "sample":
                return self._in_step(f"{text(said, 'good')} of {text(said, 'of')} healthy checks in a row")
            case "gates" if self._kind in WAITS_FOR_GATES:
                return self._in_step("all gates passed")
            case kind if kind in COUNTDOWNS:
                return self._countdown(event, now)
        return None

    def _in_step(self, phase: str) -> Activity:
        """A phase without a time of its own, so it shows that of the step."""
        return msgspec.structs.replace(self._step, phase=phase)

    def _progress(self, event: Event, now: float) -> Activity:
        said = event.evidence
        host = text(said, "host")
        phase = text(said, "phase")
        return Activity(
            self._step.title,
            phase if host in ("", self._host) else f"{host}: {phase}",
            now - (duration(said, "elapsed_s") or 0.0),
            duration(said, "limit_s"),
            done=whole(said, "done"),
            total=whole(said, "total"),
            unit=text(said, "unit"),
        )

    def _gate(self, event: Event, now: float) -> Activity | None:
        said = event.evidence
        is_measured = self._kind == "progress" and self.activity.limit_s is not None
        if is_measured and now - self._taken_at < FRESH_S:
            return None
        began = self.activity.began if self._kind == "gate" else now
        if (elapsed_s := duration(said, "elapsed_s")) is not None:
            began = now - elapsed_s
        phase = f"waiting for gate `{text(said, 'gate')}`: {text(said, 'summary')}"
        return Activity(self._step.title, phase, began, duration(said, "limit_s"))

    def _countdown(self, event: Event, now: float) -> Activity:
        said = event.evidence
        left_s = duration(said, "left_s") or 0.0
        whole_s = max(left_s, duration(said, "of_s") or 0.0)
        began = now - (whole_s - left_s)
        if "of_s" not in said and self._kind == event.kind:
            began = self.activity.began
            whole_s = now - self.activity.began + left_s
        phase = COUNTDOWNS[event.kind].format_map(said)
        return Activity(self._step.title, phase, began, whole_s, timed=event.kind in TIMED)
