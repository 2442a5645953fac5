"""A host that is this machine. zkprov itself writes its files and starts its server, or runs the operator's commands for that."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import msgspec

from zkprov.hosts.backup_programs import backup_here
from zkprov.hosts.host import Host
from zkprov.hosts.local.processes import ServerProcess, running_servers
from zkprov.hosts.local.releases import LocalReleases
from zkprov.hosts.local.server import LocalServer
from zkprov.hosts.local.service import LocalNewServer, LocalService
from zkprov.hosts.local.transport import LocalTransport
from zkprov.hosts.parts.fence import HostFence
from zkprov.hosts.parts.layout import UnitLayout
from zkprov.hosts.parts.machine import HostMachine
from zkprov.hosts.reboot import boot_here, this_machine
from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost


class LocalHost(Host):
    """The `Host` for `ansible_connection: local`."""

    runs_hooks = False

    def __init__(self, host: InventoryHost) -> None:
        transport = LocalTransport(host)
        fence = HostFence(transport)
        self._server = LocalServer(host, Path(transport.control))
        service = LocalService(transport, fence, self._server)
        super().__init__(
            transport=transport,
            fence=fence,
            service=service,
            new_server=LocalNewServer(transport, service),
            releases=LocalReleases(transport, service),
            layout=NoUnit(host),
            machine=OwnMachine(host),
        )

    def processes(self, running: Callable[[], Iterable[ServerProcess]] = running_servers) -> list[ServerProcess]:
        """The server processes on this host's zoo.cfg: the recorded one if it still runs, otherwise those among all (`running`)."""
        return self._server.processes(running)

    def backup(self, act: str, **arguments: Any) -> Any:
        host = self.host
        if act == "load":
            # the release that wrote the data must read it
            software = self._server.software()
            host = msgspec.structs.replace(host, java=software.java, classpath=software.classpath)
        return backup_here(host, act, arguments)


class NoUnit(UnitLayout):
    """zkprov itself starts the servers of this machine, so there is no unit to change."""

    def __init__(self, host: InventoryHost) -> None:
        self._host = host

    def read(self) -> Layout:
        return Layout()

    def note(self, former: str, holder: FenceHolder) -> None:
        raise self._refusal()

    def take(self, release: str, holder: FenceHolder) -> None:
        raise self._refusal()

    def confirm(self, holder: FenceHolder) -> None:
        raise self._refusal()

    def take_previous(self, release: str, holder: FenceHolder) -> None:
        raise self._refusal()

    def leave(self, live: Members, holder: FenceHolder) -> None:
        raise self._refusal()

    def _refusal(self) -> BadInput:
        return BadInput("its server has no systemd unit", place=self._host.name, remedy="make a new plan")


class OwnMachine(HostMachine):
    """The machine on which zkprov runs."""

    def __init__(self, host: InventoryHost) -> None:
        self._host = host

    def boot(self) -> Boot:
        return boot_here()

    def note_reboot(self, server: int, holder: FenceHolder) -> bool:
        raise this_machine(self._host)

    def reboot(self, boot: str, timeout_s: float) -> None:
        raise this_machine(self._host)
