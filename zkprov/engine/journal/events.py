"""The events of a run. The console, `--events`, the journal and reports read them."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from datetime import UTC, datetime

import msgspec

from zkprov.engine.journal.logged_events import log_event
from zkprov.model.errors import ZkprovError

Value = str | int | float | bool | None | list[str] | dict[str, str]


class Event(msgspec.Struct, frozen=True):
    """`time`: RFC 3339 in UTC. `step`: 0 for the whole run. `kind`: for example `run.begun`, `gate`, `act` or `step.done`."""

    time: str
    run: str
    step: int
    kind: str
    evidence: dict[str, Value] = {}


class Events:
    """Sends each event to every reader, in order.

    The journal raises `NotRecorded`, because nothing may be done that is not recorded. Another reader that fails, such as a closed pipe,
    is removed and reported by an event.
    """

    def __init__(self, run: str, now: Callable[[], float], readers: list[Callable[[Event], None]]) -> None:
        self.run = run
        self._now = now
        self._readers = list(readers)
        self.step = 0
        self._waived: set[Callable[[Event], None]] | None = None

    @contextlib.contextmanager
    def ignoring_lost_events(self) -> Iterator[None]:
        """Lets a run restart a server that it has stopped, even if that cannot be recorded."""
        before = self._waived
        self._waived = self._waived or set()
        try:
            yield
        finally:
            self._waived = before

    def emit(self, kind: str, **evidence: Value) -> None:
        """Raises the `ZkprovError` of a reader, except in `ignoring_lost_events`."""
        event = Event(rfc3339(self._now()), self.run, self.step, kind, evidence)
        log_event(self.step, kind, evidence)
        lost: list[str] = []
        for reader in [r for r in self._readers if r not in (self._waived or ())]:
            try:
                reader(event)
            except ZkprovError:
                if self._waived is None:
                    raise
                self._waived.add(reader)  # each further attempt may take seconds
            except Exception as error:
                self._readers.remove(reader)
                lost.append(str(getattr(error, "strerror", None) or error or type(error).__name__))
        for why in lost:
            self.emit("reader.lost", why=why)

    def try_emit(self, kind: str, **evidence: Value) -> None:
        """Like `emit`, but never raises `ZkprovError`. If the journal has failed, the next `emit` ends the run."""
        with contextlib.suppress(ZkprovError):
            self.emit(kind, **evidence)


def rfc3339(seconds: float) -> str:
    """`2026-11-24T22:00:00.123Z`."""
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
