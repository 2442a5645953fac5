"""A ZooKeeper client for one connection, cheap enough for thousands of sessions in one thread.

kazoo's client needs three threads for each session, so only its serialization is used.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import ssl
import struct
from collections import deque
from collections.abc import Callable
from typing import Any

import msgspec
from kazoo.protocol import serialization as wire
from kazoo.security import OPEN_ACL_UNSAFE

from zkprov.connect.digest_md5 import DigestMd5, Refused
from zkprov.connect.tls import context_of
from zkprov.model.security.tls_mode import ClientFiles

NO_NODE = -101
NODE_EXISTS = -110
EPHEMERAL = 1
SEQUENTIAL = 2
SESSION_TIMEOUT_S = 30.0
_CONNECT_S = 5.0
_WATCH_XID = -1
_PING_XID = -2
_FAILED_OPERATION = -1
_INT = struct.Struct("!i")
_REQUEST = struct.Struct("!iii")
"""The head of a request: length, xid and type."""
_XID_AND_TYPE_BYTES = 8
_REPLY = struct.Struct("!iqi")
"""The head of a reply: xid, zxid and error code."""

Endpoint = tuple[str, int]


class LoadAccess(msgspec.Struct, frozen=True):
    """How to reach an ensemble.

    `endpoints`: of every server that is or may become a member, by id. `members`: the ids to ask first.
    `sasl`: user and password.
    """

    endpoints: dict[int, Endpoint]
    members: tuple[int, ...]
    tls: ClientFiles | None = None
    sasl: tuple[str, str] | None = None

    def tls_context(self) -> ssl.SSLContext | None:
        return context_of(self.tls) if self.tls else None


class LoadSession(msgspec.Struct):
    """What a client needs to continue its session on another server. `id` is 0 until a server has opened it."""

    id: int = 0
    password: bytes = bytes(16)
    last_zxid: int = 0


class Rejected(Exception):
    """The server answered a request with an error code."""

    def __init__(self, code: int) -> None:
        super().__init__(f"ZooKeeper answered with error {code}")
        self.code = code


class SessionExpired(ConnectionError):
    """The ensemble no longer knows the session."""


def create(path: str, data: bytes = b"", flags: int = 0) -> Any:
    return wire.Create(path, data, OPEN_ACL_UNSAFE, flags)


class Client(asyncio.Protocol):
    """One connection of a session. Requests raise `Rejected`, or `ConnectionError` if their outcome is unknown."""

    def __init__(self, endpoint: Endpoint, session: LoadSession) -> None:
        self.endpoint = endpoint
        self.session = session
        self.connected = False
        self.on_watch: Callable[[], None] = lambda: None
        self.on_lost: Callable[[], None] = lambda: None
        self._loop = asyncio.get_running_loop()
        self._transport: Any = None
        self._received = bytearray()
        self._welcome: asyncio.Future[bytes | None] = self._loop.create_future()
        # A server answers the requests of a session in their order. None stands for a lost connection.
        self._replies: deque[asyncio.Future[bytes | None]] = deque()
        self._xid = 0
        self._silent_pings = 0

    @classmethod
    async def open(
        cls, endpoint: Endpoint, session: LoadSession, tls: ssl.SSLContext | None, sasl: tuple[str, str] | None
    ) -> Client:
        """Open or continue `session`. Raises `OSError`, which includes `SessionExpired` and `TimeoutError`."""
        client = cls(endpoint, session)
        try:
            async with asyncio.timeout(_CONNECT_S):
                await client._loop.create_connection(lambda: client, *endpoint, ssl=tls)
                await client._shake_hands()
                if sasl:
                    await client._authenticate(*sasl)
        except BaseException:
            client.drop()
            raise
        return client

    @property
    def server_address(self) -> str:
        host, port = self.endpoint
        return f"{host}:{port}"

    async def _shake_hands(self) -> None:
        session = self.session
        timeout_ms = int(SESSION_TIMEOUT_S * 1000)
        hello = wire.Connect(
            protocol_version=0,
            last_zxid_seen=session.last_zxid,
            time_out=timeout_ms,
            session_id=session.id,
            passwd=session.password,
            read_only=False,
        ).serialize()
        self._transport.write(_INT.pack(len(hello)) + hello)
        frame = await self._welcome
        if frame is None:
            raise ConnectionError("the server does not serve clients")
        welcome, _ = wire.Connect.deserialize(frame, 0)
        if welcome.time_out <= 0:
            raise SessionExpired
        session.id = welcome.session_id
        session.password = welcome.passwd
        self._ping(welcome.time_out / 1000 / 4)

    async def _authenticate(self, user: str, password: str) -> None:
        exchange = DigestMd5(user, password, secrets.token_hex(16))
        answer = b""
        try:
            while not exchange.done:
                challenge, _ = await self.ask(wire.SASL(answer))
                if challenge is None:
                    return
                answer = exchange.answer(bytes(challenge))
        except (Refused, Rejected) as error:
            raise ConnectionError(f"SASL failed: {error}") from None

    def _ping(self, every_s: float) -> None:
        """Keep the session alive. Leave a silent server in time to continue the session on another one."""
        if not self.connected:
            return
        if self._silent_pings >= 2:
            self.drop()
            return
        self._silent_pings += 1
        self._transport.write(_REQUEST.pack(_XID_AND_TYPE_BYTES, _PING_XID, wire.Ping.type))
        self._loop.call_later(every_s, self._ping, every_s)

    def send(self, request: Any) -> asyncio.Future[bytes | None]:
        """Send a request without waiting. `reply_to` waits for the result."""
        reply: asyncio.Future[bytes | None] = self._loop.create_future()
        if not self.connected:
            reply.set_result(None)
            return reply
        body = request.serialize()
        self._xid += 1
        self._transport.write(_REQUEST.pack(_XID_AND_TYPE_BYTES + len(body), self._xid, request.type) + body)
        self._replies.append(reply)
        return reply

    async def ask(self, request: Any) -> Any:
        """The result of a request, as kazoo reads it."""
        frame = await reply_to(request, self.send(request))
        return request.deserialize(frame, _REPLY.size)

    async def ensure(self, path: str) -> None:
        """Create a znode and its parents, unless they exist."""
        try:
            await self.ask(create(path))
        except Rejected as error:
            if error.code == NO_NODE:
                await self.ensure(path.rpartition("/")[0])
                await self.ensure(path)
            elif error.code != NODE_EXISTS:
                raise

    async def close(self) -> None:
        """End the session. If the server does not confirm that, the session expires."""
        with contextlib.suppress(OSError, Rejected):
            async with asyncio.timeout(_CONNECT_S):
                await reply_to(wire.Close, self.send(wire.Close()))
        self.drop()

    def drop(self) -> None:
        """Close the connection. The session remains."""
        self.connected = False
        if self._transport is not None:
            self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport
        self.connected = True

    def connection_lost(self, exc: Exception | None) -> None:
        self.connected = False
        for reply in (self._welcome, *self._replies):
            if not reply.done():
                reply.set_result(None)
        self.on_lost()

    def data_received(self, data: bytes) -> None:
        self._silent_pings = 0
        self._received += data
        while len(self._received) >= _INT.size:
            end = _INT.size + _INT.unpack_from(self._received)[0]
            if len(self._received) < end:
                return
            frame = bytes(self._received[_INT.size : end])
            del self._received[:end]
            self._dispatch(frame)

    def _dispatch(self, frame: bytes) -> None:
        if not self._welcome.done():
            self._welcome.set_result(frame)
            return
        xid, zxid, _ = _REPLY.unpack_from(frame)
        if xid == _WATCH_XID:
            self.on_watch()
        elif xid != _PING_XID and self._replies:
            self.session.last_zxid = max(self.session.last_zxid, zxid)
            reply = self._replies.popleft()
            if not reply.done():
                reply.set_result(frame)


async def reply_to(request: Any, reply: asyncio.Future[bytes | None]) -> bytes:
    """The frame that answers a request. Raises `Rejected`, or `ConnectionError` if the connection was lost first."""
    frame = await reply
    if frame is None:
        raise ConnectionError("the connection was lost")
    _, _, code = _REPLY.unpack_from(frame)
    if code:
        raise Rejected(code)
    # A multi has its error codes in its results, and all of them are errors if one is.
    if request.type == wire.Transaction.type and _INT.unpack_from(frame, _REPLY.size)[0] == _FAILED_OPERATION:
        codes = [error.code for error in request.deserialize(frame, _REPLY.size)]
        raise Rejected(min(codes))
    return frame
