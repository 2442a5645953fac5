"""Sends a runbook's notifications. Each is stored in the journal first, and removed once its receiver has accepted it.

A failure is reported, but fails no run. Problems that keep a scheduled runbook from running are notified too: a changed
or invalid file, an unreadable inventory, a full disk.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import secrets
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import msgspec

from zkprov.engine.events import rfc3339
from zkprov.engine.journal import Journal
from zkprov.engine.notify import TIMEOUT_S, Receiver, deliver
from zkprov.ensemble.clock import Clock
from zkprov.ensemble.operator import operator_name
from zkprov.live.line import working
from zkprov.model.errors import ZkprovError
from zkprov.model.inventory import Inventory
from zkprov.runbooks.document import Runbook
from zkprov.runbooks.record import OPEN, Records, RunbookRecord, State, StepRecord

KIND = "notification"
MOST = 50
"""How many notifications are kept. The oldest are removed first."""
KEPT_S = 7 * 86400.0
ONCE, QUICKLY, AGAIN = (0.0,), (0.0, 1.0, 2.0), (0.0, 1.0, 2.0, 4.0, 8.0)
"""Pauses before the attempts, in seconds."""
OTHERS = "another zkprov is sending notifications"
LIMIT_S = 30.0
"""Time limit for all attempts of one call together."""


class Unsent(msgspec.Struct, frozen=True):
    """An undelivered notification.

    `owner`: the runbook and its ensemble, if the receiver is the runbook's own `notify`. If that
    was corrected since, the new receiver is used.
    """

    key: str
    at: float
    to: Receiver
    body: str
    owner: str = ""


class Outbox:
    """The undelivered notifications in a journal. Several processes may use
    them, but only one sends at a time.
    """

    def __init__(self, journal: Journal, clock: Clock, stop: threading.Event) -> None:
        self._journal, self._clock, self._stop = journal, clock, stop
        self.receivers: dict[str, Receiver] = {}
        """Owner → the receiver that its runbook names at present."""

    def put(self, to: Receiver, body: str, owner: str = "") -> None:
        """Store a notification. It is on disk when this returns."""
        now = self._clock.now()
        key = f"{now:017.6f}-{secrets.token_hex(3)}"
        self._journal.keep(KIND, key, msgspec.json.encode(Unsent(key, now, to, body, owner)))
        for old in unsent(self._journal)[:-MOST]:
            self._journal.drop(KIND, old.key)

    def send(self, pauses: Sequence[float] = AGAIN, timeout_s: float = TIMEOUT_S) -> str:
        """Send all stored notifications. Returns why some of them failed, or an empty string."""
        wrong, until = "", time.monotonic() + LIMIT_S
        for pause in pauses:
            if pause and (time.monotonic() + pause > until or self._clock.wait(self._stop, pause)):
                break
            if not (wrong := self._attempt(min(timeout_s, max(1.0, until - time.monotonic())))):
                break
        return wrong

    def _attempt(self, timeout_s: float) -> str:
        with self._alone() as alone:
            if not alone:
                return OTHERS if unsent(self._journal) else ""
            failed: dict[Receiver, str] = {}
            for one in unsent(self._journal):
                if one.at < self._clock.now() - KEPT_S:
                    self._journal.drop(KIND, one.key)
                    continue
                to = self.receivers.get(one.owner, one.to)
                # a receiver that is down costs only one time-out, however many notifications wait for it
                if to not in failed:
                    if wrong := deliver(to, one.body.encode(), self._stop, timeout_s):
                        failed[to] = wrong
                    else:
                        self._journal.drop(KIND, one.key)
            return "; ".join(f"{to}: {wrong}" for to, wrong in failed.items())

    @contextlib.contextmanager
    def _alone(self) -> Iterator[bool]:
        """Yields False if another process is sending."""
        path = Path(f"{self._journal.path}.sending")
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            yield False
        else:
            yield True
        finally:
            os.close(descriptor)


def unsent(journal: Journal) -> list[Unsent]:
    """All undelivered notifications, oldest first. Those in the format of a newer zkprov are left to that."""
    found = []
    for document in journal.documents(KIND):
        with contextlib.suppress(msgspec.MsgspecError, ValueError):
            found.append(msgspec.json.decode(document, type=Unsent))
    return found


FIRST_LOOK_S = 5.0
"""Time limit for a notification that an earlier call could not deliver. It is
short, because a window may be open.
"""


class RunbookNotification(msgspec.Struct, frozen=True):
    """The document that is sent.

    `why`: `notify` (a step with that verb), `ended` (the run ended), `approval` (a step waits for approval) or
    `blocked` (a timer cannot run the runbook). `time`: when that was, RFC 3339. `headline`, `next`: text for operators.
    """

    why: str
    runbook: RunbookRecord
    format: int = 1
    time: str = ""
    headline: str = ""
    next: tuple[str, ...] = ()


class Notifications:
    """Stores and sends notifications. `say` is called for each one that could not be delivered."""

    def __init__(self, records: Records, clock: Clock, stop: threading.Event, say: Callable[[str], None]) -> None:
        self._clock, self._stop, self._say = clock, stop, say
        self._journal = records.journal
        self.outbox = Outbox(records.journal, clock, stop)

    def tell(
        self,
        to: Receiver,
        record: RunbookRecord,
        why: str,
        *,
        headline: str = "",
        following: Sequence[str] = (),
        own: bool = True,
        pauses: Sequence[float] = AGAIN,
    ) -> str:
        """Store a notification and send it. Returns why that failed, or an empty string.

        `own`: whether it goes to the runbook's own `notify`, not to that of a step.
        """
        notification = RunbookNotification(
            why, record, 1, rfc3339(self._clock.now()), headline or _headline(record), tuple(following)
        )
        owner = f"{record.runbook}\0{record.ensemble}\0{record.inventory}" if own else ""
        if own:
            self.outbox.receivers[owner] = to
        body = msgspec.json.encode(notification)
        try:
            self.outbox.put(to, body.decode(), owner)
            with working("sending a notification", LIMIT_S):
                wrong = self.outbox.send(pauses)
        except ZkprovError as unstored:
            # if the journal cannot be written, for example on a full disk, there is even more reason to notify
            wrong = deliver(to, body, self._stop)
            if wrong:
                self._say(f"warning: a notification was lost: {wrong}; {unstored.problem}")
            return wrong
        return self._report(wrong)

    def send_unsent(self) -> None:
        """Send what earlier calls could not deliver, in one quick attempt."""
        wrong = self.outbox.send(ONCE, FIRST_LOOK_S)
        if wrong != OTHERS:
            self._report(wrong)

    def _report(self, wrong: str) -> str:
        if wrong:
            left = len(unsent(self._journal))
            self._say(f"warning: {left} {'notification' if left == 1 else 'notifications'} not delivered: {wrong}")
            self._say("now    stored; the next `zkprov runbook run` sends it again")
        return wrong


def _headline(record: RunbookRecord) -> str:
    what = f"runbook {record.runbook} on {record.ensemble}: {record.state}"
    return f"{what}: {record.why}" if record.why else what


SCHEDULED = "scheduled"
REMIND_S = 20 * 3600.0
"""How long the same problem is not notified again: once a night, although a timer calls every five minutes."""
HOUR_S, FIRST_S = 3600.0, 300.0


class AlreadyNotified(Exception):
    """A problem that is notified, and therefore does not fail the timer's call."""

    def __init__(self, problem: ZkprovError) -> None:
        super().__init__(str(problem))
        self.problem = problem


class ScheduledFile(msgspec.Struct, frozen=True):
    """What the journal knows of a scheduled file, in case the file cannot be read later.

    `said`, `at`: the last problem that was notified, and when.
    """

    notify: Receiver | None = None
    runbook: str = ""
    ensemble: str = ""
    inventory: str = ""
    said: str = ""
    at: float = 0.0


class Scheduled:
    """One call of a runbook's timer. `book` and `read` are set as soon as they are known."""

    def __init__(self, file: Path, clock: Clock, say: Callable[[str], None]) -> None:
        self.file, self._clock, self._say = file, clock, say
        self.book: Runbook | None = None
        self.read: Inventory | None = None

    def send_unsent(self, records: Records) -> None:
        self._notifications(records).send_unsent()

    def note_start(self, records: Records) -> None:
        """Record the receiver, and that nothing kept the runbook from running."""
        known = self._update(ScheduledFile())
        if known != self._load(records):
            self._keep(records, known)

    def notify_blocked(self, records: Records, wrong: Exception) -> bool:
        """Notify of `wrong`. Returns False if the same problem was notified recently."""
        stored, now = self._load(records), self._clock.now()
        known, said = self._update(stored), re.sub("[0-9]+", "#", str(wrong))
        if stored.said == said and now - stored.at < REMIND_S:
            return False
        self._keep(records, msgspec.structs.replace(known, said=said, at=now))
        if known.notify is None:
            return True
        last = next(iter(records.of(known.runbook, known.ensemble, known.inventory)), None)
        record = self._record(known, wrong)
        if last is not None and last.state in OPEN:
            record = msgspec.structs.replace(last, exit_code=record.exit_code, why=record.why)
        self._notifications(records).tell(
            known.notify, record, "blocked", headline=_why_blocked(known, wrong), following=_remedy(wrong)
        )
        return True

    def blocked_without_journal(self, wrong: Exception) -> None:
        """Notify if the journal cannot be used.

        Nothing can be recorded then, so notifications are limited to the first
        minutes of each hour.
        """
        known = self._update(ScheduledFile())
        if known.notify is None or self._clock.now() % HOUR_S > FIRST_S:
            return
        notification = RunbookNotification(
            "blocked", self._record(known, wrong), headline=_why_blocked(known, wrong), next=_remedy(wrong)
        )
        if failed := deliver(known.notify, msgspec.json.encode(notification), threading.Event()):
            self._say(f"warning: a notification was lost: {failed}")

    def _notifications(self, records: Records) -> Notifications:
        return Notifications(records, self._clock, threading.Event(), self._say)

    def _update(self, stored: ScheduledFile) -> ScheduledFile:
        """The values from the file as it is now. If it cannot be read, the stored ones."""
        book, read = self.book, self.read
        if book is None:
            return stored
        place = (read.ensemble, read.path) if read else (book.ensemble or stored.ensemble, stored.inventory)
        return ScheduledFile(book.notify, book.name, *place)

    def _record(self, known: ScheduledFile, wrong: Exception) -> RunbookRecord:
        """The record of a run that never began."""
        steps = tuple(StepRecord(s.name, s.verb) for s in self.book.steps) if self.book else ()
        now, code = self._clock.now(), int(getattr(wrong, "exit_code", 1))
        return RunbookRecord(
            secrets.token_hex(6), known.runbook, str(self.file), known.ensemble, known.inventory, "", operator_name(None),
            now, steps, State.FAILED, now, code, why=str(wrong),
        )  # fmt: skip

    def _load(self, records: Records) -> ScheduledFile:
        with contextlib.suppress(msgspec.MsgspecError, ValueError, IndexError):
            return msgspec.json.decode(records.journal.documents(SCHEDULED, self._key)[0], type=ScheduledFile)
        return ScheduledFile()

    def _keep(self, records: Records, known: ScheduledFile) -> None:
        records.journal.keep(SCHEDULED, self._key, msgspec.json.encode(known))

    @property
    def _key(self) -> str:
        return str(self.file.absolute())


def _why_blocked(known: ScheduledFile, wrong: Exception) -> str:
    return f"runbook {known.runbook} on {known.ensemble} cannot run: {wrong}"


def _remedy(wrong: Exception) -> tuple[str, ...]:
    return tuple(getattr(wrong, "remedy", "").splitlines())
