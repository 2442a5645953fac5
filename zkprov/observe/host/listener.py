"""Asks a host over SSH what listens at a port that gives this machine no answer."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from zkprov.connect.tunnels import Listener
from zkprov.observe.host.programs import Call, SshRunner, server_lookup
from zkprov.observe.host.reader import HostReader

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.inventory.hosts import InventoryHost
    from zkprov.remote.requests.reads import Port


def read_listener(connections: Connections, host: InventoryHost, at: HostPort) -> Listener:
    """Raises `UnreachableError`. It uses sudo, which may be slow or refused, only to see which process has the port."""
    arguments: Port = {**server_lookup(host), "host": at.host, "port": at.port}

    def ask(asked: InventoryHost) -> Listener:
        return HostReader(asked, SshRunner(connections)).ask(Call("listener", arguments), Listener)

    if host.access is not None and host.access.sudo:
        listener = ask(replace(host, access=replace(host.access, sudo=False)))
        if listener.is_known:
            return listener
    return ask(host)
