"""Shows on stderr what a command is doing, also while it is blocked in a single call."""

from __future__ import annotations

import contextlib
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Self

import msgspec

from zkprov.terminal.activity import Activity, log_line, terminal_row
from zkprov.terminal.area import AREA, can_redraw, size_of

TICK_S = 0.2
LOG_EVERY_S = 25.0
"""Seconds between two lines in a log. Even on a busy machine, that is less than 30 s."""
LATE_S = 2.0
"""After this time, the line names the host that it waits for."""

_open: list[LiveLine] = []
"""Only the last one is shown, because its block is within those of the others."""
_hidden = ContextVar("hidden", default=False)
_questions: list[tuple[str, float]] = []
"""The host of each open question, and when it was asked."""


@contextlib.contextmanager
def hidden() -> Iterator[None]:
    """Within this block no activity is shown, and so no thread starts. For output that has no reader meanwhile."""
    token = _hidden.set(True)
    try:
        yield
    finally:
        _hidden.reset(token)


@contextlib.contextmanager
def waiting_for(host: str) -> Iterator[None]:
    """If the block takes long, the line that is shown names the host. Any thread may use this."""
    question = (host, time.monotonic())
    _questions.append(question)
    try:
        yield
    finally:
        _questions.remove(question)


def _with_late_hosts(activities: tuple[Activity, ...], now: float) -> tuple[Activity, ...]:
    late = [question for question in tuple(_questions) if now - question[1] >= LATE_S]
    if not late or not activities:
        return activities
    hosts = ", ".join(sorted({host for host, _ in late}))
    return (*activities, Activity("", f"waiting for {hosts}", began=min(asked_at for _, asked_at in late)))


class LiveLine:
    """Shows activities within a `with` block: a row each on a terminal, elsewhere a line each every `LOG_EVERY_S`.

    `logged`: whether to print the lines where stderr is no terminal
    """

    def __init__(self, *, logged: bool = True) -> None:
        self.on_terminal = can_redraw(sys.stderr)
        self._stream = sys.stderr
        self._logged = logged
        self._activities: tuple[Activity, ...] = ()
        self._printed_at = time.monotonic()
        self._closed = threading.Event()
        self._showing = threading.Lock()

    def __enter__(self) -> Self:
        _open.append(self)
        if not _hidden.get():
            threading.Thread(target=self._tick, daemon=True, name="zkprov-live").start()
        return self

    def __exit__(self, *_: object) -> None:
        with self._showing:
            self._closed.set()
        _open.remove(self)
        AREA.erase()

    def show(self, *activities: Activity) -> None:
        """Replaces what is shown. It does not wait for the terminal."""
        self._activities = activities

    def note_output(self) -> None:
        """Postpones the next line in a log, because the caller has printed one."""
        self._printed_at = time.monotonic()

    def _tick(self) -> None:
        # if the stream is closed, the command's own next output reports that
        with contextlib.suppress(OSError, ValueError):
            while not self._closed.wait(TICK_S):
                with self._showing:
                    if self._closed.is_set() or _open[-1] is not self:
                        continue
                    if self.on_terminal:
                        self._draw()
                    elif self._logged:
                        self._log()

    def _draw(self) -> None:
        descriptor = self._stream.fileno()
        now = time.monotonic()
        size = size_of(descriptor)
        activities = _with_late_hosts(self._activities, now)[: size.lines]
        AREA.draw(descriptor, [terminal_row(one, now, size.columns) for one in activities])

    def _log(self) -> None:
        now = time.monotonic()
        if self._activities and now - self._printed_at >= LOG_EVERY_S and not AREA.is_suspended:
            self._printed_at = now
            self._stream.write("".join(f"{log_line(one, now)}\n" for one in _with_late_hosts(self._activities, now)))
            self._stream.flush()


@contextlib.contextmanager
def working(phase: str, limit_s: float | None = None) -> Iterator[None]:
    """Shows `phase` with the elapsed time until the block ends. `limit_s`: when the caller gives up."""
    with LiveLine() as line:
        line.show(Activity("", phase, time.monotonic(), limit_s))
        yield


@contextlib.contextmanager
def counting(phase: str, total: int | None, unit: str) -> Iterator[Callable[[int], None]]:
    """Like `working`, with a bar if `total` is known. Yields a function that takes how much is done."""
    activity = Activity("", phase, time.monotonic(), total=total, unit=unit)
    with LiveLine() as line:
        line.show(activity)
        yield lambda done: line.show(msgspec.structs.replace(activity, done=done))
