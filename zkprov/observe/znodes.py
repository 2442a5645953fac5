"""Reads what one server's tree says: its configuration, the identity of its history, and zkprov's ledger.

The ledger's documents are defined here, also for the code that writes them.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, NamedTuple, Self, TypeVar

import msgspec

from zkprov.connect.dial import Dialer, QuestionFailed
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.cluster.server_ids import id_in
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.security.acls import is_open
from zkprov.model.survey.facts import LASTING, Fact, FactOutcome, HistoryIdentity, TopLevel
from zkprov.model.survey.ledger_entries import Absent, LedgerEntries, LedgerMember, MovedBrokers, Retired
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import is_plain_name, plain_name
from zkprov.observe.four_letter_words import membership_of
from zkprov.observe.session import NO_AUTH, Session, ZooKeeperError
from zkprov.observe.sessions import Sessions

T = TypeVar("T")
D = TypeVar("D", bound="Document")

CONFIG = "/zookeeper/config"
LEDGER = "/zkprov"
FORMAT = 1
MAX_ENTRIES = 1000
_BROKER = re.compile(r"(/[^/]+)*/brokers/ids/[^/]+")
OURS_ONLY = frozenset({"zookeeper", "zkprov"})


class NewerFormat(ValueError):
    """An entry that was written by a newer zkprov."""


class InvalidEntry(ValueError):
    """An entry that no zkprov can have written. `path`: its znode."""

    def __init__(self, path: str, why: str) -> None:
        super().__init__(printable(f"{path}: {why}"))
        self.path = path


class Document(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The fields of every ledger znode. `zkprov`: the version that wrote it."""

    format: int = FORMAT
    zkprov: str = ""

    def encode(self) -> bytes:
        # omit_defaults leaves out the format, but a reader needs it
        return msgspec.json.encode({"format": self.format, **msgspec.to_builtins(self)})

    @property
    def flaw(self) -> str:
        """Why no zkprov can have written these values; empty if one can."""
        return ""

    @classmethod
    def of(cls, entry: LedgerMember | Retired) -> Self:
        """The document with the fields of an entry."""
        return msgspec.convert(entry, cls, from_attributes=True)


class EnsembleDocument(Document, frozen=True, kw_only=True):
    """`/zkprov/ensemble`. `down`: voters that did not serve when it was written."""

    uuid: str
    founding: bool = False
    down: tuple[int, ...] = ()

    @property
    def flaw(self) -> str:
        return "" if is_plain_name(self.uuid) else "its uuid is invalid"


class MemberDocument(Document, frozen=True, kw_only=True):
    """`/zkprov/members/<id>`. The member has been a voter since the znode's ctime."""

    disk: str = ""
    confirmed: int = 0
    seasoned: bool = False
    season_s: float = 900.0
    is_successor: bool = False
    zone: str = ""

    @property
    def flaw(self) -> str:
        return "" if self.disk.isprintable() else "the mark of its disk has control characters"

    def member(self, since_ms: int) -> LedgerMember:
        return msgspec.convert({**msgspec.structs.asdict(self), "since_ms": since_ms}, LedgerMember)


class RetiredDocument(Document, frozen=True, kw_only=True):
    """`/zkprov/retired/<id>`. The server was retired at the znode's ctime."""

    id: int
    host: str
    client: HostPort | None = None
    where: str = ""
    fate: str = "set aside"
    last_list: Members | None = None
    reason: str = ""

    @property
    def flaw(self) -> str:
        return self._as_written(since_ms=0).flaw

    def retired(self, since_ms: int) -> Retired:
        entry = self._as_written(since_ms)
        return msgspec.structs.replace(entry, host=plain_name(self.host), reason=printable(self.reason))

    def _as_written(self, since_ms: int) -> Retired:
        return Retired(self.id, self.host, self.client, since_ms, self.where, self.fate, self.last_list, self.reason)


class BrokersDocument(Document, frozen=True, kw_only=True):
    """`/zkprov/brokers`: see `MovedBrokers`."""

    brokers: tuple[RegisteredBroker, ...] = ()

    @property
    def flaw(self) -> str:
        # every survey reads the clusters that the entry names
        invalid = [broker.path for broker in self.brokers if not _BROKER.fullmatch(broker.path)]
        return f"not the znode of a broker: {invalid[0]!r:.60}" if invalid else ""


def decode(data: bytes, kind: type[D], path: str) -> D:
    """Decode a ledger document, and check its values, because any client may have written it.

    Raises `InvalidEntry`, or `NewerFormat`, which names the version of zkprov that can read it.
    """
    try:
        head = msgspec.json.decode(data, type=Document)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise InvalidEntry(path, f"not a ledger entry: {error}") from None
    if head.format > FORMAT:
        writer = f"zkprov {plain_name(head.zkprov[:20])}" if head.zkprov else "a newer zkprov"
        raise NewerFormat(
            f"{path}: format {head.format}, needs {writer} or later; this one reads up to format {FORMAT}"
        )
    try:
        document = msgspec.json.decode(data, type=kind)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise InvalidEntry(path, str(error)) from None
    if document.flaw:
        raise InvalidEntry(path, f"invalid entry: {document.flaw}")
    return document


class TreeFacts(NamedTuple):
    """The fields have the names that they have in `ServerFacts`."""

    config: Fact[Members]
    identity: Fact[HistoryIdentity]
    ledger: Fact[LedgerEntries]
    top_level: Fact[TopLevel] = Fact("top level")


def without_session(at: HostPort, failure: Fact[Any]) -> TreeFacts:
    """The facts of a server that has opened no session, for the reason in `failure`."""

    def unread(source: str) -> Fact[Any]:
        return Fact(f"{source}@{at}", failure.outcome, at=failure.at, detail=f"no session: {failure.detail}")

    return TreeFacts(unread(CONFIG), unread("identity"), unread(LEDGER))


async def read_facts(sessions: Sessions, at: HostPort, dialer: Dialer, *, was_cut: bool = False) -> TreeFacts:
    """The configuration, identity and ledger that the server `at` shows, read at the same time through one session.

    `was_cut`: whether the server has just cut a session before its first answer
    """
    opened = await dialer.fact(f"session@{at}", partial(sessions.session, at, dialer))
    if opened.value is None:
        return without_session(at, opened)

    session = opened.value
    if was_cut:
        # A server that demands a login says so and closes. Further requests cause a reset, which can lose that answer.
        await dialer.fact(f"{CONFIG}@{at}", partial(read_config, session))
    config, identity, ledger = await asyncio.gather(
        dialer.fact(f"{CONFIG}@{at}", partial(read_config, session)),
        dialer.fact(f"identity@{at}", partial(read_identity, session)),
        read_ledger_fact(session, dialer),
    )
    top_level: Fact[TopLevel] = Fact("top level")
    shows_ledger = identity.value is not None and identity.value.path.startswith(f"{LEDGER}/")
    if session.alive and config.value is not None and not shows_ledger:
        top_level = await dialer.fact(f"top level@{at}", partial(read_top_level, session))

    is_hidden = session.alive and identity.outcome is FactOutcome.DENIED
    if (session.needs_authentication or is_hidden) and await sessions.authenticate_at(at, dialer, to_read=is_hidden):
        return await read_facts(sessions, at, dialer)
    if session.kept and not session.alive:
        # a session kept from an earlier survey may have died without a sign; ask again over a new one
        return await read_facts(sessions, at, dialer, was_cut=was_cut)
    if config.outcome is FactOutcome.TRUNCATED and not was_cut:
        return await read_facts(sessions, at, dialer, was_cut=True)
    return TreeFacts(config, identity, ledger, top_level)


async def read_config(session: Session) -> Members:
    """The configuration in the server's memory; a static one has version 0.

    Raises `QuestionFailed`, with ABSENT for a standalone server.
    """
    znode = await session.data(CONFIG)
    text = znode[0].decode("utf-8", "replace").strip() if znode else ""
    if not text:
        raise QuestionFailed(FactOutcome.ABSENT, f"{CONFIG} is empty: a standalone server, or one before 3.5")
    try:
        return membership_of(text + "\n", f"{CONFIG} of {session.at}")
    except ValueError as error:
        raise QuestionFailed(FactOutcome.JUNK, str(error)[:300]) from None


async def read_identity(session: Session) -> HistoryIdentity:
    """The creation of one permanent znode, which is equal on all servers with the same history.

    It shows a second ensemble at once, and takes 10 to 50 ms a server (measured).

    The znode is `/zkprov/ensemble`, otherwise `/cluster/id`, otherwise the first permanent child of
    `/` by name, except `/zookeeper`. Containers and znodes with a time to live are not permanent. A
    znode that this session may not read is skipped, on every server alike, because ACLs are the
    same everywhere. Since 3.9.2, even `exists` needs the right to read.

    Raises `QuestionFailed`: ABSENT if there is no permanent znode, DENIED if none may be read.
    """
    denied: list[QuestionFailed] = []

    async def stat(path: str) -> Any | None:
        try:
            return await session.stat(path)
        except QuestionFailed as reason:
            if reason.outcome is not FactOutcome.DENIED:
                raise
            denied.append(reason)
            return None

    stats = await asyncio.gather(*(stat(path) for path in LASTING))
    for path, znode in zip(LASTING, stats, strict=True):
        if znode is not None:
            return HistoryIdentity(path, znode.czxid, znode.ctime)
    for name in (await session.children("/") or [])[:MAX_ENTRIES]:
        if name == "zookeeper":
            continue
        znode = await stat(f"/{name}")
        if znode is not None and znode.ephemeralOwner == 0:
            return HistoryIdentity(f"/{name}", znode.czxid, znode.ctime)
    if denied:
        raise denied[0]
    raise QuestionFailed(FactOutcome.ABSENT, "there is no permanent znode")


async def read_top_level(session: Session) -> TopLevel:
    """Needs at most the right to read `/`. Raises `QuestionFailed`."""
    root = await session.stat("/")
    if root is None:
        raise QuestionFailed(FactOutcome.ABSENT, "there is no root znode")
    return TopLevel(changed_at=root.pzxid, changes=root.cversion, count=root.numChildren)


async def read_ledger_fact(session: Session, dialer: Dialer) -> Fact[LedgerEntries]:
    """The ledger. Entries that cannot be read are left out, and named in `detail`."""
    problems: list[ValueError] = []
    fact = await dialer.fact(f"{LEDGER}@{session.at}", partial(read_ledger, session, problems))
    if fact.value is None or not problems:
        return fact

    shown = problems[:5]
    # a ledger with entries of a newer zkprov must not be judged by this version
    is_newer = any(isinstance(problem, NewerFormat) for problem in problems)
    return Fact(
        source=fact.source,
        outcome=FactOutcome.JUNK if is_newer else FactOutcome.OK,
        value=None if is_newer else fact.value,
        at=fact.at,
        detail="; ".join(str(problem)[:300] for problem in shown),
        has_forbidden_part=any(isinstance(problem, _ForbiddenEntry) for problem in shown),
    )


async def read_ledger(session: Session, problems: list[ValueError]) -> LedgerEntries:
    """Raises `QuestionFailed`, with ABSENT if there is no ledger. Entries that cannot be read are added to `problems`."""
    return await _LedgerReader(session, problems).read()


class _ForbiddenEntry(ValueError):
    """The ACL of an entry forbids zkprov to read it."""


class _LedgerReader:
    """Reads the ledger once. Entries that cannot be read are added to `problems`."""

    def __init__(self, session: Session, problems: list[ValueError]) -> None:
        self._session = session
        self._problems = problems
        self._clock = EnsembleClock()

    async def read(self) -> LedgerEntries:
        # all at once, because a round trip to a server that has just started takes long
        root, open_znodes, entries, moved, _, _ = await asyncio.gather(
            self._session.stat(LEDGER),
            read_open_znodes(self._session),
            asyncio.gather(
                self._or_default(self._ensemble, LedgerEntries()),
                self._or_default(self._members, dict[int, LedgerMember]()),
                self._or_default(self._retired_servers, tuple[Retired, ...]()),
                self._or_default(self._pause_reason, ""),
                self._or_default(self._lock_holder, ""),
                self._or_default(partial(self._data, f"{LEDGER}/run"), b""),
            ),
            self._or_default(partial(read_moved_brokers, self._session), MovedBrokers()),
            self._note_write_time("clock"),  # written to learn the time
            self._note_write_time("canary"),  # written during a run
        )
        if root is None:
            raise QuestionFailed(FactOutcome.ABSENT, "no ledger: zkprov never changed this ensemble")

        ensemble: LedgerEntries
        ensemble, members, retired, paused, lock_holder, run = entries
        invalid = sorted(problem.path for problem in self._problems if isinstance(problem, InvalidEntry))
        return msgspec.structs.replace(
            ensemble,
            members=members,
            retired=retired,
            paused=paused,
            lock_holder=lock_holder,
            run=_line_of(run),
            run_data=run,
            now_ms=self._clock.now_ms,
            open=open_znodes,
            moved=moved,
            invalid=tuple(invalid),
        )

    async def _or_default(self, read: Callable[[], Awaitable[T]], default: T) -> T:
        """The result of `read()`; `default` if the entry is invalid, or may not be read.

        `read` is a function, because a coroutine that the deadline cancels before it begins would print a warning.
        """
        try:
            return await read()
        except ValueError as error:
            self._problems.append(error)
        except QuestionFailed as reason:
            if reason.outcome is not FactOutcome.DENIED:
                raise
            is_forbidden = isinstance(reason, ZooKeeperError) and reason.code == NO_AUTH
            self._problems.append(_ForbiddenEntry(reason.detail) if is_forbidden else ValueError(reason.detail))
        return default

    async def _znode(self, path: str) -> tuple[bytes, Any] | None:
        return self._clock.saw(await self._session.data(path))

    async def _data(self, path: str) -> bytes:
        znode = await self._znode(path)
        return b"" if znode is None else znode[0]

    async def _pause_reason(self) -> str:
        path = f"{LEDGER}/paused"
        if reason := _line_of(await self._data(path)):
            return reason
        # a pause without a reason is valid too
        return "no reason given" if await self._session.stat(path) else ""

    async def _ensemble(self) -> LedgerEntries:
        """Only the fields that come from `/zkprov/ensemble`."""
        path = f"{LEDGER}/ensemble"
        znode = await self._znode(path)
        if znode is None:
            return LedgerEntries()
        data, stat = znode
        document = decode(data, EnsembleDocument, path)
        # once clients have data in it, it is an ensemble like any other, even if `bootstrap` did not finish
        founding = document.founding and not await self._has_client_data()
        return LedgerEntries(uuid=document.uuid, founding=founding, absent=Absent(document.down, stat.czxid))

    async def _has_client_data(self) -> bool:
        names = await self._session.children("/") or []
        return not OURS_ONLY.issuperset(names)

    async def _members(self) -> dict[int, LedgerMember]:
        return dict(sorted(await self._read_folder("members", self._member)))

    async def _member(self, path: str) -> tuple[int, LedgerMember] | None:
        znode = await self._znode(path)
        if znode is None:
            return None
        data, stat = znode
        _, name = path.rsplit("/", 1)
        server_id = id_in(name)
        if server_id is None:
            raise InvalidEntry(path, f"{name!r} is not a server id")
        return server_id, decode(data, MemberDocument, path).member(stat.ctime)

    async def _retired_servers(self) -> tuple[Retired, ...]:
        servers = await self._read_folder("retired", self._retired_server)
        return tuple(sorted(servers, key=lambda server: server.id))

    async def _retired_server(self, path: str) -> Retired | None:
        znode = await self._znode(path)
        if znode is None:
            return None
        data, stat = znode
        document = decode(data, RetiredDocument, path)
        if path != f"{LEDGER}/retired/{document.id}":
            raise InvalidEntry(path, f"it is about server {document.id}")
        return document.retired(stat.ctime)

    async def _lock_holder(self) -> str:
        # kazoo's Lock: the child with the lowest sequence number holds it, whatever its prefix
        for path in sorted(await self._paths_in("lock"), key=lambda path: path[-10:]):
            znode = await self._znode(path)
            if znode is None:
                continue
            data, stat = znode
            if stat.ephemeralOwner:
                return _line_of(data) or "unnamed"
        return ""

    async def _note_write_time(self, name: str) -> None:
        if stat := await self._session.stat(f"{LEDGER}/{name}"):
            self._clock.saw((b"", stat))

    async def _read_folder(self, name: str, read_entry: Callable[[str], Awaitable[T | None]]) -> list[T]:
        """The entries in a folder of the ledger that can be read."""
        paths = await self._paths_in(name)
        entries = await asyncio.gather(*(self._or_default(partial(read_entry, path), None) for path in paths))
        return [entry for entry in entries if entry is not None]

    async def _paths_in(self, name: str) -> list[str]:
        """The znodes in a folder of the ledger. More than `MAX_ENTRIES` are a problem."""
        folder = f"{LEDGER}/{name}"
        children = await self._session.children(folder) or []
        if len(children) > MAX_ENTRIES:
            # an entry that is not read may be a newcomer, or a removed server that can still vote
            self._problems.append(ValueError(f"{folder} has {len(children):,} entries; the limit is {MAX_ENTRIES:,}"))
        return [f"{folder}/{child}" for child in children[:MAX_ENTRIES]]


def _line_of(data: bytes) -> str:
    """The beginning of a znode's text, on one line. After a line break, a client could add a `next` line of its own."""
    return printable(data.decode("utf-8", "replace")[:200])


async def read_moved_brokers(session: Session) -> MovedBrokers:
    """Raises `InvalidEntry` for an entry with other znodes than those of brokers."""
    path = f"{LEDGER}/brokers"
    znode = await session.data(path)
    if not znode:
        return MovedBrokers()
    data, stat = znode
    brokers = decode(data, BrokersDocument, path).brokers[:MAX_ENTRIES]
    return MovedBrokers(brokers, stat.mzxid, stat.mtime)


async def read_open_znodes(session: Session) -> tuple[str, ...] | None:
    """The znodes of the ledger that any client can change; None if an ACL cannot be read."""
    paths = (LEDGER, *(f"{LEDGER}/{name}" for name in ("ensemble", "members", "retired", "run", "lock", "paused")))
    try:
        acls = await asyncio.gather(*(session.acl(path) for path in paths))
    except QuestionFailed as reason:
        if reason.outcome not in (FactOutcome.DENIED, FactOutcome.CLOSED):
            raise
        return None
    return tuple(path for path, acl in zip(paths, acls, strict=True) if acl is not None and is_open(acl))


class EnsembleClock:
    """The ensemble's clock: the time of the last write that was seen, in ms since 1970.

    "Last" means the highest zxid, not the latest time. A leader whose clock was ahead for a while
    would otherwise make newcomers look old for as long as its entries exist.
    """

    def __init__(self) -> None:
        self.now_ms = 0
        self._zxid = -1

    def saw(self, znode: tuple[bytes, Any] | None) -> tuple[bytes, Any] | None:
        """Note the last write to a znode, which is given as its data and its stat. Returns `znode`."""
        if znode is not None:
            _, stat = znode
            if stat.mzxid > self._zxid:
                self._zxid = stat.mzxid
                self.now_ms = stat.mtime
        return znode
