"""The clients of the benchmarks: one that writes all the time, and four-letter words."""

from __future__ import annotations

import contextlib
import re
import socket
import threading
import time

from kazoo.client import KazooClient

AT_ONCE = {"max_tries": -1, "delay": 0.01, "backoff": 1, "max_jitter": 0}
"""By default, kazoo waits 0.1 s before it tries the next server, then twice as long each time. That
would be most of the write gap, and is not caused by zkprov.
"""


class Load:
    """Writes 100 times a second through the members.

    `longest`: the longest time between two acknowledged writes, in seconds. `written`: how many were acknowledged.
    """

    def __init__(self, connect: str, connection_retry: dict[str, float] | None = None) -> None:
        self._client = KazooClient(hosts=connect, timeout=10, connection_retry=connection_retry)
        self._client.start()
        self._client.ensure_path("/bench")
        self._stop = threading.Event()
        self.longest = 0.0
        self.written = 0
        self._thread = threading.Thread(target=self._write)

    def _write(self) -> None:
        last = time.monotonic()
        while not self._stop.is_set():
            with contextlib.suppress(Exception):
                self._client.set("/bench", b"x")
                now = time.monotonic()
                self.longest = max(self.longest, now - last)
                last = now
                self.written += 1
            self._stop.wait(0.01)

    def __enter__(self) -> Load:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()
        self._client.stop()
        self._client.close()


def word(port: int, question: bytes, address: str = "127.0.0.1") -> bytes:
    with contextlib.suppress(OSError), socket.create_connection((address, port), 1) as peer:
        peer.sendall(question)
        return peer.makefile("rb").read()
    return b""


def epoch_of(port: int) -> int:
    """The epoch of a server that serves."""
    zxid = re.search(rb"^Zxid: 0x(\w+)", word(port, b"srvr"), re.MULTILINE)
    if zxid is None:
        raise SystemExit(f"the server at port {port} does not serve")
    return int(zxid[1], 16) >> 32
