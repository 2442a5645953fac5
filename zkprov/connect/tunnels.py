"""Ports that are reached over SSH, because they listen only on their own host, or are closed to this machine.

The inventory shows that for some ports. For any other, `Dialer` finds it out, and the result lasts for the command.

A tunnel hides that a port is closed to clients. So only the inventory gives one to the client port of a member, unless this
command has added that member. A port that has accepted a direct connection never gets one either.
"""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

import msgspec

from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.adopted_settings import may_be_adopted
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import FactOutcome

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections


PORT_CLOSED = "its host is up, but the port is closed"


class TunnelBroken(OSError):
    """An open tunnel has failed. REFUSED means only that nothing listens at its far end."""

    def __init__(self, outcome: FactOutcome, detail: str) -> None:
        super().__init__(detail)
        self.outcome = outcome
        self.detail = detail


class Listener(msgspec.Struct, frozen=True):
    """What a host says about a port. `address`: where it reaches its server there. `is_free`: nothing listens on that port."""

    address: str = ""
    is_free: bool = False

    @property
    def is_known(self) -> bool:
        return bool(self.address) or self.is_free


class Tunnels:
    """The tunnels of `hosts`. `connections` is called when one is opened. `read_listener` raises `UnreachableError`."""

    way = "SSH"
    """What they lead through, for the debug log."""
    ends_late = False
    """Whether a connection ends here only a while after the server has closed it."""

    def __init__(
        self,
        hosts: Sequence[InventoryHost],
        connections: Callable[[], Connections],
        read_listener: Callable[[InventoryHost, HostPort], Listener] = lambda host, at: Listener(),
    ) -> None:
        self._connections = connections
        self._read_listener = read_listener
        self._hosts: dict[HostPort, InventoryHost] = {}
        self._allowed: dict[HostPort, InventoryHost] = {}
        self._only_direct: set[HostPort] = set()
        self._of_members: set[HostPort] | None = None
        """The client ports at which any survey has shown a member. None before the first, when each host may have one."""
        self.new_hosts: set[str] = set()
        """The hosts that the runs of this command make members."""
        self.found: dict[HostPort, HostPort] = {}
        """Endpoint as known on this machine → endpoint on the host, for the ports that have turned out to be closed."""
        for host in hosts:
            self.add(host)

    def add(self, host: InventoryHost) -> None:
        self._hosts |= dict.fromkeys(host.tunnels, host)

    def allow(self, host: InventoryHost) -> None:
        """Let each port of the host get a tunnel if it turns out to need one."""
        self._allowed |= {at: host for at in (host.client, host.admin) if at is not None and at not in self._hosts}

    def __contains__(self, at: HostPort) -> bool:
        if not self.is_closed(at):
            return at in self._hosts
        host = self._allowed[at]
        may_be_member = self._of_members is None or at in self._of_members
        return at in self._hosts or at != host.client or host.name in self.new_hosts or not may_be_member

    def is_closed(self, at: HostPort) -> bool:
        """Whether a server has listened there, but has never accepted a connection from this machine."""
        return at in self.found and at not in self._only_direct

    def note_members(self, client_ports: Iterable[HostPort]) -> bool:
        """Take note of the members in a survey. Returns whether a port gains or loses its tunnel by that."""
        before = {at: at in self for at in tuple(self.found)}
        self._of_members = {*(self._of_members or ()), *client_ports}
        return any((at in self) != had_tunnel for at, had_tunnel in before.items())

    def may_find(self, at: HostPort, *, is_refused: bool = False) -> bool:
        """Whether the host may be asked about this port. `is_refused`: whether the answer was that nothing listens.

        Many servers have no AdminServer, so that answer is doubted only behind a firewall.
        """
        host = self._allowed.get(at)
        if host is None or at in self._only_direct:
            return False
        return not is_refused or at == host.client or host.client in self.found

    def keep_direct(self, at: HostPort) -> None:
        if at in self._allowed:
            self._only_direct.add(at)

    def listener(self, at: HostPort) -> Listener:
        """What the host says about a port of `may_find`; nothing if it cannot be asked. This blocks."""
        try:
            return self._read_listener(self._allowed[at], at)
        except UnreachableError as problem:
            if problem.outcome == FactOutcome.DENIED:
                self.keep_direct(at)  # more logins may lock the account
            return Listener()

    def open_connection(self, at: HostPort, timeout_s: float) -> socket.socket:
        """A socket that leads to `at`. This blocks. Raises `UnreachableError`."""
        host = self._hosts.get(at)
        if host is None:
            return self._connections().forward(self._allowed[at], self.found[at], timeout_s=timeout_s)
        try:
            return self._connections().forward(host, host.tunnels[at], timeout_s=timeout_s)
        except UnreachableError as problem:
            # without zkprov_admin_address, an AdminServer binds the host's address if the members bind theirs
            if problem.outcome == FactOutcome.REFUSED and at == host.admin and may_be_adopted(host):
                with contextlib.suppress(UnreachableError):
                    return self._connections().forward(host, at, timeout_s=timeout_s)
            raise

    def describe(self, problem: UnreachableError) -> str:
        """Why a tunnel was not opened, as the detail of a fact."""
        if problem.outcome == FactOutcome.REFUSED:
            return PORT_CLOSED
        remedy = f" ({problem.remedy})" if problem.remedy else ""
        return f"over SSH: {problem.problem}{remedy}"


def no_connections() -> Connections:
    raise LookupError("there is no tunnel to open")


NO_TUNNELS = Tunnels((), no_connections)
