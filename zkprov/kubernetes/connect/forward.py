"""Carries one connection to a pod's port over a websocket.

The client's `PortForward` is not used: it drops the last bytes if the websocket ends first, and it hides the errors.
"""

from __future__ import annotations

import contextlib
import selectors
import socket
import ssl
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from zkprov.connect.tunnels import TunnelBroken
from zkprov.kubernetes.connect import channels
from zkprov.kubernetes.connect.channels import Message
from zkprov.kubernetes.connect.errors import short_text
from zkprov.model.survey.facts import FactOutcome

if TYPE_CHECKING:
    from websocket import WebSocket

Explain = Callable[[TunnelBroken], TunnelBroken]
"""Adds to a failure what the caller knows about the pod. It may block."""

PIECE = 32768
STALLED_S = 30.0
"""How long a message that has begun may take. An idle connection has no time limit."""
_DATA = 0
_ERROR = 1
_PORT_BYTES = 2
"""The first message of each channel has only the number of the port."""


class ForwardedSocket(socket.socket):
    """The caller's end. If the forward fails, `recv` raises `TunnelBroken` after the last byte.

    Kubernetes accepts a forward before it connects to the port, so even a refusal comes that late.
    """

    failure: TunnelBroken | None = None

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        data = super().recv(size, flags)
        if not data and self.failure is not None:
            raise self.failure
        return data


def as_socket(websocket: WebSocket, explain: Explain) -> ForwardedSocket:
    """A socket that leads to the port. One thread carries the bytes, and ends when the caller closes the socket."""
    plain, inner = socket.socketpair()
    outer = ForwardedSocket(fileno=plain.detach())
    inner.settimeout(STALLED_S)
    websocket.settimeout(STALLED_S)

    def carry() -> None:
        with inner:
            try:
                failure = _Carrier(websocket, inner).carry()
            finally:
                channels.close(websocket)
            outer.failure = explain(failure) if failure else None
            # The caller must read the end, or the failure. A closed socket would fail its next write instead.
            with contextlib.suppress(OSError):
                inner.shutdown(socket.SHUT_WR)
                while inner.recv(PIECE):
                    pass

    threading.Thread(target=carry, daemon=True, name="zkprov-forward").start()
    return outer


class _Carrier:
    def __init__(self, websocket: WebSocket, inner: socket.socket) -> None:
        self._websocket = websocket
        self._inner = inner
        self._begun: set[int] = set()
        self._failure: TunnelBroken | None = None

    def carry(self) -> TunnelBroken | None:
        """Carry bytes in both directions until one side ends. Returns the failure, if there was one."""
        remote = self._websocket.sock
        assert remote is not None  # noqa: S101 — the websocket is open
        with selectors.PollSelector() as selector:
            selector.register(remote, selectors.EVENT_READ, self._from_pod)
            selector.register(self._inner, selectors.EVENT_READ, self._to_pod)
            try:
                while True:
                    is_decrypted = isinstance(remote, ssl.SSLSocket) and remote.pending()
                    ready = [self._from_pod] if is_decrypted else [key.data for key, _ in selector.select()]
                    if not all(carry_piece() for carry_piece in ready):
                        return self._failure
            except OSError:
                return TunnelBroken(FactOutcome.TRUNCATED, "the port-forward broke: its connection was cut")

    def _to_pod(self) -> bool:
        """Returns whether the connection continues."""
        try:
            data = self._inner.recv(PIECE)
        except ConnectionError:
            return False
        if data:
            # If the websocket has ended, its last messages are still to be read, and they say why.
            with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
                channels.send(self._websocket, Message(_DATA, data))
        return bool(data)

    def _from_pod(self) -> bool:
        """Returns whether the connection continues."""
        message = channels.receive(self._websocket)
        if message is None:
            return False
        data = message.data
        if data and message.channel not in self._begun:
            self._begun.add(message.channel)
            data = data[_PORT_BYTES:]
        if data and message.channel == _ERROR:
            self._failure = _failure_in(data.decode(errors="replace"))
            return False
        try:
            self._inner.sendall(data)
        except ConnectionError:
            return False
        return True


def _failure_in(message: str) -> TunnelBroken:
    """The runtime reports in words alone that nothing listens."""
    if "connection refused" in message.lower():
        return TunnelBroken(FactOutcome.REFUSED, "connection refused")
    return TunnelBroken(FactOutcome.TRUNCATED, f"the port-forward broke: {short_text(message.rpartition(': ')[2])}")
