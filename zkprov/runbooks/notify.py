"""Sends a runbook's notifications. Each is stored in the journal first, and removed once its receiver has accepted it.

A failure is reported, but fails no run. Problems that keep a scheduled runbook from running are notified too: a changed
or invalid file, an unreadable inventory, a full disk.
"""

from __future__ import annotations

import contextlib
import os
import re
import secrets
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import msgspec

from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.operator import operator_name
from zkprov.live.line import working
from zkprov.model.errors import BadInput, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.runbooks.document import Runbook
from zkprov.runbooks.notification import RunbookNotification, default_headline, message_of
from zkprov.runbooks.outbox import JournalOutbox
from zkprov.runbooks.receivers import receiver_in
from zkprov.runbooks.record import OPEN, Records, RunbookRecord, State, StepRecord
from zkprov.runbooks.sealed_receiver import key_path, seal, unseal
from zkprov.system.clock import Clock
from zkprov.system.notify.outbox import Outbox, Waiting
from zkprov.system.notify.receiver import Receiver, resolved
from zkprov.system.notify.sender import Sender

AT_EXIT_S = 30.0
"""How long a process tries to deliver its own notifications before it ends."""
EARLIER_S = 40.0
"""How long it tries those of earlier processes, once: two whole attempts, in case the oldest gets no answer."""


def receivers_of(book: Runbook) -> list[Receiver]:
    """All receivers of the runbook and its steps. Raises `BadInput` if a variable names none."""
    named = [book.notify] if book.notify else []
    named += [receiver_in(step.values) for step in book.steps if step.verb == "notify"]
    return list(dict.fromkeys(resolved(to, os.environ) for to in named))


class Notifications:
    """The notifications of one process. `say`: gets each failure. Without a journal, they wait in memory."""

    def __init__(
        self, journal: Journal | None, clock: Clock, stop: threading.Event, say: Callable[[str], None]
    ) -> None:
        self._clock = clock
        self._stop = stop
        self._say = say
        self._stored = JournalOutbox(journal, self._warn) if journal else None
        self._sender = Sender(self._stored or Outbox(), clock, self._warn)
        self._has_told = False

    @contextlib.contextmanager
    def sending(self) -> Iterator[None]:
        """Failed notifications are repeated during this block, and for some time at its end."""
        with self._sender.in_background():
            yield
            self.finish()

    def tell(
        self,
        to: Receiver,
        record: RunbookRecord,
        why: str,
        *,
        headline: str = "",
        following: Sequence[str] = (),
        own: bool = True,
    ) -> Waiting:
        """Store a notification. This does not wait for the receiver.

        `own`: whether it goes to the runbook's own `notify`, not to that of a step.
        """
        time = rfc3339(self._clock.now())
        notification = RunbookNotification(why, record, 1, time, headline or default_headline(record), tuple(following))
        owner = _owner(record.runbook, record.ensemble, record.inventory) if own else ""
        self._has_told = True
        return self._sender.add(resolved(to, os.environ), message_of(msgspec.json.encode(notification)), owner)

    def send_now(self, one: Waiting) -> str:
        """Wait for one attempt. Returns why the notification is not delivered, or an empty string."""
        with working("sending a notification", AT_EXIT_S):
            return str(self._sender.send_now(one, self._stop, AT_EXIT_S) or "")

    def readdress(self, to: Receiver | None, runbook: str, ensemble: str, inventory: str) -> None:
        """Let the stored notifications of a runbook go to the receiver that it names now."""
        if self._stored is not None and to is not None:
            self._stored.readdress(_owner(runbook, ensemble, inventory), resolved(to, os.environ))

    def finish(self) -> None:
        """Make the last attempts of this process, and say what remains."""
        if self._has_told:
            with working("sending a notification", AT_EXIT_S):
                self._sender.finish(self._stop, AT_EXIT_S)
        else:
            self._sender.finish(self._stop, EARLIER_S, repeat=False)
        self._sender.report_lost()
        if self._stored is not None and (left := len(self._stored.stored())):
            self._warn(f"{left} {'notification' if left == 1 else 'notifications'} not delivered")
            self._say("now    stored; the next `zkprov runbook run` sends it again")

    def _warn(self, text: str) -> None:
        first, *more = text.split("\n")
        with contextlib.suppress(OSError):
            self._say(f"warning: {first}")
            for line in more:
                self._say(f"  {line}")


def _owner(runbook: str, ensemble: str, inventory: str) -> str:
    return f"{runbook}\0{ensemble}\0{inventory}"


SCHEDULED = "scheduled"
REMIND_S = 20 * 3600.0
"""How long the same problem is not notified again: once a night, although a timer calls every five minutes."""
HOUR_S = 3600.0
FIRST_S = 300.0


class AlreadyNotified(Exception):
    """A problem that is notified, and therefore does not fail the timer's call."""

    def __init__(self, problem: ZkprovError) -> None:
        super().__init__(str(problem))
        self.problem = problem


class ScheduledFile(msgspec.Struct, frozen=True):
    """What the journal knows of a scheduled file, in case the file cannot be read later.

    `said`, `at`: the last problem that was notified, and when. `sealed`: `notify`, encrypted; only this is stored.
    Earlier releases stored `notify` itself.
    """

    notify: Receiver | None = None
    runbook: str = ""
    ensemble: str = ""
    inventory: str = ""
    said: str = ""
    at: float = 0.0
    sealed: str = ""


class Scheduled:
    """One call of a runbook's timer. `book` and `read` are set as soon as they are known.

    `complete`: makes the commands in a remedy work for the reader of a notification.
    """

    def __init__(
        self, file: Path, clock: Clock, say: Callable[[str], None], complete: Callable[[str], str] = str
    ) -> None:
        self.file = file
        self._clock = clock
        self._say = say
        self._complete = complete
        self.book: Runbook | None = None
        self.read: Inventory | None = None

    def send_unsent(self, records: Records) -> None:
        self._notifications(records.journal).finish()

    def note_start(self, records: Records) -> None:
        """Record the receiver, and that nothing kept the runbook from running."""
        known = self._update(ScheduledFile())
        stored = self._stored(records)
        if known != self._load(records) or stored.notify is not None:
            self._keep(records, known)
        self._notifications(records.journal).readdress(known.notify, known.runbook, known.ensemble, known.inventory)

    def notify_blocked(self, records: Records, wrong: Exception) -> bool:
        """Notify of `wrong`. Returns False if the same problem was notified recently."""
        stored = self._load(records)
        now = self._clock.now()
        known = self._update(stored)
        said = re.sub("[0-9]+", "#", str(wrong))
        if stored.said == said and now - stored.at < REMIND_S:
            return False
        if known.notify is None and known.sealed:
            # nothing is recorded, so that the first call with the key notifies
            self._say("warning: no notification is sent: the stored receiver cannot be decrypted")
            self._say(f"  restore {key_path(records.journal.path)}")
            return True
        self._keep(records, msgspec.structs.replace(known, said=said, at=now))
        if known.notify is None:
            return True
        last = next(iter(records.of(known.runbook, known.ensemble, known.inventory)), None)
        record = self._record(known, wrong)
        if last is not None and last.state in OPEN:
            record = msgspec.structs.replace(last, exit_code=record.exit_code, why=record.why)
        self._tell(records.journal, known, record, wrong)
        return True

    def blocked_without_journal(self, wrong: Exception) -> None:
        """Notify if the journal cannot be used.

        Nothing can be recorded then, so notifications are limited to the first
        minutes of each hour.
        """
        known = self._update(ScheduledFile())
        if known.notify is None or self._clock.now() % HOUR_S > FIRST_S:
            return
        self._tell(None, known, self._record(known, wrong), wrong)

    def _tell(self, journal: Journal | None, known: ScheduledFile, record: RunbookRecord, wrong: Exception) -> None:
        assert known.notify is not None  # noqa: S101 — both callers check that
        headline = f"runbook {known.runbook} on {known.ensemble} cannot run: {wrong}"
        remedy = [self._complete(line) for line in getattr(wrong, "remedy", "").splitlines()]
        notifications = self._notifications(journal)
        notifications.readdress(known.notify, known.runbook, known.ensemble, known.inventory)
        notifications.tell(known.notify, record, "blocked", headline=headline, following=remedy)
        notifications.finish()

    def _notifications(self, journal: Journal | None) -> Notifications:
        return Notifications(journal, self._clock, threading.Event(), self._say)

    def _update(self, stored: ScheduledFile) -> ScheduledFile:
        """The values from the file as it is now. If it cannot be read, the stored ones."""
        book = self.book
        read = self.read
        if book is None:
            return stored
        place = (read.ensemble, read.path) if read else (book.ensemble or stored.ensemble, stored.inventory)
        try:
            to = resolved(book.notify, os.environ) if book.notify else None
        except BadInput:
            return ScheduledFile(stored.notify, book.name, *place, sealed=stored.sealed)
        return ScheduledFile(to, book.name, *place)

    def _record(self, known: ScheduledFile, wrong: Exception) -> RunbookRecord:
        """The record of a run that never began."""
        steps = tuple(StepRecord(s.name, s.verb) for s in self.book.steps) if self.book else ()
        now = self._clock.now()
        code = int(getattr(wrong, "exit_code", 1))
        return RunbookRecord(
            secrets.token_hex(6), known.runbook, str(self.file), known.ensemble, known.inventory, "", operator_name(None),
            now, steps, State.FAILED, now, code, why=str(wrong),
        )  # fmt: skip

    def _load(self, records: Records) -> ScheduledFile:
        """`sealed` remains only if it cannot be decrypted."""
        stored = self._stored(records)
        to = unseal(stored.sealed, records.journal.path) if stored.sealed else stored.notify
        return msgspec.structs.replace(stored, notify=to, sealed="" if to else stored.sealed)

    def _stored(self, records: Records) -> ScheduledFile:
        with contextlib.suppress(msgspec.MsgspecError, ValueError, IndexError):
            return msgspec.json.decode(records.journal.documents(SCHEDULED, self._key)[0], type=ScheduledFile)
        return ScheduledFile()

    def _keep(self, records: Records, known: ScheduledFile) -> None:
        try:
            sealed = seal(known.notify, records.journal.path) if known.notify else ""
        except BadInput as error:
            self._say(f"warning: the receiver cannot be stored: {error.problem}")
            sealed = self._stored(records).sealed
        stored = msgspec.structs.replace(known, notify=None, sealed=sealed)
        records.journal.keep(SCHEDULED, self._key, msgspec.json.encode(stored))

    @property
    def _key(self) -> str:
        return str(self.file.absolute())
