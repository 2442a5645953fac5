"""Questions to an AdminServer: `zabstate`, `leader`, `hash`, `voting_view`, `monitor` and `connections`.

Answers have the form of `Commands` and `JsonOutputter` in ZooKeeper 3.9.5. Errors mostly arrive as
HTTP 200 with an `error` field.
"""

from __future__ import annotations

import re
import ssl
from asyncio import StreamReader, StreamWriter
from collections.abc import Callable
from contextlib import AsyncExitStack
from typing import Annotated, TypeVar

import msgspec

from zkprov.connect.dial import MAX_ANSWER, Dialer, Unanswered, read_all
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BadInput
from zkprov.model.inventory.dependents import unsigned
from zkprov.model.security.admin_access import AdminAccess
from zkprov.model.survey.facts import ClientSession, Digests, Fact, LeaderView, Mode, Outcome, Srvr, ZabState
from zkprov.observe.four_letter_words import NOT_SERVING, excerpt, release_in

T = TypeVar("T")

MAX_HEAD = 64 * 1024
MAX_HEADERS = 100
Headers = dict[str, str]
TlsSource = Callable[[], ssl.SSLContext | None]
"""Makes the context for HTTPS; None if there is no authority to trust. Raises `BadInput`."""
CLIENT_PORT = re.compile(r"(?:[^:]*|\[[^\]]*\]|(?:[0-9a-fA-F]{1,4}:){7}[0-9a-fA-F]{1,4}):([0-9]{1,5})")
PHASES = frozenset({"ELECTION", "DISCOVERY", "SYNCHRONIZATION", "BROADCAST"})
Long = Annotated[int, msgspec.Meta(ge=-(1 << 63), le=(1 << 63) - 1)]


class Answer(msgspec.Struct):
    """The fields of every answer."""

    command: str
    error: str | None = None


class ZabStateAnswer(Answer):
    zabstate: str = ""
    voting: bool = False
    myid: Long | None = None
    zab_epoch: Long | None = None
    last_zxid: Annotated[str, msgspec.Meta(pattern="^0x[0-9a-f]{1,16}$")] | None = None
    client_address: object = None


class LeaderAnswer(Answer):
    is_leader: bool | None = None
    leader_id: Long | None = None
    leader_ip: str | None = None


class VotingViewAnswer(Answer):
    current_config: dict[int, msgspec.Raw] | None = None


class Digest(msgspec.Struct):
    zxid: Long
    digest: Long


class HashAnswer(Answer):
    digests: list[Digest] | None = None


class MonitorAnswer(Answer):
    version: str = ""
    server_state: str = ""
    num_alive_connections: int = 0
    znode_count: int = 0


class ConnectionInfo(msgspec.Struct):
    remote_socket_address: str | None = None
    session_id: Long = 0
    session_timeout: int = 0


class ConnectionsAnswer(Answer):
    connections: list[ConnectionInfo] | None = None
    secure_connections: list[ConnectionInfo] = []


COMMANDS: dict[type[Answer], str] = {
    ConnectionsAnswer: "connections",
    MonitorAnswer: "monitor",
    ZabStateAnswer: "zabstate",
    LeaderAnswer: "leader",
    VotingViewAnswer: "voting_view",
    HashAnswer: "hash",
}


def parse_zabstate(body: bytes) -> ZabState:
    """Raises `Unanswered`. A standalone server has no such state, and counts as NOT_SERVING."""
    answer = decode(body, ZabStateAnswer)
    if answer.myid is None and not answer.zabstate:
        raise Unanswered(Outcome.NOT_SERVING, "the server is standalone, or has no quorum")
    phase = answer.zabstate.upper()
    if answer.myid is None or answer.zab_epoch is None or answer.last_zxid is None or phase not in PHASES:
        raise Unanswered(Outcome.JUNK, f"not an answer to zabstate: {excerpt(body.decode('utf-8', 'replace'))}")
    port = CLIENT_PORT.fullmatch(answer.client_address) if isinstance(answer.client_address, str) else None
    zxid = int(answer.last_zxid, 16)
    return ZabState(answer.myid, answer.voting, answer.zab_epoch, zxid, phase, int(port[1]) if port else None)


def parse_leader(body: bytes) -> LeaderView:
    """Raises `Unanswered`, with ABSENT for a standalone server."""
    answer = decode(body, LeaderAnswer)
    if answer.is_leader is None or answer.leader_id is None or answer.leader_ip is None:
        raise Unanswered(Outcome.JUNK, f"not an answer to leader: {excerpt(body.decode('utf-8', 'replace'))}")
    return LeaderView(answer.is_leader, answer.leader_id, answer.leader_ip)


def parse_voting_view(body: bytes) -> tuple[int, ...]:
    """The ids of the voters, sorted; empty for a standalone server. Raises `Unanswered`."""
    answer = decode(body, VotingViewAnswer)
    if answer.current_config is None:
        raise Unanswered(Outcome.JUNK, f"not an answer to voting_view: {excerpt(body.decode('utf-8', 'replace'))}")
    return tuple(sorted(answer.current_config))


def parse_hash(body: bytes) -> Digests:
    """Digests by zxid; a zxid with two different digests is kept apart. Raises `Unanswered`."""
    answer = decode(body, HashAnswer)
    if answer.digests is None:
        raise Unanswered(Outcome.JUNK, f"not an answer to hash: {excerpt(body.decode('utf-8', 'replace'))}")
    by_zxid: dict[int, set[int]] = {}
    for one in answer.digests:
        by_zxid.setdefault(one.zxid, set()).add(one.digest)
    twice = frozenset(zxid for zxid, digests in by_zxid.items() if len(digests) > 1)
    return Digests({d.zxid: d.digest for d in answer.digests if d.zxid not in twice}, twice)


def parse_monitor(body: bytes) -> Srvr:
    """The same values as `srvr`, except the zxid, which is 0. Raises `Unanswered`."""
    answer = decode(body, MonitorAnswer)
    if answer.server_state not in set(Mode) or not answer.version:
        raise Unanswered(Outcome.JUNK, f"not an answer to monitor: {excerpt(body.decode('utf-8', 'replace'))}")
    release = release_in(answer.version)
    return Srvr(Mode(answer.server_state), 0, release, answer.num_alive_connections, answer.znode_count)


def parse_connections(body: bytes) -> tuple[ClientSession, ...]:
    """The connections that have a session, on the plain and the secure port. Raises `Unanswered`."""
    answer = decode(body, ConnectionsAnswer)
    if answer.connections is None:
        raise Unanswered(Outcome.JUNK, f"not an answer to connections: {excerpt(body.decode('utf-8', 'replace'))}")
    found = []
    for one in (*answer.connections, *answer.secure_connections):
        # a client that is disconnecting has no address any more
        host, _, port = (one.remote_socket_address or "").rpartition(":")
        if not one.session_id or not host:
            continue
        try:
            at = HostPort(host.strip("[]").partition("%")[0], int(port))
        except ValueError:
            raise Unanswered(Outcome.JUNK, f"not the address of a client: {excerpt(host)}") from None
        found.append(ClientSession(at, f"{unsigned(one.session_id):#x}", one.session_timeout))
    return tuple(found)


A = TypeVar("A", bound=Answer)


def decode(body: bytes, kind: type[A]) -> A:
    """Decode an answer. Raises `Unanswered` if it reports an error or does not answer this command."""
    try:
        answer = msgspec.json.decode(body, type=kind)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise Unanswered(Outcome.JUNK, f"not the JSON of an AdminServer: {str(error)[:200]}") from None
    if answer.error is not None:
        raise Unanswered(*meaning(answer.error))
    if answer.command != COMMANDS[kind]:
        raise Unanswered(Outcome.JUNK, f"it answered another command: {excerpt(answer.command)}")
    return answer


def meaning(error: str) -> tuple[Outcome, str]:
    """The outcome that an `error` field stands for, and a text for it."""
    detail = error[:200]
    if NOT_SERVING in error:
        return Outcome.NOT_SERVING, "not currently serving requests: it has no quorum"
    if error == "server is not initialized":  # `leader` on a standalone server
        return Outcome.ABSENT, "the server is standalone"
    return Outcome.CLOSED, detail


PARSERS: dict[str, Callable[[bytes], object]] = {
    "zabstate": parse_zabstate,
    "leader": parse_leader,
    "hash": parse_hash,
    "voting_view": parse_voting_view,
}


def check_status(status: int, headers: Headers, body: bytes) -> None:
    """Raises `Unanswered` for every status except 200."""
    if status == 200:
        return
    if status in (401, 403):
        raise Unanswered(Outcome.DENIED, f"HTTP {status}")
    if status == 404:
        raise Unanswered(Outcome.CLOSED, "HTTP 404: no such command, or another admin.commandURL")
    if 300 <= status < 400:
        target = ascii(headers.get("location", ""))[:100]
        raise Unanswered(Outcome.JUNK, f"HTTP {status}: it redirects to {target}, which zkprov ignores")
    if status >= 500 and b"AdminServer" in body:
        # Jetty's error page names the AdminServer; seen on 3.9.4 without a quorum
        raise Unanswered(Outcome.NOT_SERVING, f"HTTP {status}")
    raise Unanswered(Outcome.JUNK, f"HTTP {status}")


class Connection:
    """A connection to one AdminServer, for one question after the other;
    reopened if the server closed it.

    CPU time on a server that has just started (3.9.5): 80–100 ms for the first question, 2–9 ms for
    each later one, and 1–2 ms for a new connection.
    """

    def __init__(self, at: HostPort, tls: TlsSource = lambda: None) -> None:
        self._at = at
        self._tls = tls
        self._access = AdminAccess()
        self._held = AsyncExitStack()
        self._open: tuple[StreamReader, StreamWriter] | None = None

    async def ask(self, dialer: Dialer, command: str, parse: Callable[[bytes], T]) -> Fact[T]:
        """GET the URL of a command. Returns a fact in every case, by the dialer's deadline."""

        async def question() -> T:
            kept = self._open is not None
            try:
                status, headers, body = await self._get(dialer, command)
            except (Unanswered, OSError):
                await self.end()
                if not kept:
                    raise
                status, headers, body = await self._get(dialer, command)
            check_status(status, headers, body)
            return parse(body)

        whole = False
        try:
            fact = await dialer.fact(f"{command}@{self._at}", question)
            whole = fact.outcome is not Outcome.TIMEOUT
        finally:
            if not whole:
                await self.end()  # a late answer would be taken for the next one
        return fact

    async def change_access(self, access: AdminAccess) -> bool:
        """Ask in this way from now on. Returns whether that is another way than before."""
        if access == self._access:
            return False
        await self.end()
        self._access = access
        return True

    def _context(self) -> ssl.SSLContext | None:
        """The context for HTTPS; None for HTTP. Raises `Unanswered` if the inventory lacks what HTTPS needs."""
        if not self._access.https:
            return None
        try:
            context = self._tls()
        except BadInput as error:
            raise Unanswered(Outcome.DENIED, error.problem) from None
        if context is None:
            raise Unanswered(Outcome.DENIED, "it accepts only HTTPS (admin.forceHttps): set zkprov_ca_file")
        return context

    async def _get(self, dialer: Dialer, command: str) -> tuple[int, Headers, bytes]:
        if self._open is None:
            self._open = await self._held.enter_async_context(dialer.connect(self._at, self._context()))
        reader, writer = self._open
        # HTTP/1.0 avoids chunked answers. A server that does not confirm keep-alive closes the connection.
        head = f"GET {self._access.path}/{command} HTTP/1.0\r\nHost: {self._at}\r\nAccept: application/json\r\n"
        writer.write(f"{head}Connection: keep-alive\r\n\r\n".encode("ascii", "replace"))
        status, headers, body = await read_answer(reader)
        if "content-length" not in headers or headers.get("connection", "").lower() != "keep-alive":
            await self.end()
        return status, headers, body

    async def end(self) -> None:
        """Close the connection; the next question opens a new one."""
        self._open = None
        await self._held.aclose()


async def read_answer(reader: StreamReader) -> tuple[int, Headers, bytes]:
    """Status, headers (names in lower case) and body of one HTTP answer. Raises `Unanswered`."""
    first = await line_of(reader)
    match = re.fullmatch(rb"HTTP/1\.[01] (\d{3})(?: [^\r\n]*)?\r?\n", first)
    if not match:
        if not first.endswith(b"\n") and first.startswith(b"HTTP/1."[: len(first)]):
            raise Unanswered(
                Outcome.TRUNCATED, "closed the connection without an answer" if not first else "incomplete answer"
            )
        raise Unanswered(Outcome.JUNK, f"not HTTP: {excerpt(first.decode('latin-1'))}")
    headers: Headers = {}
    size = 0
    while (line := await line_of(reader)) not in (b"\r\n", b"\n"):
        if not line.endswith(b"\n"):
            raise Unanswered(Outcome.TRUNCATED, "incomplete answer: ends within its headers")
        size += len(line)
        if size > MAX_HEAD:
            raise Unanswered(Outcome.TOO_LARGE, f"more than {MAX_HEAD} bytes of headers")
        name, colon, value = line.decode("latin-1").partition(":")
        if not colon or len(headers) >= MAX_HEADERS:
            raise Unanswered(
                Outcome.JUNK, f"not HTTP: {excerpt(line.decode('latin-1')) if not colon else 'too many headers'}"
            )
        headers.setdefault(name.strip().lower(), value.strip())
    return int(match[1]), headers, await body_of(reader, headers.get("content-length"))


async def body_of(reader: StreamReader, stated: str | None) -> bytes:
    """The body: `stated` bytes, or everything without a Content-Length. Raises `Unanswered`."""
    if stated is None:
        return await read_all(reader)
    if not re.fullmatch(r"[0-9]{1,18}", stated):
        raise Unanswered(Outcome.JUNK, f"Content-Length is not a number: {excerpt(stated)}")
    length = int(stated)
    if length > MAX_ANSWER:
        raise Unanswered(Outcome.TOO_LARGE, f"{length} bytes announced")
    body = b""
    while len(body) < length:
        part = await reader.read(length - len(body))
        if not part:
            raise Unanswered(Outcome.TRUNCATED, f"incomplete answer: {len(body)} of {length} bytes")
        body += part
    return body


async def line_of(reader: StreamReader) -> bytes:
    """One line with its end, or the rest of the stream. Raises `Unanswered` for a line over 64 KiB."""
    try:
        return await reader.readline()
    except ValueError:  # longer than the reader's buffer, 64 KiB
        raise Unanswered(Outcome.JUNK, "a line of more than 64 KiB") from None
