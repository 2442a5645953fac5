"""A session that writes and watches, as an application does. One thread is enough for thousands of them."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import Callable
from typing import Any

import msgspec
from kazoo.protocol import serialization as wire
from kazoo.security import OPEN_ACL_UNSAFE

from zkprov.connect.dial import QuestionFailed
from zkprov.connect.keyring import Keyring
from zkprov.model.cluster.server import HostPort
from zkprov.model.security.tls_mode import ClientFiles
from zkprov.observe.session import NO_NODE, Session, ZooKeeperError

NODE_EXISTS = -110
EPHEMERAL = 1
SEQUENTIAL = 2
SESSION_TIMEOUT_S = 30.0
_WATCH_XID = -1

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


class LoadSession(msgspec.Struct):
    """What a client needs to continue its session on another server. `id` is 0 until a server has opened it."""

    id: int = 0
    password: bytes = bytes(16)
    last_zxid: int = 0
    last_tried: Endpoint | None = None


def create(path: str, data: bytes = b"", flags: int = 0) -> Any:
    return wire.Create(path, data, OPEN_ACL_UNSAFE, flags)


class Client(Session):
    """One connection of a session.

    A request raises `ZooKeeperError` if the server rejects it, and another `QuestionFailed` if its outcome is unknown.
    """

    def __init__(self, endpoint: Endpoint, session: LoadSession, keyring: Keyring) -> None:
        super().__init__(HostPort(*endpoint), SESSION_TIMEOUT_S, keyring)
        self.endpoint = endpoint
        self.on_watch: Callable[[], None] = lambda: None
        self._session = session
        self._key = session.id, session.password
        self._last_zxid = session.last_zxid
        self._xids = itertools.count(1)  # with zkprov's own numbers, a survey would not count it as a client

    async def ask(self, request: Any) -> Any:
        """The result of a request, as kazoo reads it."""
        result = request.deserialize(await self._call(request), 0)
        # A multi has its error codes in its results, and all of them are errors if one is.
        if isinstance(request, wire.Transaction) and isinstance(result[0], Exception):
            raise ZooKeeperError(min(error.code for error in result))
        return result

    async def ensure(self, path: str) -> None:
        """Create a znode and its parents, unless they exist."""
        try:
            await self.ask(create(path))
        except ZooKeeperError as error:
            if error.code == NO_NODE:
                await self.ensure(path.rpartition("/")[0])
                await self.ensure(path)
            elif error.code != NODE_EXISTS:
                raise

    def watch(self, path: str) -> None:
        """Let the next change of a znode call `on_watch`. This does not wait for the server."""
        request = wire.Exists(path, watcher=True)
        with contextlib.suppress(QuestionFailed):  # the next request reports that the connection has ended
            self._send(wire.int_int_struct.pack(next(self._xids), request.type) + request.serialize())

    async def _receive(self, reader: asyncio.StreamReader, patience_s: float) -> None:
        self._session.id, self._session.password = self._key
        # leave a silent server in time to continue the session on another one
        await super()._receive(reader, patience_s * 2 / 3)

    def _take_reply(self, frame: bytes) -> None:
        header, _ = wire.ReplyHeader.deserialize(frame, 0)
        if header.xid == _WATCH_XID:
            self.on_watch()
        elif header.xid > 0:
            self._session.last_zxid = max(self._session.last_zxid, header.zxid)
        super()._take_reply(frame)
