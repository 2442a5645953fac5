"""Requests for approval in the ledger, where an operator on another machine can answer them.

Each request is a znode `/zkprov/approval-<id>`, and the answer is written into the same znode. They have no folder of
their own, because a client could have created that while the ledger was open.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Set
from typing import TYPE_CHECKING, NamedTuple

import msgspec

from zkprov.ensemble import acls
from zkprov.ensemble.ledger.protection import protected_since
from zkprov.ensemble.ledger.requests import LedgerRequests, LedgerZnode
from zkprov.model.approval import Approval, ApprovalRequest
from zkprov.model.errors import BadInput, StaleError
from zkprov.model.security.acls import Identity, is_open
from zkprov.model.suggestion import Verb
from zkprov.model.text.printable import printable

if TYPE_CHECKING:
    from kazoo.client import KazooClient

PREFIX = "approval-"
REQUEST_ID = re.compile("[0-9a-f]{12}")
FORMAT = 1
MAX_BYTES = 512_000
MOST_REQUESTS = 100
"""How many requests are read from one ledger."""
KEPT_S = 90 * 86400.0
"""How long an answered request stays after its time limit. Its runbook may read it only in a much later window."""


class ApprovalDocument(msgspec.Struct, frozen=True):
    """`/zkprov/approval-<id>`."""

    request: ApprovalRequest
    answer: Approval | None = None
    format: int = FORMAT


class ApprovalEntry(NamedTuple):
    """A request as the ledger has it. `written_at`: the time of its last write, by the ensemble's clock."""

    request: ApprovalRequest
    answer: Approval | None
    version: int
    created_zxid: int
    written_at: float


class LedgerApprovals:
    """The requests in one ledger. Its methods raise what those of `LedgerRequests` do."""

    def __init__(self, client: KazooClient, requests: LedgerRequests) -> None:
        self._client = client
        self._requests = requests

    def read(self, request_id: str) -> ApprovalEntry | None:
        """None if there is no such request, or if its znode has something else."""
        znode = self._requests.get(path_of(request_id))
        entry = None if znode is None else _entry_of(znode)
        return entry if entry is not None and entry.request.id == request_id else None

    def find(self, request_id: str) -> list[ApprovalEntry]:
        """The request with this id, as an operator has typed it. For an empty id, all requests."""
        if not request_id:
            return self.all()
        entry = self.read(request_id) if REQUEST_ID.fullmatch(request_id) else None
        return [] if entry is None else [entry]

    def all(self) -> list[ApprovalEntry]:
        names = self._requests.children(acls.LEDGER)
        ids = [name.removeprefix(PREFIX) for name in sorted(names) if name.startswith(PREFIX)]
        valid_ids = [request_id for request_id in ids if REQUEST_ID.fullmatch(request_id)]
        entries = [self.read(request_id) for request_id in valid_ids[:MOST_REQUESTS]]
        return [entry for entry in entries if entry is not None]

    def publish(self, request: ApprovalRequest) -> None:
        """Create the request's znode, in place of any that has its name. Raises `BadInput` if it is too large."""
        from kazoo.exceptions import NodeExistsError

        path = path_of(request.id)
        data = msgspec.json.encode(ApprovalDocument(request))
        if len(data) > MAX_BYTES:
            raise BadInput(f"the request needs {len(data)} bytes; a znode holds {MAX_BYTES}", place=path)
        self._requests.delete(path)
        # after a lost connection, the request is sent twice
        with contextlib.suppress(NodeExistsError), self._requests.translating_errors(path):
            self._requests.ask(lambda: self._client.create_async(path, data, self._requests.acl, makepath=True))

    def withdraw(self, request_id: str) -> None:
        self._requests.delete(path_of(request_id))

    def remove_expired(self, now: float) -> None:
        """Delete the requests that runbooks have left behind."""
        for entry in self.all():
            kept_s = 0.0 if entry.answer is None else KEPT_S
            if now > entry.request.until + kept_s:
                self.withdraw(entry.request.id)

    def answer(self, entry: ApprovalEntry, answer: Approval) -> None:
        """Raises `StaleError` if the znode has changed since `entry` was read, so the first answer counts."""
        from kazoo.exceptions import BadVersionError, NoNodeError

        path = path_of(entry.request.id)
        data = msgspec.json.encode(ApprovalDocument(entry.request, answer))
        try:
            with self._requests.translating_errors(path):
                self._requests.ask(lambda: self._client.set_async(path, data, entry.version))
        except (BadVersionError, NoNodeError):
            # after a lost connection, the write was sent twice
            now = self.read(entry.request.id)
            if now is None or now.answer != answer:
                problem = "the request was withdrawn or replaced in the meantime"
                if now is not None and now.answer is not None:
                    problem = f"the request was already {now.answer.verdict} by {printable(now.answer.who)}"
                raise StaleError(problem, place=path, remedy=Verb.RUNBOOK_APPROVE.suggest(dry_run=True)) from None

    def is_closed(self, ours: Set[Identity]) -> bool:
        """Whether only identities with rights can create a request. `ours`: the identities of this zkprov."""
        return self._closed_at_zxid(ours) is not None

    def is_trusted(self, entry: ApprovalEntry, ours: Set[Identity]) -> bool:
        """Whether only an identity with rights can have written the entry.

        Its ACL alone proves nothing: a client that could create the znode has chosen that too.
        """
        closed_at_zxid = self._closed_at_zxid(ours)
        return closed_at_zxid is not None and entry.created_zxid > closed_at_zxid and not self.is_open(entry)

    def is_open(self, entry: ApprovalEntry) -> bool:
        """Whether any client can write the entry now. One that was deleted counts as open."""
        from kazoo.exceptions import NoNodeError

        path = path_of(entry.request.id)
        try:
            with self._requests.translating_errors(path):
                acl, _ = self._requests.ask(lambda: self._client.get_acls_async(path))
        except NoNodeError:
            return True
        return is_open(acls.acl_of(acl))

    def _closed_at_zxid(self, ours: Set[Identity]) -> int | None:
        if not ours:
            return None
        with self._requests.translating_errors(acls.LEDGER):
            return self._requests.retry(lambda: protected_since(self._client, ours))


def path_of(request_id: str) -> str:
    return f"{acls.LEDGER}/{PREFIX}{request_id}"


def _entry_of(znode: LedgerZnode) -> ApprovalEntry | None:
    """None for what zkprov did not write, and for a newer format."""
    try:
        document = msgspec.json.decode(znode.data, type=ApprovalDocument)
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return None
    if document.format > FORMAT:
        return None
    stat = znode.stat
    return ApprovalEntry(document.request, document.answer, int(stat.version), int(stat.czxid), stat.mtime / 1000)
