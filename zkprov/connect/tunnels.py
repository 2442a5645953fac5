"""Ports that are reached over SSH, because they listen only on their own host, or are closed to this machine."""

from __future__ import annotations

import socket
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.hosts import InventoryHost

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections


class Tunnels:
    """The tunnels of `hosts`. `connections` is called when one is opened."""

    def __init__(self, hosts: Sequence[InventoryHost], connections: Callable[[], Connections]) -> None:
        self._connections = connections
        self._ways = {at: (host, there) for host in hosts for at, there in host.tunnels.items()}

    def __contains__(self, at: HostPort) -> bool:
        return at in self._ways

    def open_connection(self, at: HostPort, timeout_s: float) -> socket.socket:
        """It blocks. Raises `UnreachableError`."""
        host, there = self._ways[at]
        return self._connections().forward(host, there, timeout_s=timeout_s)


def _none() -> Connections:
    raise LookupError("there is no tunnel to open")


NO_TUNNELS = Tunnels((), _none)
