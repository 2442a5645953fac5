"""The ledger: what zkprov stores in the ensemble itself, under `/zkprov`.

It also has the fence of a run. `/zkprov/run` is written before every action, with the version last
seen, so the write fails if another run has taken over.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping, Sequence, Set
from typing import TYPE_CHECKING

import msgspec

from zkprov import __version__
from zkprov.ensemble import lock
from zkprov.ensemble.ledger.protection import close_ledger, protected_since
from zkprov.ensemble.ledger.requests import LedgerRequests
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.security.acls import Identity
from zkprov.model.survey.ledger_entries import LedgerMember, Retired, how_to_clear, how_to_delete_manually
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import plain_name
from zkprov.observe.four_letter_words import membership_of
from zkprov.observe.znodes import (
    CONFIG,
    LEDGER,
    BrokersDocument,
    Document,
    EnsembleDocument,
    MemberDocument,
    RetiredDocument,
    decode,
)
from zkprov.plan.bounds import MOST_ATTEMPTS
from zkprov.plan.plan import FORMAT, Plan
from zkprov.plan.run_state import State
from zkprov.system.clock import SYSTEM_CLOCK, Clock
from zkprov.system.ids import SYSTEM_IDS, Ids

if TYPE_CHECKING:
    from kazoo.client import KazooClient
    from kazoo.recipe.lock import Lock

    from zkprov.ensemble.ensemble import Ensemble

    TakeLock = Callable[[KazooClient, str, str, float, threading.Event, Callable[[str, float], None]], Lock]

MAX_RUN_BYTES = 512_000
RUN = f"{LEDGER}/run"
LOCK = f"{LEDGER}/lock"
LONGEST_TEXT = 500
"""Limit for a text that a person wrote into the ledger."""


class RunDocument(msgspec.Struct, frozen=True):
    """`/zkprov/run`: a run with its whole plan, so that another machine can continue it. It contains no secrets.

    `format`: the format of the plan
    `holder`: the process that wrote it, which recognizes its own write after a lost connection
    """

    run: str
    state: State
    head: int
    attempt: int
    who: str
    plan: Plan
    format: int = 1
    zkprov: str = msgspec.field(default_factory=lambda: __version__)  # a factory keeps the version out of the schema
    holder: str = ""


class _Head(msgspec.Struct, frozen=True):
    """The fields that show which zkprov can read the rest."""

    format: int = 0
    zkprov: str = ""


class Ledger(LedgerRequests):
    """Writes the ledger through one kazoo client.

    Any client may read the ledger. Only identities that may change the ensemble can write it, because every znode below
    `/zkprov` is created here with such an ACL. Without credentials, any client can write it. The lock is only a
    courtesy between runs.

    `fixed`: the configuration of an ensemble with servers before 3.5, where it can neither be read from memory nor
    changed.
    """

    def __init__(
        self,
        client: KazooClient,
        is_known: bool,
        stop: threading.Event | None = None,
        fixed: Members | None = None,
        *,
        clock: Clock = SYSTEM_CLOCK,
        ids: Ids = SYSTEM_IDS,
        take_lock: TakeLock = lock.take,
    ) -> None:
        super().__init__(client, is_known, stop, clock)
        self._ids = ids
        self._take_lock = take_lock
        self._fixed = fixed
        self._run_version = -1
        self._holder = ids.token(8)
        self._lock: Lock | None = None

    @classmethod
    def of(
        cls, ensemble: Ensemble, client: KazooClient, stop: threading.Event | None = None, fixed: Members | None = None
    ) -> Ledger:
        """The ledger of `ensemble`, through one of its clients."""
        take_lock = ensemble.servers.take_lock
        return cls(
            client,
            ensemble.credentials.has_identity,
            stop,
            fixed,
            clock=ensemble.clock,
            ids=ensemble.ids,
            take_lock=take_lock,
        )

    def close_to_others(self, ours: Set[Identity]) -> tuple[str, ...]:
        """Correct open ACLs, left by an older release or by another client that created the ledger. Returns the znodes
        that were open.

        `ours`: the identities of this zkprov. Without any, nothing can be closed.
        """
        if not ours:
            return ()
        with self._translating_errors(LEDGER):
            return self._retry(lambda: close_ledger(self._client, self.acl, ours))

    def is_protected(self, ours: Set[Identity]) -> bool:
        """Whether only an identity with rights can have written the run in the ledger."""
        if not ours:
            return False
        with self._translating_errors(LEDGER):
            since = self._retry(lambda: protected_since(self._client, ours))
        found = self._get(RUN)
        return since is not None and found is not None and int(found[1].mzxid) > since

    def ensure(
        self,
        live: Members,
        voting: Set[int],
        disks: Mapping[int, str],
        season_s: float,
        *,
        confirmed: Set[int],
        founding: bool = False,
        down: Set[int] = frozenset(),
    ) -> str:
        """The ensemble's UUID. If there is no ledger, its first entries are written now, in one transaction.

        `voting`: the voters that serve now. They do not count as newcomers (R2). `confirmed`: voters whose disks have
        the live configuration. `down`: voters that do not serve now. They are no newcomers when they return with their
        data.
        """
        path = f"{LEDGER}/ensemble"
        if self._get(path) is None:
            entries = [(LEDGER, b""), (f"{LEDGER}/members", b""), (f"{LEDGER}/retired", b"")]
            entries = [(p, data) for p, data in entries if self._get(p) is None]
            document = EnsembleDocument(uuid=self._ids.uuid(), founding=founding, down=tuple(sorted(down)))
            entries.append((path, _encoded(document)))
            for server_id in sorted(live.voters & voting):
                entry = MemberDocument(
                    disk=disks.get(server_id, ""),
                    confirmed=live.version if server_id in confirmed else 0,
                    seasoned=True,
                    season_s=season_s,
                )
                entries.append((f"{LEDGER}/members/{server_id}", _encoded(entry)))
            self._commit("the ledger's first entry", create=entries)
        found = self._get(path)
        if found is None:
            raise NotHealthyError("the ledger's first entry is not there", place=path, remedy="zkprov status")
        with self._translating_errors("the ledger"):
            return decode(found[0], EnsembleDocument, path).uuid

    def end_founding(self) -> None:
        """Record that `bootstrap` has ended. Members that are added from now on are newcomers (R2)."""
        path = f"{LEDGER}/ensemble"
        found = self._get(path)
        if found is None:
            return
        with self._translating_errors("the ledger"):
            document = decode(found[0], EnsembleDocument, path)
        if document.founding:
            self._put(path, _encoded(msgspec.structs.replace(document, founding=False)))

    def live(self) -> Members:
        """The configuration as this session's server has it, which is no older than the last write made here."""
        found = self._get(CONFIG)
        if found is None and self._fixed is not None:
            return self._fixed
        try:
            live = membership_of((found[0] if found else b"").decode(errors="replace").strip() + "\n", CONFIG)
        except ValueError as error:
            raise NotHealthyError(str(error), place=CONFIG, remedy="zkprov status") from None
        if not live.servers:
            raise NotHealthyError("the configuration is empty", place=CONFIG, remedy="zkprov status")
        return live

    def now_ms(self) -> int:
        """The ensemble's own clock: the mtime of a new write."""
        written = self._put(f"{LEDGER}/clock", b"")
        if written is None:
            found = self._get(f"{LEDGER}/clock")
            written = found[1] if found else None
        return int(written.mtime) if written else 0

    def add_member(self, server_id: int, member: LedgerMember) -> None:
        """Record a new voter, or one with a new disk. Its newcomer period begins when the znode is created."""
        path = f"{LEDGER}/members/{server_id}"
        data = _encoded(MemberDocument.of(member))
        self._commit(path, create=[(path, data)], delete=path if self._get(path) is not None else "")

    def update_member(self, server_id: int, member: LedgerMember) -> None:
        """Update what is known about a voter. Since when it votes does not change."""
        self._put(f"{LEDGER}/members/{server_id}", _encoded(MemberDocument.of(member)))

    def update_members(self, members: Mapping[int, LedgerMember]) -> None:
        """Like `update_member`, in one transaction. Nothing is changed if a voter has no entry any more."""
        entries = [(f"{LEDGER}/members/{i}", _encoded(MemberDocument.of(m))) for i, m in sorted(members.items())]
        if entries:
            self._commit("what is known of the voters", change=entries)

    def remove_member(self, server_id: int) -> None:
        self._delete(f"{LEDGER}/members/{server_id}")

    def retire(self, retired: Retired) -> None:
        self._put(f"{LEDGER}/retired/{retired.id}", _encoded(RetiredDocument.of(retired)))

    def clear_retired(self, server_id: int) -> None:
        """Raises `NotHealthyError` if a client has created znodes below the entry."""
        path = f"{LEDGER}/retired/{server_id}"
        found = self._get(path)
        if found is not None and found[1].numChildren:
            what = "it has children, which zkprov did not write"
            raise NotHealthyError(what, place=path, remedy=how_to_delete_manually(path))
        self._delete(path)

    def keep_brokers(self, brokers: Sequence[RegisteredBroker]) -> None:
        """Record the Kafka brokers that must restart after the repair of a split."""
        self._put(f"{LEDGER}/brokers", _encoded(BrokersDocument(brokers=tuple(brokers))))

    def pause(self, reason: str) -> None:
        self._put(f"{LEDGER}/paused", reason.encode())

    def unpause(self) -> bool:
        """Returns whether it was paused."""
        was = self.paused() is not None
        self._delete(f"{LEDGER}/paused")
        return was

    def paused(self) -> str | None:
        found = self._get(f"{LEDGER}/paused")
        return None if found is None else printable(found[0][:LONGEST_TEXT].decode(errors="replace"))

    def forget_runs(self) -> None:
        """Delete the run, the lock, the pause and the brokers to restart. In restored data, they are those of the past."""
        from kazoo.exceptions import NoNodeError

        with self._translating_errors(LOCK), contextlib.suppress(NoNodeError):
            for holder in self._answer(lambda: self._client.get_children_async(LOCK)):
                self._delete(f"{LOCK}/{holder}")
        for path in (RUN, f"{LEDGER}/paused", f"{LEDGER}/brokers"):
            self._delete(path)

    def read_run(self) -> RunDocument | None:
        """The run in the ledger, whatever its state. Raises `ZkprovError` if this zkprov cannot read it."""
        found = self._get(RUN)
        if found is None or not found[0]:
            return None
        self._run_version = int(found[1].version)
        try:
            head = msgspec.json.decode(found[0], type=_Head)
            if head.format > FORMAT:
                writer = plain_name(head.zkprov[:20])
                raise ZkprovError(
                    f"written by zkprov {writer} in format {head.format}; this zkprov reads formats up to {FORMAT}",
                    place=RUN,
                    remedy=f"resume it with zkprov {writer}",
                )
            run = msgspec.json.decode(found[0], type=RunDocument)
            if not 0 <= run.attempt <= MOST_ATTEMPTS:
                raise ValueError("no run has so many attempts")
            return msgspec.structs.replace(run, run=printable(run.run)[:40], who=printable(run.who)[:LONGEST_TEXT])
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            remedy = f"it blocks all changes; {how_to_clear(RUN)}"
            raise ZkprovError(f"cannot be read: {error}", place=RUN, remedy=remedy) from None

    def claim(self, document: RunDocument) -> None:
        """Write this run to `/zkprov/run`. Raises `BusyError` if another run has written there in the meantime."""
        from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError

        data = msgspec.json.encode(msgspec.structs.replace(document, holder=self._holder, format=document.plan.format))
        if len(data) > MAX_RUN_BYTES:
            what = f"the plan needs {len(data)} bytes; a znode holds {MAX_RUN_BYTES}"
            raise ZkprovError(what, remedy="plan fewer hosts at once")
        began = self._clock.monotonic()
        # a server closes the connection of a request that is too large
        remedy = f"zkprov status  if all is well: jute.maxbuffer of the servers must be above {len(data)}"
        with self._translating_errors("the run's entry", remedy):
            while True:
                try:
                    if self._run_version < 0:
                        self._answer(lambda: self._client.create_async(RUN, data, self.acl, makepath=True), once=True)
                        self._run_version = 0
                    else:
                        written = self._answer(lambda: self._client.set_async(RUN, data, self._run_version), once=True)
                        self._run_version = int(written.version)
                    return
                except lock.lost_connection_errors():
                    if self._is_too_late(began):
                        raise
                except (BadVersionError, NodeExistsError, NoNodeError):
                    pass
                if self._was_written(data):
                    return

    def _was_written(self, data: bytes) -> bool:
        """Whether `data` was written, after an answer that was lost or was an error."""
        found = self._get(RUN)
        version = -1 if found is None else int(found[1].version)
        if found is not None and _holder_of(found[0]) == self._holder:
            self._run_version = version
            return found[0] == data
        if version != self._run_version:
            raise BusyError("another run began at the same time", place=RUN, remedy="zkprov history")
        return False

    def advance(self, document: RunDocument) -> None:
        """Check the fence by writing it, before every action. Raises `InterruptedRun` if another zkprov has the run."""
        try:
            self.claim(document)
        except BusyError:
            raise InterruptedRun(
                "this run was taken over by another zkprov, so this one stops",
                place=RUN,
                remedy="zkprov history",
            ) from None

    def lock(self, who: str, wait_s: float, stop: threading.Event, meanwhile: Callable[[str, float], None]) -> None:
        """Take the courtesy lock, and wait up to `wait_s` seconds for it. See `lock.take`."""
        self._create_lock()
        with self._translating_errors("the lock"):
            self._lock = self._take_lock(self._client, LOCK, who, wait_s, stop, meanwhile)

    def _create_lock(self) -> None:
        """Create the lock's znode with the right ACL. kazoo's lock would create it open to every client."""
        from kazoo.exceptions import NodeExistsError

        if self._get(LOCK) is None:
            with self._translating_errors(LOCK), contextlib.suppress(NodeExistsError):
                self._answer(lambda: self._client.create_async(LOCK, b"", self.acl, makepath=True))
        self._client.default_acl = self.acl

    def unlock(self) -> None:
        if self._lock is not None:
            lock.give_back(self._client, self._lock)
            self._lock = None


def _encoded(document: Document) -> bytes:
    return msgspec.structs.replace(document, zkprov=__version__).encode()


def _holder_of(data: bytes) -> str:
    """The process that wrote a run's entry; empty if that cannot be read."""
    try:
        holder = msgspec.json.decode(data, type=dict).get("holder", "")
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return ""
    return holder if isinstance(holder, str) else ""
