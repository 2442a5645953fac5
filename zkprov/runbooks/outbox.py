"""Keeps the undelivered notifications of runbooks in the journal, so that a later process can send them."""

from __future__ import annotations

import contextlib
import fcntl
import os
from collections.abc import Callable, Iterator

import msgspec

from zkprov.engine.journal.store import Journal
from zkprov.model.errors import ZkprovError
from zkprov.runbooks.notification import message_of
from zkprov.runbooks.sealed_receiver import fingerprint, seal, unseal
from zkprov.system.notify.outbox import Outbox, Waiting
from zkprov.system.notify.receiver import Receiver

KIND = "notification"


class Unsent(msgspec.Struct, frozen=True, omit_defaults=True):
    """An undelivered notification in the journal.

    `sealed`: its encrypted receiver. Earlier releases stored `to` instead, and skip an entry without it.
    `owner`: the runbook and its ensemble, if the receiver is the runbook's own `notify`.
    """

    key: str
    at: float
    body: str
    owner: str = ""
    sealed: str = ""
    to: Receiver | None = None


def unsent(journal: Journal) -> list[Unsent]:
    """All undelivered notifications, oldest first. Those in the format of a newer zkprov are left to that."""
    found = []
    for document in journal.documents(KIND):
        with contextlib.suppress(msgspec.MsgspecError, ValueError):
            found.append(msgspec.json.decode(document, type=Unsent))
    return [one for one in found if one.sealed or one.to]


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

    def add(self, one: Waiting) -> None:
        try:
            self._store(one)
        except ZkprovError as error:
            self._warn(f"a notification cannot be stored\n{error.problem}")
            super().add(one)

    def remove(self, one: Waiting) -> None:
        super().remove(one)
        self._removed.add(one.key)
        with contextlib.suppress(ZkprovError):
            self._journal.drop(KIND, one.key)

    def waiting(self) -> list[Waiting]:
        return sorted([*self.stored(), *super().waiting()], key=lambda one: one.key)

    def stored(self) -> list[Waiting]:
        """Those in the journal; none if it cannot be read, which its other users report."""
        try:
            return [self._opened(one) for one in unsent(self._journal) if one.key not in self._removed]
        except ZkprovError:
            return []

    def readdress(self, owner: str, to: Receiver) -> None:
        """Give the notifications of `owner` the receiver that its runbook names now."""
        for one in self.stored():
            if one.owner == owner and one.to != to:
                with contextlib.suppress(ZkprovError):
                    self._store(msgspec.structs.replace(one, to=to))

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
            yield _try_lock(descriptor)
        finally:
            os.close(descriptor)

    def _store(self, one: Waiting) -> None:
        assert one.to is not None  # noqa: S101 — only a stored receiver can be unreadable
        stored = Unsent(one.key, one.at, one.message.body.decode(), one.owner, seal(one.to, self._journal.path))
        self._journal.keep(KIND, one.key, msgspec.json.encode(stored))

    def _opened(self, one: Unsent) -> Waiting:
        to = one.to or unseal(one.sealed, self._journal.path)
        return Waiting(one.key, one.at, to, message_of(one.body.encode()), one.owner)


def _try_lock(descriptor: int) -> bool:
    """False if another process has the lock."""
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return not isinstance(error, BlockingIOError)
    return True
