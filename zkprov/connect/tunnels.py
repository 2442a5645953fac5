"""Ports that are reached over SSH, because they listen only on their own host, or are closed to this machine."""

from __future__ import annotations

import socket
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import FactOutcome

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections


class TunnelBroken(OSError):
    """An open tunnel has failed. REFUSED means only that nothing listens at its far end."""

    def __init__(self, outcome: FactOutcome, detail: str) -> None:
        super().__init__(detail)
        self.outcome = outcome
        self.detail = detail


class Tunnels:
    """The tunnels of `hosts`. `connections` is called when one is opened."""

    way = "SSH"
    """What they lead through, for the debug log."""
    ends_late = False
    """Whether a connection ends here only a while after the server has closed it."""

    def __init__(self, hosts: Sequence[InventoryHost], connections: Callable[[], Connections]) -> None:
        self._connections = connections
        self._hosts: dict[HostPort, InventoryHost] = {}
        for host in hosts:
            self.add(host)

    def add(self, host: InventoryHost) -> None:
        self._hosts |= dict.fromkeys(host.tunnels, host)

    def __contains__(self, at: HostPort) -> bool:
        return at in self._hosts

    def open_connection(self, at: HostPort, timeout_s: float) -> socket.socket:
        """A socket that leads to `at`. This blocks. Raises `UnreachableError`."""
        host = self._hosts[at]
        return self._connections().forward(host, host.tunnels[at], timeout_s=timeout_s)

    def describe(self, problem: UnreachableError) -> str:
        """Why a tunnel was not opened, as the detail of a fact."""
        if problem.outcome == FactOutcome.REFUSED:
            return "its host is up, but the port is closed"
        remedy = f" ({problem.remedy})" if problem.remedy else ""
        return f"over SSH: {problem.problem}{remedy}"


def _no_connections() -> Connections:
    raise LookupError("there is no tunnel to open")


NO_TUNNELS = Tunnels((), _no_connections)
