"""The `Host` of a server in a container of Docker or podman."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from zkprov.hosts.ansible.host import RemoteMachine, SshHost
from zkprov.hosts.ansible.host_plays import HostPlays
from zkprov.hosts.ansible.playbooks import Plays
from zkprov.hosts.ansible.releases import DropInLayout
from zkprov.hosts.ansible.transport import ProgramRunner
from zkprov.hosts.container.new_server import ContainerNewServer
from zkprov.hosts.container.releases import ImageReleases
from zkprov.hosts.container.service import ContainerService
from zkprov.hosts.container.transport import ContainerTransport
from zkprov.hosts.parts.fence import HostFence
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.inventory.hosts import InventoryHost


class ContainerHost(SshHost):
    """`read_definition`: reads what the next container is made from. It raises `NotHealthyError` if that is unknown."""

    def __init__(
        self,
        host: InventoryHost,
        connections: ProgramRunner,
        plays: Plays,
        read_definition: Callable[[], ContainerSpec],
    ) -> None:
        transport = ContainerTransport(host, connections, read_definition)
        fence = HostFence(transport)
        host_plays = HostPlays(transport, fence, plays)
        service = ContainerService(transport, fence, host_plays)
        super().__init__(
            transport=transport,
            fence=fence,
            service=service,
            new_server=ContainerNewServer(transport, fence, host_plays, service),
            releases=ImageReleases(transport, fence, host_plays),
            layout=DropInLayout(transport),
            machine=RemoteMachine(transport, host_plays),
        )
        self._connections = connections
        self._host_plays = host_plays
        self._container_transport = transport

    def backup(self, act: str, **arguments: Any) -> Any:
        if act == "load":
            # the host may have no Java, so a temporary container loads the backup
            transport = self._container_transport
            arguments |= {"container": transport.container.arguments, "image": transport.definition().image}
        return super().backup(act, **arguments)
