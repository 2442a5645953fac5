"""A host that is this machine. zkprov itself writes its files and starts its server, or runs the operator's commands for that."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path

from zkprov.hosts.host import Host
from zkprov.hosts.local.processes import ServerProcess, running_servers
from zkprov.hosts.local.releases import LocalReleases
from zkprov.hosts.local.server import LocalServer
from zkprov.hosts.local.service import LocalNewServer, LocalService
from zkprov.hosts.local.transport import LocalTransport
from zkprov.hosts.parts.hooks import HookRunner
from zkprov.model.inventory.hosts import InventoryHost


class LocalHost(Host):
    """The `Host` for `ansible_connection: local`. `plays`: runs the operator's hooks."""

    runs_hooks = True

    def __init__(self, host: InventoryHost, plays: HookRunner | None = None) -> None:
        control = Path(f"{host.config_dir}.zkprov")
        self._server = LocalServer(host, control)
        transport = LocalTransport(host, str(control), self._server.software, plays)
        service = LocalService(transport, self._server)
        super().__init__(transport, service, LocalNewServer(transport, service), LocalReleases(transport, service))

    def flags_to_keep(self) -> tuple[str, ...] | None:
        """See `LocalServer.flags_to_keep`."""
        return self._server.flags_to_keep()

    def processes(self, running: Callable[[], Iterable[ServerProcess]] = running_servers) -> list[ServerProcess]:
        """The server processes on this host's zoo.cfg: the recorded one if it still runs, otherwise those among all (`running`)."""
        return self._server.processes(running)
