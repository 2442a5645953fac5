"""Shows a run on stderr: a row for each step that has ended, and below them what the run is doing."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

from zkprov.engine.journal.progress import Meters
from zkprov.live.line import LiveLine
from zkprov.reports.activities import RunActivity
from zkprov.reports.text import console
from zkprov.reports.words import step_label, wrapped

if TYPE_CHECKING:
    from zkprov.engine.journal.events import Event


STEP = 14
"""Columns for the name of a step."""
TOOK = 8
PAUSE = 11


class Progress(LiveLine):
    """Prints the events that it is called with. `phase`: what is done until the first event."""

    def __init__(self, phase: str = "preparing the run") -> None:
        super().__init__()
        self._out = console(err=True)
        self._run = RunActivity(phase, time.monotonic())
        self._host = ""
        self._holder = ""
        self._headed = False
        self.show(self._run.activity)

    def __call__(self, event: Event) -> None:
        self._run.take(event, time.monotonic())
        self.show(self._run.activity)
        said = event.evidence
        match event.kind:
            case "waiting":
                self._waits(str(said["holder"]), str(said["left_s"]))
            case "step.begun":
                self._host = str(said["host"])
            case "reader.lost":
                self._print(f"a reader of the events was lost: {said['why']}")
            case "step.done":
                pause = f"{float(str(said['longest_pause_s'])) * 1000:.0f} ms"
                self._step(event, f"{said['took_s']} s", pause, str(said["said"]))
            case "step.failed":
                # a step may fail while it is prepared, before `step.begun`
                self._host = str(said.get("host", self._host))
                # the result has the evidence of a gate
                gate = str(said.get("gate") or "")
                self._step(event, "FAILED", "", f"gate `{gate}`" if gate else str(said["why"]))
            case "warning":
                for line in wrapped(str(said["what"]), self._out.width, "warning  "):
                    self._print(line)
            case "mend":
                self._print(f"{'':<4}{said['what']}")

    def _step(self, event: Event, took: str, pause: str, result: str) -> None:
        """Print the row of a step that has ended, with the column titles above the first one."""
        if not self._headed:
            self._headed = True
            self._print(_row("#", "step", "took", "write pause", "result"))
        first = _row(str(event.step), step_label(str(event.evidence["step"]), self._host), took, pause, "")
        rest = " " * len(_row("", "", "", "", ""))
        for line in wrapped(result, self._out.width, first, rest):
            self._print(line)

    def _waits(self, holder: str, left_s: str) -> None:
        """In a log, name each run that holds the lock at once."""
        if not self.on_terminal and holder != self._holder:
            self._print(f"waiting for the lock, held by {holder} ({left_s} s at most)")
        self._holder = holder

    def _print(self, text: str) -> None:
        self._out.print(text, soft_wrap=True)
        self.note_output()


@contextlib.contextmanager
def showing_progress(phase: str) -> Iterator[Meters]:
    """Yields meters for a command that has no run, and shows what they report. `phase`: what is done until then."""
    with Progress(phase) as progress:
        yield Meters.outside_run(progress)


def _row(number: str, step: str, took: str, pause: str, result: str) -> str:
    return f"{number:<2} {step:<{STEP}} {took:>{TOOK}}  {pause:>{PAUSE}}  {result}"
