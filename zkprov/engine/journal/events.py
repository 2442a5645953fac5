"""The events of a run. The console, `--events`, the journal and reports read them."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime

import msgspec

from zkprov.engine.journal.event_body import EventBody
from zkprov.engine.journal.event_body import Value as Value  # noqa: PLC0414 - part of `Event`
from zkprov.engine.journal.event_kinds import BODY_OF_KIND, ReaderLost, RunEnded, StepDone, WritesPaused
from zkprov.engine.journal.logged_events import log_event
from zkprov.model.errors import ZkprovError


class Event(msgspec.Struct, frozen=True):
    """`time`: RFC 3339 in UTC. `step`: 0 for the whole run. `kind`: for example `run.begun`, `gate`, `act` or `step.done`."""

    time: str
    run: str
    step: int
    kind: str
    evidence: dict[str, Value] = {}

    @property
    def body(self) -> EventBody | None:
        """The evidence as a struct of `event_kinds`; None for a kind that this release does not know."""
        body = BODY_OF_KIND.get(self.kind)
        return body.from_evidence(self.evidence) if body else None


class Events:
    """Sends each event to every reader, in order, also if several threads emit.

    The journal raises `NotRecorded`, because nothing may be done that is not recorded. Another reader that fails, such as a closed pipe,
    is removed and reported by an event.
    """

    def __init__(self, run: str, now: Callable[[], float], readers: list[Callable[[Event], None]]) -> None:
        self.run = run
        self.now = now
        self._readers = list(readers)
        self._one_event = threading.RLock()
        self.step = 0
        self._waived: set[Callable[[Event], None]] | None = None
        """The readers that have failed within `ignoring_lost_events`; None outside of it."""

    @contextlib.contextmanager
    def ignoring_lost_events(self) -> Iterator[None]:
        """Lets a run restart a server that it has stopped, even if that cannot be recorded."""
        before = self._waived
        self._waived = self._waived or set()
        try:
            yield
        finally:
            self._waived = before

    def emit(self, body: EventBody) -> None:
        """Raises the `ZkprovError` of a reader, except in `ignoring_lost_events`."""
        kind = body.kind()
        evidence = body.to_evidence()
        with self._one_event:
            event = Event(time=rfc3339(self.now()), run=self.run, step=self.step, kind=kind, evidence=evidence)
            log_event(self.step, kind, evidence)
            for why in self._send_to_readers(event):
                self.emit(ReaderLost(why=why))

    def try_emit(self, body: EventBody) -> None:
        """Like `emit`, but never raises `ZkprovError`. If the journal has failed, the next `emit` ends the run."""
        with contextlib.suppress(ZkprovError):
            self.emit(body)

    def _send_to_readers(self, event: Event) -> list[str]:
        """Returns the reason for each reader that failed and was removed."""
        waived = self._waived or set()
        readers = [reader for reader in self._readers if reader not in waived]
        reasons = []
        for reader in readers:
            try:
                reader(event)
            except ZkprovError:
                if self._waived is None:
                    raise
                self._waived.add(reader)  # each further attempt may take seconds
            except Exception as error:
                self._readers.remove(reader)
                reasons.append(str(getattr(error, "strerror", None) or error or type(error).__name__))
        return reasons


def longest_write_pause_s(events: Iterable[Event]) -> float:
    """The longest write pause of a run with these events, in all its attempts; 0 if none was measured.

    The result and the report both have this value. The end of a run may have a pause that no step has.
    """
    lengths_s = [0.0]
    for event in events:
        match event.body:
            case WritesPaused(lasted_s=float(length_s)):
                lengths_s.append(length_s)
            case StepDone(longest_pause_s=float(length_s)) | RunEnded(longest_pause_s=float(length_s)):
                lengths_s.append(length_s)
    return max(lengths_s)


def rfc3339(seconds: float) -> str:
    """`2026-11-24T22:00:00.123Z`."""
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
