"""Keeps the undelivered notifications of runbooks in the journal, so that a later process can send them."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterator

import msgspec

from zkprov.engine.journal.store import Journal
from zkprov.model.errors import BadInput, ZkprovError
from zkprov.notify.outbox import Outbox, Waiting
from zkprov.notify.receiver import Receiver
from zkprov.runbooks.notification import message_of
from zkprov.runbooks.sealed_receiver import fingerprint, migrated, seal, unseal
from zkprov.system.file_locks import try_lock

KIND = "notification"


class Unsent(msgspec.Struct, frozen=True, omit_defaults=True):
    """An undelivered notification in the journal.

    `sealed`: its encrypted receiver.
    `owner`: the runbook and its ensemble, if the receiver is the runbook's own `notify`.
    """

    key: str
    at: float
    body: str
    sealed: str
    owner: str = ""


def unsent(journal: Journal) -> list[Unsent]:
    """All undelivered notifications, oldest first. Those in the format of a newer zkprov are left to that."""
    entries = []
    for document in journal.documents(KIND):
        with contextlib.suppress(msgspec.MsgspecError, ValueError, BadInput):
            entries.append(msgspec.json.decode(migrated(document, journal.path), type=Unsent))
    return entries


class JournalOutbox(Outbox):
    """Several processes may use it, but only one at a time sends to a receiver.

    If the journal cannot be written, for example on a full disk, there is even more reason to notify. The notification
    then waits in memory.
    """

    def __init__(self, journal: Journal, warn: Callable[[str], None]) -> None:
        super().__init__()
        self._journal = journal
        self._warn = warn
        self._removed: set[str] = set()
        """Keys that must not be sent again, even if the journal could not delete them."""

    def add(self, notification: Waiting) -> None:
        try:
            self._store(notification)
        except ZkprovError as error:
            self._warn(f"a notification cannot be stored\n{error.problem}")
            super().add(notification)

    def remove(self, notification: Waiting) -> None:
        super().remove(notification)
        self._removed.add(notification.key)
        with contextlib.suppress(ZkprovError):
            self._journal.drop(KIND, notification.key)

    def waiting(self) -> list[Waiting]:
        return sorted([*self.stored(), *super().waiting()], key=lambda notification: notification.key)

    def stored(self) -> list[Waiting]:
        """Those in the journal; none if it cannot be read, which its other users report."""
        try:
            return [
                self._decrypted(notification)
                for notification in unsent(self._journal)
                if notification.key not in self._removed
            ]
        except ZkprovError:
            return []

    def readdress(self, owner: str, to: Receiver) -> None:
        """Give the notifications of `owner` the receiver that its runbook names now."""
        for notification in self.stored():
            if notification.owner == owner and notification.to != to:
                with contextlib.suppress(ZkprovError):
                    self._store(msgspec.structs.replace(notification, to=to))

    @contextlib.contextmanager
    def exclusive(self, to: Receiver) -> Iterator[bool]:
        lock = f"{self._journal.path}.sending-{fingerprint(to, self._journal.path)}"
        try:
            descriptor = os.open(lock, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError:
            # a notification that arrives twice is better than none
            yield True
            return
        try:
            yield _may_send(descriptor)
        finally:
            os.close(descriptor)

    def _store(self, notification: Waiting) -> None:
        assert notification.to is not None  # noqa: S101 — only a stored receiver can be unreadable
        sealed = seal(notification.to, self._journal.path)
        stored = Unsent(
            key=notification.key,
            at=notification.at,
            body=notification.message.body.decode(),
            owner=notification.owner,
            sealed=sealed,
        )
        self._journal.keep(KIND, notification.key, msgspec.json.encode(stored))

    def _decrypted(self, notification: Unsent) -> Waiting:
        return Waiting(
            key=notification.key,
            at=notification.at,
            to=unseal(notification.sealed, self._journal.path),
            message=message_of(notification.body.encode()),
            owner=notification.owner,
        )


def _may_send(lock: int) -> bool:
    """Take the lock. False only if another process has it, because a notification must not fail for lack of locks."""
    try:
        return try_lock(lock)
    except OSError:
        return True
