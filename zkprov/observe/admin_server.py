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

from zkprov.connect.dial import Dialer, QuestionFailed
from zkprov.connect.own_xids import OWN_XIDS
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BadInput
from zkprov.model.inventory.dependents import unsigned
from zkprov.model.security.admin_access import AdminAccess
from zkprov.model.survey.facts import ClientSession, Digests, Fact, FactOutcome, LeaderView, Mode, Srvr, ZabState
from zkprov.observe.four_letter_words import NOT_SERVING, excerpt, release_in
from zkprov.observe.http_response import Headers, HttpResponse, read_response

T = TypeVar("T")

TlsSource = Callable[[], ssl.SSLContext | None]
"""Makes the context for HTTPS; None if there is no authority to trust. Raises `BadInput`."""
CLIENT_PORT = re.compile(r"(?:[^:]*|\[[^\]]*\]|(?:[0-9a-fA-F]{1,4}:){7}[0-9a-fA-F]{1,4}):([0-9]{1,5})")
PHASES = frozenset({"ELECTION", "DISCOVERY", "SYNCHRONIZATION", "BROADCAST"})
Long = Annotated[int, msgspec.Meta(ge=-(1 << 63), le=(1 << 63) - 1)]


class AdminAnswer(msgspec.Struct):
    """The fields of every answer."""

    command: str
    error: str | None = None


class ZabStateAnswer(AdminAnswer):
    zabstate: str = ""
    voting: bool = False
    myid: Long | None = None
    zab_epoch: Long | None = None
    last_zxid: Annotated[str, msgspec.Meta(pattern="^0x[0-9a-f]{1,16}$")] | None = None
    client_address: object = None


class LeaderAnswer(AdminAnswer):
    is_leader: bool | None = None
    leader_id: Long | None = None
    leader_ip: str | None = None


class VotingViewAnswer(AdminAnswer):
    current_config: dict[int, msgspec.Raw] | None = None


class Digest(msgspec.Struct):
    zxid: Long
    digest: Long


class HashAnswer(AdminAnswer):
    digests: list[Digest] | None = None


class MonitorAnswer(AdminAnswer):
    version: str = ""
    server_state: str = ""
    num_alive_connections: int = 0
    znode_count: int = 0


class ConnectionInfo(msgspec.Struct):
    remote_socket_address: str | None = None
    session_id: Long = 0
    session_timeout: int = 0
    last_cxid: int = -1
    last_operation: str | None = ""


class ConnectionsAnswer(AdminAnswer):
    connections: list[ConnectionInfo] | None = None
    secure_connections: list[ConnectionInfo] = []


def parse_zabstate(body: bytes) -> ZabState:
    """Raises `QuestionFailed`. A standalone server has no such state, and counts as NOT_SERVING."""
    answer = decode(body, ZabStateAnswer, "zabstate")
    if answer.myid is None and not answer.zabstate:
        raise QuestionFailed(FactOutcome.NOT_SERVING, "the server is standalone, or has no quorum")
    phase = answer.zabstate.upper()
    if phase in PHASES and (answer.myid, answer.zab_epoch, answer.last_zxid) == (None, None, None):
        raise QuestionFailed(FactOutcome.CLOSED, "this release reports neither its id nor its epoch")  # as 3.5.10
    if answer.myid is None or answer.zab_epoch is None or answer.last_zxid is None or phase not in PHASES:
        raise _not_an_answer("zabstate", body)
    return ZabState(
        server_id=answer.myid,
        voting=answer.voting,
        epoch=answer.zab_epoch,
        zxid=int(answer.last_zxid, 16),
        phase=phase,
        client_port=_port_in(answer.client_address),
    )


def _port_in(address: object) -> int | None:
    match = CLIENT_PORT.fullmatch(address) if isinstance(address, str) else None
    return int(match[1]) if match else None


def _not_an_answer(command: str, body: bytes) -> QuestionFailed:
    text = body.decode("utf-8", "replace")
    return QuestionFailed(FactOutcome.JUNK, f"not an answer to {command}: {excerpt(text)}")


def parse_leader(body: bytes) -> LeaderView:
    """Raises `QuestionFailed`, with ABSENT for a standalone server."""
    answer = decode(body, LeaderAnswer, "leader")
    if answer.is_leader is None or answer.leader_id is None or answer.leader_ip is None:
        raise _not_an_answer("leader", body)
    return LeaderView(answer.is_leader, answer.leader_id, answer.leader_ip)


def parse_voting_view(body: bytes) -> tuple[int, ...]:
    """The ids of the voters, sorted; empty for a standalone server. Raises `QuestionFailed`."""
    answer = decode(body, VotingViewAnswer, "voting_view")
    if answer.current_config is None:
        raise _not_an_answer("voting_view", body)
    return tuple(sorted(answer.current_config))


def parse_hash(body: bytes) -> Digests:
    """Digests by zxid; a zxid with two different digests is kept apart. Raises `QuestionFailed`."""
    answer = decode(body, HashAnswer, "hash")
    if answer.digests is None:
        raise _not_an_answer("hash", body)
    by_zxid: dict[int, set[int]] = {}
    for entry in answer.digests:
        by_zxid.setdefault(entry.zxid, set()).add(entry.digest)
    ambiguous = frozenset(zxid for zxid, digests in by_zxid.items() if len(digests) > 1)
    return Digests({d.zxid: d.digest for d in answer.digests if d.zxid not in ambiguous}, ambiguous)


def parse_monitor(body: bytes) -> Srvr:
    """The same values as `srvr`, except the zxid, which is 0. Raises `QuestionFailed`."""
    answer = decode(body, MonitorAnswer, "monitor")
    if answer.server_state not in set(Mode) or not answer.version:
        raise _not_an_answer("monitor", body)
    return Srvr(
        mode=Mode(answer.server_state),
        zxid=0,
        release=release_in(answer.version),
        connections=answer.num_alive_connections,
        znodes=answer.znode_count,
    )


def parse_connections(body: bytes) -> tuple[ClientSession, ...]:
    """The sessions that are not zkprov's, on the plain and the secure port. Raises `QuestionFailed`."""
    answer = decode(body, ConnectionsAnswer, "connections")
    if answer.connections is None:
        raise _not_an_answer("connections", body)
    sessions = []
    for number, connection in enumerate((*answer.connections, *answer.secure_connections)):
        # a client that is disconnecting has no address any more
        host, _, port = (connection.remote_socket_address or "").rpartition(":")
        if not connection.session_id or not host or connection.last_cxid in OWN_XIDS:
            continue
        try:
            at = HostPort(host.strip("[]").partition("%")[0], int(port))
        except ValueError:
            raise QuestionFailed(FactOutcome.JUNK, f"not the address of a client: {excerpt(host)}") from None
        session = f"{unsigned(connection.session_id):#x}"
        operation = "NA" if connection.last_operation is None else connection.last_operation
        is_secure = number >= len(answer.connections)
        sessions.append(ClientSession(at, session, connection.session_timeout, operation, is_secure))
    return tuple(sessions)


A = TypeVar("A", bound=AdminAnswer)


def decode(body: bytes, kind: type[A], command: str) -> A:
    """Decode an answer. Raises `QuestionFailed` if it reports an error or does not answer this command."""
    try:
        answer = msgspec.json.decode(body, type=kind)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise QuestionFailed(FactOutcome.JUNK, f"not the JSON of an AdminServer: {str(error)[:200]}") from None
    if answer.error is not None:
        raise _reported_error(answer.error)
    if answer.command != command:
        raise QuestionFailed(FactOutcome.JUNK, f"it answered another command: {excerpt(answer.command)}")
    return answer


def _reported_error(error: str) -> QuestionFailed:
    """What the `error` field of an answer stands for."""
    if NOT_SERVING in error:
        return QuestionFailed(FactOutcome.NOT_SERVING, "not currently serving requests: it has no quorum")
    if error == "server is not initialized":  # `leader` on a standalone server
        return QuestionFailed(FactOutcome.ABSENT, "the server is standalone")
    return QuestionFailed(FactOutcome.CLOSED, error[:200])


PARSERS: dict[str, Callable[[bytes], object]] = {
    "zabstate": parse_zabstate,
    "leader": parse_leader,
    "hash": parse_hash,
    "voting_view": parse_voting_view,
}


def check_status(status: int, headers: Headers, body: bytes) -> None:
    """Raises `QuestionFailed` for every status except 200."""
    if status == 200:
        return
    if status in (401, 403):
        raise QuestionFailed(FactOutcome.DENIED, f"HTTP {status}")
    if status == 404:
        raise QuestionFailed(FactOutcome.CLOSED, "HTTP 404: no such command, or another admin.commandURL")
    if 300 <= status < 400:
        target = ascii(headers.get("location", ""))[:100]
        raise QuestionFailed(FactOutcome.JUNK, f"HTTP {status}: it redirects to {target}, which zkprov ignores")
    if status >= 500 and b"AdminServer" in body:
        # Jetty's error page names the AdminServer; seen on 3.9.4 without a quorum
        raise QuestionFailed(FactOutcome.NOT_SERVING, f"HTTP {status}")
    raise QuestionFailed(FactOutcome.JUNK, f"HTTP {status}")


class AdminConnection:
    """A connection to one AdminServer, for one question after the other. It is reopened if the server closes it.

    CPU time on a server that has just started (3.9.5): 80–100 ms for the first question, 2–9 ms for
    each later one, and 1–2 ms for a new connection.
    """

    def __init__(self, at: HostPort, tls: TlsSource = lambda: None) -> None:
        self._at = at
        self._tls = tls
        self._access = AdminAccess()
        self._exit_stack = AsyncExitStack()
        self._streams: tuple[StreamReader, StreamWriter] | None = None

    async def ask(self, dialer: Dialer, command: str, parse: Callable[[bytes], T]) -> Fact[T]:
        """GET the URL of a command. Returns a fact in every case, by the dialer's deadline."""

        async def question() -> T:
            response = await self._get_or_reconnect(dialer, command)
            check_status(response.status, response.headers, response.body)
            return parse(response.body)

        is_in_time = False
        try:
            fact = await dialer.fact(f"{command}@{self._at}", question)
            is_in_time = fact.outcome is not FactOutcome.TIMEOUT
        finally:
            if not is_in_time:
                await self.end()  # a late answer would be taken for the next one
        return fact

    async def change_access(self, access: AdminAccess) -> bool:
        """Use this protocol and URL from now on. Returns whether they differ from the previous ones."""
        if access == self._access:
            return False
        await self.end()
        self._access = access
        return True

    def _context(self) -> ssl.SSLContext | None:
        """The context for HTTPS; None for HTTP. Raises `QuestionFailed` if the inventory lacks what HTTPS needs."""
        if not self._access.https:
            return None
        try:
            context = self._tls()
        except BadInput as error:
            raise QuestionFailed(FactOutcome.DENIED, error.problem) from None
        if context is None:
            raise QuestionFailed(FactOutcome.DENIED, "it accepts only HTTPS (admin.forceHttps): set zkprov_ca_file")
        return context

    async def _get_or_reconnect(self, dialer: Dialer, command: str) -> HttpResponse:
        """If a kept connection fails, ask again over a new one: the server may have closed it in the meantime."""
        was_kept = self._streams is not None
        try:
            return await self._get(dialer, command)
        except (QuestionFailed, OSError):
            await self.end()
            if not was_kept:
                raise
            return await self._get(dialer, command)

    async def _get(self, dialer: Dialer, command: str) -> HttpResponse:
        if self._streams is None:
            self._streams = await self._exit_stack.enter_async_context(dialer.connect(self._at, self._context()))
        reader, writer = self._streams

        # HTTP/1.0, which h11 does not write, avoids chunked answers
        request = (
            f"GET {self._access.path}/{command} HTTP/1.0\r\n"
            f"Host: {self._at}\r\n"
            "Accept: application/json\r\n"
            "Connection: keep-alive\r\n"
            "\r\n"
        )
        writer.write(request.encode("ascii", "replace"))
        response = await read_response(reader)
        if not response.keeps_connection:
            await self.end()
        return response

    async def end(self) -> None:
        """Close the connection; the next question opens a new one."""
        self._streams = None
        await self._exit_stack.aclose()
