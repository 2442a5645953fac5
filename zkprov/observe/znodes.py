"""Reads what one server's tree says: its configuration, the identity of its
history, and zkprov's ledger.

The ledger's documents are defined here, also for the code that writes them.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Self, TypeVar

import msgspec

from zkprov.connect.dial import Dialer, Unanswered
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.cluster.server_ids import id_in
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.security.acls import is_open
from zkprov.model.survey.facts import LASTING, Fact, Identity, Outcome
from zkprov.model.survey.ledger_entries import Absent, LedgerEntries, LedgerMember, MovedBrokers, Retired
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import is_plain_name, plain_name
from zkprov.observe.four_letter_words import membership_of
from zkprov.observe.session import Session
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

    @property
    def flaw(self) -> str:
        return "" if self.disk.isprintable() else "the mark of its disk has control characters"

    def member(self, since_ms: int) -> LedgerMember:
        return LedgerMember(since_ms, self.disk, self.confirmed, self.seasoned, self.season_s)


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
        return Retired(self.id, self.host, self.client, 0, self.where, self.fate).flaw

    def retired(self, since_ms: int) -> Retired:
        host = plain_name(self.host)
        reason = printable(self.reason)
        return Retired(self.id, host, self.client, since_ms, self.where, self.fate, self.last_list, reason)


class BrokersDocument(Document, frozen=True, kw_only=True):
    """`/zkprov/brokers`: see `MovedBrokers`."""

    brokers: tuple[RegisteredBroker, ...] = ()

    @property
    def flaw(self) -> str:
        # every survey reads the clusters that the entry names
        wrong = [broker.path for broker in self.brokers if not _BROKER.fullmatch(broker.path)]
        return f"not the znode of a broker: {wrong[0]!r:.60}" if wrong else ""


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


async def read_facts(
    sessions: Sessions, at: HostPort, dialer: Dialer
) -> tuple[Fact[Members], Fact[Identity], Fact[LedgerEntries]]:
    """The configuration, identity and ledger that the server `at` shows, read at the
    same time through one session.
    """
    opened = await dialer.fact(f"session@{at}", partial(sessions.session, at, dialer))
    if opened.value is None:

        def not_opened(source: str) -> Fact[Any]:
            return Fact(f"{source}@{at}", opened.outcome, at=opened.at, detail=f"no session: {opened.detail}")

        return not_opened(CONFIG), not_opened("identity"), not_opened(LEDGER)
    session = opened.value
    config, identity, ledger = await asyncio.gather(
        dialer.fact(f"{CONFIG}@{at}", partial(read_config, session)),
        dialer.fact(f"identity@{at}", partial(read_identity, session)),
        read_ledger_fact(session, dialer),
    )
    if session.needs_authentication and await sessions.authenticate_at(at, dialer):
        return await read_facts(sessions, at, dialer)
    if session.kept and not session.alive:
        # a session kept from an earlier survey may have died without a sign; ask again over a new one
        return await read_facts(sessions, at, dialer)
    return config, identity, ledger


async def read_config(session: Session) -> Members:
    """The configuration in the server's memory; a static one has version 0.

    Raises `Unanswered`, with ABSENT for a standalone server.
    """
    found = await session.data(CONFIG)
    text = found[0].decode("utf-8", "replace").strip() if found else ""
    if not text:
        raise Unanswered(Outcome.ABSENT, f"{CONFIG} is empty: a standalone server, or one before 3.5")
    try:
        return membership_of(text + "\n", f"{CONFIG} of {session.at}")
    except ValueError as error:
        raise Unanswered(Outcome.JUNK, str(error)[:300]) from None


async def read_identity(session: Session) -> Identity:
    """The creation of one permanent znode, which is equal on all servers with the same history.

    It shows a second ensemble at once, and takes 10 to 50 ms a server (measured).

    The znode is `/zkprov/ensemble`, otherwise `/cluster/id`, otherwise the first permanent child of
    `/` by name, except `/zookeeper`. Containers and znodes with a time to live are not permanent. A
    znode that this session may not read is skipped, on every server alike, because ACLs are the
    same everywhere. Since 3.9.2, even `exists` needs the right to read.

    Raises `Unanswered`: ABSENT if there is no permanent znode, DENIED if none may be read.
    """
    denied: list[Unanswered] = []

    async def stat(path: str) -> Any | None:
        try:
            return await session.stat(path)
        except Unanswered as reason:
            if reason.outcome is not Outcome.DENIED:
                raise
            denied.append(reason)
            return None

    stats = await asyncio.gather(*(stat(path) for path in LASTING))
    for path, found in zip(LASTING, stats, strict=True):
        if found is not None:
            return Identity(path, found.czxid, found.ctime)
    for name in (await session.children("/") or [])[:MAX_ENTRIES]:
        if name == "zookeeper":
            continue
        found = await stat(f"/{name}")
        if found is not None and found.ephemeralOwner == 0:
            return Identity(f"/{name}", found.czxid, found.ctime)
    if denied:
        raise denied[0]
    raise Unanswered(Outcome.ABSENT, "there is no permanent znode")


async def read_ledger_fact(session: Session, dialer: Dialer) -> Fact[LedgerEntries]:
    """The ledger. Entries that cannot be read are left out, and named in `detail`."""
    problems: list[ValueError] = []
    fact = await dialer.fact(f"{LEDGER}@{session.at}", partial(read_ledger, session, problems))
    if fact.value is None or not problems:
        return fact
    detail = "; ".join(str(p)[:300] for p in problems[:5])
    if any(isinstance(p, NewerFormat) for p in problems):
        # a ledger with entries of a newer zkprov must not be judged by this version
        return Fact(fact.source, Outcome.JUNK, at=fact.at, detail=detail)
    return Fact(fact.source, Outcome.OK, fact.value, fact.at, detail)


async def read_ledger(session: Session, problems: list[ValueError]) -> LedgerEntries:
    """Raises `Unanswered`, with ABSENT if there is no ledger. Entries that cannot
    be read are added to `problems`.
    """
    clock = EnsembleClock()

    async def attempt(work: Callable[[], Awaitable[T]], otherwise: T) -> T:
        # takes a function: a coroutine that the deadline cancels before it begins would print a warning
        try:
            return await work()
        except ValueError as error:
            problems.append(error)
        except Unanswered as reason:
            if reason.outcome is not Outcome.DENIED:
                raise
            problems.append(ValueError(reason.detail))
        return otherwise

    async def text(path: str) -> str:
        found = clock.saw(await session.data(path))
        return _line_of(found[0]) if found else ""

    async def paused() -> str:
        reason = await text(f"{LEDGER}/paused")
        # a pause without a reason is valid too
        return reason or ("no reason given" if await session.stat(f"{LEDGER}/paused") else "")

    async def ensemble() -> tuple[str, bool, Absent]:
        path = f"{LEDGER}/ensemble"
        found = clock.saw(await session.data(path))
        if not found:
            return "", False, Absent()
        document = decode(found[0], EnsembleDocument, path)
        # once clients have data in it, it is an ensemble like any other, even if `bootstrap` did not finish
        bare = document.founding and set(await session.children("/") or ()) <= OURS_ONLY
        return document.uuid, bare, Absent(document.down, found[1].czxid)

    entries = partial(_entry_paths, session, problems)

    async def member(path: str) -> tuple[int, LedgerMember] | None:
        found = clock.saw(await session.data(path))
        if found is None:
            return None
        last = path.rsplit("/", 1)[1]
        server_id = id_in(last)
        if server_id is None:
            raise InvalidEntry(path, f"{last!r} is not a server id")
        return server_id, decode(found[0], MemberDocument, path).member(found[1].ctime)

    async def retired(path: str) -> Retired | None:
        found = clock.saw(await session.data(path))
        if found is None:
            return None
        document = decode(found[0], RetiredDocument, path)
        if path != f"{LEDGER}/retired/{document.id}":
            raise InvalidEntry(path, f"it is about server {document.id}")
        return document.retired(found[1].ctime)

    async def members() -> dict[int, LedgerMember]:
        found = await asyncio.gather(*(attempt(partial(member, p), None) for p in await entries("members")))
        return dict(sorted(entry for entry in found if entry))

    async def gone() -> tuple[Retired, ...]:
        found = await asyncio.gather(*(attempt(partial(retired, p), None) for p in await entries("retired")))
        return tuple(sorted((r for r in found if r), key=lambda r: r.id))

    async def holder() -> str:
        # kazoo's Lock: the child with the lowest sequence number holds it, whatever its prefix
        for path in sorted(await entries("lock"), key=lambda p: p[-10:]):
            found = clock.saw(await session.data(path))
            if found and found[1].ephemeralOwner:
                return _line_of(found[0]) or "unnamed"
        return ""

    async def last_write_time(name: str) -> None:
        stat = await session.stat(f"{LEDGER}/{name}")
        clock.saw((b"", stat) if stat else None)

    # all at once, because a round trip to a server that has just started takes long
    root, opened, values, brokers, _, _ = await asyncio.gather(
        session.stat(LEDGER),
        read_open_znodes(session),
        asyncio.gather(
            attempt(ensemble, ("", False, Absent())),
            attempt(members, dict[int, LedgerMember]()),
            attempt(gone, tuple[Retired, ...]()),
            attempt(paused, ""),
            attempt(holder, ""),
            attempt(partial(text, f"{LEDGER}/run"), ""),
        ),
        attempt(partial(read_moved_brokers, session), MovedBrokers()),
        last_write_time("clock"),  # written to learn the time
        last_write_time("canary"),  # written during a run
    )
    if root is None:
        raise Unanswered(Outcome.ABSENT, "no ledger: zkprov never changed this ensemble")
    (uuid, founding, absent), known, left, reason, locked, run = values
    invalid = tuple(sorted(p.path for p in problems if isinstance(p, InvalidEntry)))
    return LedgerEntries(
        uuid, known, left, reason, locked, run, clock.now_ms, founding, opened, absent, brokers, invalid
    )


async def _entry_paths(session: Session, problems: list[ValueError], name: str) -> list[str]:
    """The znodes in a folder of the ledger. If there are too many to read, that is added to `problems`."""
    folder = f"{LEDGER}/{name}"
    children = await session.children(folder) or []
    if len(children) > MAX_ENTRIES:
        # an entry that is not read may be a newcomer, or a removed server that can still vote
        problems.append(ValueError(f"{folder} has {len(children):,} entries; the limit is {MAX_ENTRIES:,}"))
    return [f"{folder}/{child}" for child in children[:MAX_ENTRIES]]


def _line_of(data: bytes) -> str:
    """The beginning of a znode's text, on one line. After a line break, a client could add a `next` line of its own."""
    return printable(data.decode("utf-8", "replace")[:200])


async def read_moved_brokers(session: Session) -> MovedBrokers:
    """Raises `InvalidEntry` for an entry with other znodes than those of brokers."""
    path = f"{LEDGER}/brokers"
    found = await session.data(path)
    if not found:
        return MovedBrokers()
    brokers = decode(found[0], BrokersDocument, path).brokers[:MAX_ENTRIES]
    return MovedBrokers(brokers, found[1].mzxid, found[1].mtime)


async def read_open_znodes(session: Session) -> tuple[str, ...] | None:
    """The znodes of the ledger that any client can change; None if an ACL cannot be read."""
    paths = (LEDGER, *(f"{LEDGER}/{name}" for name in ("ensemble", "members", "retired", "run", "lock", "paused")))
    try:
        acls = await asyncio.gather(*(session.acl(path) for path in paths))
    except Unanswered as reason:
        if reason.outcome not in (Outcome.DENIED, Outcome.CLOSED):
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

    def saw(self, found: tuple[bytes, Any] | None) -> tuple[bytes, Any] | None:
        if found and found[1].mzxid > self._zxid:
            self._zxid = found[1].mzxid
            self.now_ms = found[1].mtime
        return found
