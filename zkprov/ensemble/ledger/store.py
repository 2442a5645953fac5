"""The ledger: what zkprov stores in the ensemble itself, under `/zkprov`.

It also has the fence of a run. `/zkprov/run` is written before every action, with the version last
seen, so the write fails if another run has taken over.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping, Sequence, Set
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from zkprov import __version__
from zkprov.ensemble import lock
from zkprov.ensemble.acls import IMPOSSIBLE_ZNODE_VERSION
from zkprov.ensemble.ledger.approvals import LedgerApprovals
from zkprov.ensemble.ledger.protection import close_ledger, protected_since, replace_password, with_former_password
from zkprov.ensemble.ledger.requests import LedgerRequests
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.zones import Zones
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.security.acls import Identity, SuperLogin
from zkprov.model.suggestion import HISTORY, STATUS, Verb
from zkprov.model.survey.client_look import LeaverClients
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
from zkprov.stored import migrations
from zkprov.system.clock import SYSTEM_CLOCK, Clock
from zkprov.system.ids import SYSTEM_IDS, Ids

if TYPE_CHECKING:
    from kazoo.client import KazooClient
    from kazoo.recipe.lock import Lock

    from zkprov.ensemble.ensemble import Ensemble

    TakeLock = Callable[[KazooClient, str, str, float, threading.Event, Callable[[str, float], None]], Lock]

ENSEMBLE = f"{LEDGER}/ensemble"
MEMBERS = f"{LEDGER}/members"
RETIRED = f"{LEDGER}/retired"
BROKERS = f"{LEDGER}/brokers"
CLOCK = f"{LEDGER}/clock"
PAUSED = f"{LEDGER}/paused"
RUN = f"{LEDGER}/run"
LOCK = f"{LEDGER}/lock"

MAX_RUN_BYTES = 512_000
LONGEST_TEXT = 500
"""Limit for a text that a person wrote into the ledger."""
LONGEST_RUN_ID = 40
LONGEST_VERSION = 20
NO_ZNODE = -1
"""The version of a znode that does not exist."""


class RunDocument(msgspec.Struct, frozen=True):
    """`/zkprov/run`: a run with its whole plan, so that another machine can continue it. It contains no secrets.

    `holder`: the process that wrote it, which recognizes its own write after a lost connection
    `clients`: what `resume` and `abort` must know if a server that leaves cannot list its clients any more
    """

    run: str
    state: State
    head: int
    attempt: int
    who: str
    plan: Plan
    format: int = FORMAT
    zkprov: str = msgspec.field(default_factory=lambda: __version__)  # a factory keeps the version out of the schema
    holder: str = ""
    clients: LeaverClients = LeaverClients()


class _RunFormat(msgspec.Struct, frozen=True):
    """The fields of a `RunDocument` that show which zkprov can read the rest."""

    format: int = 0
    zkprov: str = ""


class FirstEntries(NamedTuple):
    """What a new ledger records about the ensemble.

    `voting`: the voters that serve now. They do not count as newcomers (R2).
    `disks`: server id → the mark on its disk
    `season_s`: the newcomer period
    `confirmed`: the voters whose disks have the configuration `live`
    `down`: the voters that do not serve now. They are not newcomers when they return with their data.
    `founding`: whether `bootstrap` is still adding the first members
    """

    live: Members
    voting: Set[int]
    disks: Mapping[int, str]
    season_s: float
    confirmed: Set[int]
    down: Set[int] = frozenset()
    founding: bool = False
    zones: Zones = MappingProxyType({})

    def member(self, server_id: int) -> MemberDocument:
        return MemberDocument(
            disk=self.disks.get(server_id, ""),
            confirmed=self.live.version if server_id in self.confirmed else 0,
            seasoned=True,
            season_s=self.season_s,
            zone=self.zones.get(server_id, ""),
        )


class LedgerSystem(NamedTuple):
    """What a ledger needs besides its client. A simulation passes in its own."""

    clock: Clock = SYSTEM_CLOCK
    ids: Ids = SYSTEM_IDS
    take_lock: TakeLock = lock.take


REAL_SYSTEM = LedgerSystem()


class Ledger:
    """Reads and writes the ledger through one kazoo client. Its methods raise what those of `LedgerRequests` do.

    Any client may read the ledger. Only identities that may change the ensemble can write it, because every znode below
    `/zkprov` is created here with such an ACL. Without credentials, any client can write it. The lock is only a
    courtesy between runs.
    """

    def __init__(  # noqa: PLR0913 - independent options, most with a default
        self,
        client: KazooClient,
        *,
        has_identity: bool,
        login: SuperLogin | None = None,
        stop: threading.Event | None = None,
        fixed: Members | None = None,
        system: LedgerSystem = REAL_SYSTEM,
    ) -> None:
        """`fixed`: the static configuration, for a server that has none in `/zookeeper/config`."""
        self._client = client
        self._requests = LedgerRequests(client, has_identity, stop, system.clock, login)
        self.approvals = LedgerApprovals(client, self._requests)
        self._static_config = fixed
        self._system = system
        self._writer_token = system.ids.token(8)
        """Written as `RunDocument.holder`, to recognize this ledger's own write after a lost connection."""
        self._run_version = NO_ZNODE
        self._lock: Lock | None = None

    @classmethod
    def of(
        cls, ensemble: Ensemble, client: KazooClient, stop: threading.Event | None = None, fixed: Members | None = None
    ) -> Ledger:
        system = LedgerSystem(ensemble.clock, ensemble.ids, ensemble.servers.take_lock)
        own = ensemble.credentials
        return cls(client, has_identity=own.has_identity, login=own.super_login, stop=stop, fixed=fixed, system=system)

    def patient_for(self, patience_s: float) -> contextlib.AbstractContextManager[None]:
        """Wait this long for each answer within the block."""
        return self._requests.patient_for(patience_s)

    def call_while_waiting(self, check: Callable[[], float]) -> None:
        """Call `check` again and again while an answer is missing. Its error ends the request.

        The time limit of a request counts from the monotonic time that `check` returns, if that is after its beginning.
        """
        self._requests.while_waiting = check

    # Permissions ------------------------------------------------------------------------------------------------------

    @property
    def acl(self) -> list[Any]:
        """The ACL of new znodes below `/zkprov`."""
        return self._requests.acl

    def restrict_acls(self, ours: Set[Identity]) -> tuple[str, ...]:
        """Correct the open ACLs that a run without credentials or another client has left. Returns the znodes that were open.

        `ours`: the identities of this zkprov. Without any, nothing can be closed.
        """
        if not ours:
            return ()
        password = self._requests.login.identity if self._requests.login else None
        with self._requests.translating_errors(LEDGER):
            return self._requests.retry(lambda: close_ledger(self._client, self.acl, ours, password))

    def find_former_passwords(self, present: Identity) -> tuple[str, ...]:
        """The znodes of `with_former_password`. `present`: the super user's password."""
        with self._requests.translating_errors(LEDGER):
            return tuple(self._requests.retry(lambda: with_former_password(self._client, present)))

    def replace_former_passwords(self, present: Identity, ours: Set[Identity]) -> None:
        """Give `present` the rights of the super user's former passwords, in the ledger and the configuration."""
        client = self._client
        with self._requests.translating_errors(LEDGER):
            self._requests.retry(lambda: replace_password(client, with_former_password(client, present), present))
        self.restrict_acls(ours)

    def check_writable(self) -> None:
        """Raises `NotAllowed` if the ledger exists, and this session may not write it. Nothing is changed."""
        from kazoo.exceptions import BadVersionError, NoNodeError

        with contextlib.suppress(BadVersionError, NoNodeError), self._requests.translating_errors(LEDGER):
            self._requests.ask(lambda: self._client.set_async(LEDGER, b"", IMPOSSIBLE_ZNODE_VERSION))

    def is_run_trusted(self, ours: Set[Identity]) -> bool:
        """Whether the run in the ledger was written after the ACLs were closed, so that only a client with rights can have written it."""
        if not ours:
            return False
        with self._requests.translating_errors(LEDGER):
            closed_at_zxid = self._requests.retry(lambda: protected_since(self._client, ours))
        run = self._requests.get(RUN)
        return closed_at_zxid is not None and run is not None and int(run.stat.mzxid) > closed_at_zxid

    # The ensemble -----------------------------------------------------------------------------------------------------

    def exists(self) -> bool:
        return self._requests.exists(ENSEMBLE)

    def ensure_created(self, first: FirstEntries) -> str:
        """Write the first entries, unless the ledger exists. Returns the ensemble's UUID."""
        document = self._read_ensemble()
        if document is None:
            self._create(first)
            document = self._read_ensemble()
        if document is None:
            raise NotHealthyError("the ledger's first entry is not there", place=ENSEMBLE, remedy=STATUS)
        return document.uuid

    def _create(self, first: FirstEntries) -> None:
        entries = {folder: b"" for folder in (LEDGER, MEMBERS, RETIRED) if not self._requests.exists(folder)}

        uuid = self._system.ids.uuid()
        entries[ENSEMBLE] = _encode(
            EnsembleDocument(uuid=uuid, founding=first.founding, down=tuple(sorted(first.down)))
        )
        for server_id in sorted(first.live.voters & first.voting):
            entries[_member_path(server_id)] = _encode(first.member(server_id))

        self._requests.commit("the ledger's first entry", create=entries)

    def _read_ensemble(self) -> EnsembleDocument | None:
        znode = self._requests.get(ENSEMBLE)
        if znode is None:
            return None
        with self._requests.translating_errors("the ledger"):
            return decode(znode.data, EnsembleDocument, ENSEMBLE)

    def end_founding(self) -> None:
        """Record that `bootstrap` has ended. Members that are added from now on are newcomers (R2)."""
        document = self._read_ensemble()
        if document is not None and document.founding:
            self._requests.put(ENSEMBLE, _encode(msgspec.structs.replace(document, founding=False)))

    def live(self) -> Members:
        """The configuration as this session's server has it, which is no older than the last write made here."""
        znode = self._requests.get(CONFIG)
        if (znode is None or not znode.data) and self._static_config is not None:
            return self._static_config

        text = znode.data.decode(errors="replace") if znode else ""
        try:
            live = membership_of(text.strip() + "\n", CONFIG)
        except ValueError as error:
            raise NotHealthyError(str(error), place=CONFIG, remedy=STATUS) from None
        if not live.servers:
            raise NotHealthyError("the configuration is empty", place=CONFIG, remedy=STATUS)
        return live

    def now_ms(self) -> int:
        """The ensemble's own clock: the mtime of a new write."""
        stat = self._requests.put(CLOCK, b"")
        if stat is not None:
            return int(stat.mtime)
        # The znode was created just now, and the answer to a creation has no stat.
        znode = self._requests.get(CLOCK)
        return int(znode.stat.mtime) if znode else 0

    # Members ----------------------------------------------------------------------------------------------------------

    def add_member(self, server_id: int, member: LedgerMember) -> None:
        """Record a new voter, or one with a new disk. Its newcomer period begins when the znode is created."""
        path = _member_path(server_id)
        former_entry = path if self._requests.exists(path) else None
        self._requests.commit(path, delete=former_entry, create={path: _encode_member(member)})

    def update_member(self, server_id: int, member: LedgerMember) -> None:
        """Update what is known about a voter. Its newcomer period does not begin again."""
        self._requests.put(_member_path(server_id), _encode_member(member))

    def update_members(self, members: Mapping[int, LedgerMember]) -> None:
        """Like `update_member`, in one transaction. Nothing is changed if a voter has no entry any more."""
        entries = {_member_path(server_id): _encode_member(members[server_id]) for server_id in sorted(members)}
        if entries:
            self._requests.commit("what is known of the voters", change=entries)

    def remove_member(self, server_id: int) -> None:
        self._requests.delete(_member_path(server_id))

    def retire(self, retired: Retired) -> None:
        self._requests.put(f"{RETIRED}/{retired.id}", _encode(RetiredDocument.of(retired)))

    def clear_retired(self, server_id: int) -> None:
        """Raises `NotHealthyError` if a client has created znodes below the entry."""
        path = f"{RETIRED}/{server_id}"
        znode = self._requests.get(path)
        if znode is not None and znode.stat.numChildren:
            problem = "it has children, which zkprov did not write"
            raise NotHealthyError(problem, place=path, remedy=how_to_delete_manually(path))
        self._requests.delete(path)

    def keep_brokers(self, brokers: Sequence[RegisteredBroker]) -> None:
        """Record the Kafka brokers that must restart after the repair of a split."""
        self._requests.put(BROKERS, _encode(BrokersDocument(brokers=tuple(brokers))))

    # The pause --------------------------------------------------------------------------------------------------------

    def pause(self, reason: str) -> None:
        self._requests.put(PAUSED, reason.encode())

    def unpause(self) -> bool:
        """Returns whether changes were paused."""
        was_paused = self.paused() is not None
        self._requests.delete(PAUSED)
        return was_paused

    def paused(self) -> str | None:
        """The reason for the pause; None if changes are not paused."""
        znode = self._requests.get(PAUSED)
        if znode is None:
            return None
        return printable(znode.data[:LONGEST_TEXT].decode(errors="replace"))

    # The run and its fence --------------------------------------------------------------------------------------------

    def read_run(self) -> RunDocument | None:
        """The run in the ledger, whatever its state. Raises `ZkprovError` if this zkprov cannot read it.

        Also remembers the znode's version: the next `claim` succeeds only if the znode still has it.
        """
        znode = self._requests.get(RUN)
        if znode is None:
            self._run_version = NO_ZNODE
            return None
        self._run_version = int(znode.stat.version)
        if not znode.data:
            return None

        try:
            return decode_run(znode.data)
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            remedy = f"it blocks all changes; {how_to_clear(RUN)}"
            raise ZkprovError(f"cannot be read: {error}", place=RUN, remedy=remedy) from None

    def claim(self, document: RunDocument) -> None:
        """Write this run to `/zkprov/run`. Raises `BusyError` if another run has written there in the meantime.

        "In the meantime" is since the last `read_run` or write of this ledger.
        """
        data = msgspec.json.encode(msgspec.structs.replace(document, holder=self._writer_token, format=FORMAT))
        if len(data) > MAX_RUN_BYTES:
            problem = f"the plan needs {len(data)} bytes; a znode holds {MAX_RUN_BYTES}"
            raise ZkprovError(problem, remedy="plan fewer hosts at once")

        # A server closes the connection of a request that is too large, which looks like any lost connection.
        remedy = Verb.STATUS.suggest(purpose=f"if all is well: jute.maxbuffer of the servers must be above {len(data)}")
        with self._requests.translating_errors("the run's entry", remedy):
            self._write_run_until_known(data)

    def _write_run_until_known(self, data: bytes) -> None:
        """After an error, read the znode to see whether the write has arrived. If not, write again."""
        from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError

        began = self._system.clock.monotonic()
        while True:
            try:
                self._write_run(data)
                return
            except lock.lost_connection_errors():
                if self._requests.is_too_late(began):
                    raise
            except (BadVersionError, NodeExistsError, NoNodeError):
                pass  # the cause is another run, or an earlier attempt of this one
            if self._was_written(data):
                return

    def _write_run(self, data: bytes) -> None:
        """One attempt, which fails if the znode has changed since this ledger last saw it."""
        if self._run_version == NO_ZNODE:
            self._requests.ask(lambda: self._client.create_async(RUN, data, self.acl, makepath=True), once=True)
            self._run_version = 0
        else:
            stat = self._requests.ask(lambda: self._client.set_async(RUN, data, self._run_version), once=True)
            self._run_version = int(stat.version)

    def _was_written(self, data: bytes) -> bool:
        """Whether the run's znode has `data`. Raises `BusyError` if another run has written it."""
        znode = self._requests.get(RUN)
        version = NO_ZNODE if znode is None else int(znode.stat.version)
        if znode is not None and _holder_of(znode.data) == self._writer_token:
            self._run_version = version
            return znode.data == data
        if version != self._run_version:
            raise BusyError("another run began at the same time", place=RUN, remedy=HISTORY)
        return False

    def advance(self, document: RunDocument) -> None:
        """The same write as `claim`, for a run in progress. So it raises `InterruptedRun` if another zkprov has written there."""
        try:
            self.claim(document)
        except BusyError:
            raise InterruptedRun(
                "this run was taken over by another zkprov, so this one stops",
                place=RUN,
                remedy=HISTORY,
            ) from None

    def forget_runs(self) -> None:
        """Delete the run, the lock, the pause and the brokers to restart. In restored data, they are out of date."""
        for holder in self._requests.children(LOCK):
            self._requests.delete(f"{LOCK}/{holder}")
        for path in (RUN, PAUSED, BROKERS):
            self._requests.delete(path)

    def has_any_znode(self) -> bool:
        """Whether `/zkprov` exists, if only with the lock or the canary's znodes."""
        return self._requests.exists(LEDGER)

    def erase(self) -> None:
        """Delete `/zkprov` with all below it, the lock last. Raises `NotHealthyError` if another client keeps writing there."""
        # without its first entry, no survey reads what an interruption leaves
        self._requests.delete(ENSEMBLE)
        for name in sorted(self._requests.children(LEDGER), key=lambda name: f"{LEDGER}/{name}" == LOCK):
            self._requests.delete_tree(f"{LEDGER}/{name}")
        self._requests.delete(LEDGER)

    # The lock ---------------------------------------------------------------------------------------------------------

    def lock(self, who: str, wait_s: float, stop: threading.Event, meanwhile: Callable[[str, float], None]) -> None:
        """Take the courtesy lock, and wait up to `wait_s` seconds for it. See `lock.take`."""
        self._create_lock()
        with self._requests.translating_errors("the lock"):
            self._lock = self._system.take_lock(self._client, LOCK, who, wait_s, stop, meanwhile)

    def _create_lock(self) -> None:
        """Create the lock's znode with the right ACL. kazoo's lock would create it open to every client."""
        from kazoo.exceptions import NodeExistsError

        if not self._requests.exists(LOCK):
            with self._requests.translating_errors(LOCK), contextlib.suppress(NodeExistsError):
                self._requests.ask(lambda: self._client.create_async(LOCK, b"", self.acl, makepath=True))
        self._client.default_acl = self.acl

    def unlock(self) -> None:
        if self._lock is not None:
            lock.give_back(self._client, self._lock)
            self._lock = None


def _member_path(server_id: int) -> str:
    return f"{MEMBERS}/{server_id}"


def _encode(document: Document) -> bytes:
    return msgspec.structs.replace(document, zkprov=__version__).encode()


def _encode_member(member: LedgerMember) -> bytes:
    return _encode(MemberDocument.of(member))


def decode_run(data: bytes) -> RunDocument:
    """Any client may have written `data`, so the texts that zkprov prints are cut and made printable."""
    _check_format(msgspec.json.decode(data, type=_RunFormat))

    stored = msgspec.json.decode(data, type=dict)
    document = msgspec.convert(migrations.with_plan(stored), RunDocument, str_keys=True)
    if not 0 <= document.attempt <= MOST_ATTEMPTS:
        raise ValueError("no run has so many attempts")
    sessions = {
        session: msgspec.structs.replace(connection, host=printable(connection.host)[:LONGEST_TEXT])
        for session, connection in document.clients.sessions.items()
    }
    return msgspec.structs.replace(
        document,
        run=printable(document.run)[:LONGEST_RUN_ID],
        who=printable(document.who)[:LONGEST_TEXT],
        clients=msgspec.structs.replace(document.clients, sessions=sessions),
    )


def _check_format(run: _RunFormat) -> None:
    if run.format > FORMAT:
        writer = plain_name(run.zkprov[:LONGEST_VERSION])
        raise ZkprovError(
            f"written by zkprov {writer} in format {run.format}; this zkprov reads formats up to {FORMAT}",
            place=RUN,
            remedy=f"resume it with zkprov {writer}",
        )


def _holder_of(data: bytes) -> str:
    """The process that wrote a run's entry; empty if that cannot be read."""
    try:
        holder = msgspec.json.decode(data, type=dict).get("holder", "")
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return ""
    return holder if isinstance(holder, str) else ""
