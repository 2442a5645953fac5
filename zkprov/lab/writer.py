"""A client that writes to one side of a broken lab: `python -m zkprov.lab.writer RECORD CONNECT`.

It records a write only after the acknowledgement, so the record proves what was lost, independently
of zkprov. It ends when its record is removed (by `lab down`), or when it is killed.
"""

from __future__ import annotations

import contextlib
import logging
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any

import msgspec
from kazoo.protocol.states import ZnodeStat

WRITES = "/lab/writes"
SHARED = "/lab/shared"
EPHEMERAL = "/lab/ephemeral"
EVERY_S = 0.05
_ANSWER_S = 4.0
_SHARED_ZNODES = 3
_EPHEMERALS = 2
_SET_EVERY = 4
"""One of this many operations changes a shared znode."""
_BOTH_EVERY = 20
"""One of this many creates has a name that other writers use too."""


class Acknowledged(msgspec.Struct, frozen=True):
    """One operation that an ensemble has confirmed to a writer, through `server`.

    `kind`: create, ephemeral or set. `zxid`: from the answer (czxid of a create, mzxid of a set).
    `version`: that of the data afterwards. `time`: in seconds since 1970.

    An operation without an answer is not recorded, but may be in the ensemble.
    """

    writer: str
    kind: str
    path: str
    data: str
    zxid: int
    version: int
    time: float
    server: str


class _Writer:
    def __init__(self, client: Any, name: str, record: IO[bytes]) -> None:
        self._client = client
        self._name = name
        self._record = record
        self._session = 0
        self._number = 0

    def step(self) -> None:
        from kazoo.exceptions import NodeExistsError

        if self._client.client_id[0] != self._session:
            self._begin()
        self._number += 1
        number = self._number
        data = f"{self._name} {number}"
        if number % _SET_EVERY == 0:
            shared_number = (number // _SET_EVERY) % _SHARED_ZNODES + 1
            self._set(f"{SHARED}/{shared_number}", data)
            return
        with contextlib.suppress(NodeExistsError):
            self._create("create", f"{WRITES}/{self._znode_name(number)}", data)

    def _znode_name(self, number: int) -> str:
        if number % _BOTH_EVERY == 1:
            # Each side creates this name at about the same time. In a single ensemble, only one of them could.
            return f"both-{number // _BOTH_EVERY:06}"
        return f"{self._name}-{number:06}"

    def _begin(self) -> None:
        """Create what a new session needs. The ephemeral znodes of an expired one are gone."""
        from kazoo.exceptions import NodeExistsError

        shared = [f"{SHARED}/{number}" for number in range(1, _SHARED_ZNODES + 1)]
        for path in ("/lab", WRITES, SHARED, EPHEMERAL, *shared):
            with contextlib.suppress(NodeExistsError):
                self._create("create", path, self._name)
        session = self._client.client_id[0]
        for number in range(1, _EPHEMERALS + 1):
            path = f"{EPHEMERAL}/{self._name}-{session:x}-{number}"
            with contextlib.suppress(NodeExistsError):
                self._create("ephemeral", path, self._name)
        self._session = session

    def _create(self, kind: str, path: str, data: str) -> None:
        server = self._server()
        reply = self._client.create_async(path, data.encode(), ephemeral=kind == "ephemeral", include_data=True)
        _, stat = reply.get(timeout=_ANSWER_S)
        self._keep(kind, path, data, stat, server)

    def _set(self, path: str, data: str) -> None:
        server = self._server()
        stat = self._client.set_async(path, data.encode()).get(timeout=_ANSWER_S)
        self._keep("set", path, data, stat, server)

    def _server(self) -> str:
        """The server of the next operation. Once the answer has come, the connection may be gone."""
        connection = self._client._connection._socket
        try:
            host, port = connection.getpeername()[:2]
        except (AttributeError, OSError):
            return ""
        return f"{host}:{port}"

    def _keep(self, kind: str, path: str, data: str, stat: ZnodeStat, server: str) -> None:
        zxid = stat.mzxid if kind == "set" else stat.czxid
        line = Acknowledged(self._name, kind, path, data, zxid, stat.version, time.time(), server)
        self._record.write(msgspec.json.encode(line) + b"\n")
        self._record.flush()


def write(name: str, record: IO[bytes], connect: str, is_wanted: Callable[[], bool]) -> None:
    """Write to `connect` as long as `is_wanted()` is true, whatever fails in the meantime."""
    from kazoo.client import KazooClient
    from kazoo.exceptions import KazooException

    quiet = logging.getLogger("zkprov.kazoo")
    quiet.setLevel(logging.CRITICAL)
    quiet.propagate = False
    client = KazooClient(
        connect,
        timeout=6.0,
        connection_retry={"max_tries": -1, "delay": 0.05, "backoff": 1.5, "max_delay": 0.5},
        logger=quiet,
    )
    client.start_async()
    writer = _Writer(client, name, record)
    while is_wanted():
        time.sleep(EVERY_S)
        if client.connected:
            with contextlib.suppress(KazooException, client.handler.timeout_exception):
                writer.step()


def main() -> None:
    record = Path(sys.argv[1])
    with record.open("ab") as file:
        write(record.stem, file, sys.argv[2], record.exists)
    # do not close the client, because its server may be frozen or gone
    os._exit(0)


if __name__ == "__main__":
    main()
