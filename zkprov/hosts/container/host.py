"""The `Host` of a server in a container of Docker or podman, and the parts in which it differs from other hosts over SSH."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from zkprov.hosts.acts.container import ListImageReleases, PrepareImage, ReadImageRelease, ReadNextRelease, SwitchImage
from zkprov.hosts.container.new_server import ContainerNewServer
from zkprov.hosts.container.transport import STOP_MORE_S, ContainerTransport
from zkprov.hosts.host import Host, HostReleases
from zkprov.hosts.parts.files import MemberFiles
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.hosts.ssh.service import SshService
from zkprov.hosts.transport import FenceHolder
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import DefinedRelease, Release
from zkprov.remote.container.by_compose import FAILED_LOG

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections


class ContainerHost(Host):
    """`read_definition`: reads what the next container is made from. It raises `NotHealthyError` if that is unknown."""

    runs_hooks = True

    def __init__(
        self, host: InventoryHost, connections: Connections, plays: Plays, read_definition: Callable[[], ContainerSpec]
    ) -> None:
        transport = ContainerTransport(host, connections, plays, read_definition)
        service = ContainerService(transport)
        super().__init__(transport, service, ContainerNewServer(transport, service), ImageReleases(transport))
        self.files = MountedFiles(transport, service)


class ContainerService(SshService):
    """Compose or the operator's unit starts the server. Hooks run, but no playbooks."""

    stop_more_s = STOP_MORE_S
    start_s = 240.0
    _transport: ContainerTransport

    def prepare_restart(self, release: str) -> None:
        image = self._transport.definition(fresh=True).image
        self._transport.perform(PrepareImage(image, self._transport.holder, release))

    def _keep_stopped(self, timeout_s: float) -> None:
        """Docker may start a stopped container with its daemon, unless the stop has changed its restart policy."""
        self._stop_server(timeout_s)


class ImageReleases(HostReleases):
    """The release of the image in the operator's definition, and that of the former image.

    `switch` to the former release holds only during the run, because zkprov does not edit the definition.
    """

    def __init__(self, transport: ContainerTransport) -> None:
        self._transport = transport

    def defined(self) -> DefinedRelease:
        image = self._transport.definition(fresh=True).image
        release = self._transport.perform(ReadImageRelease(image))
        container = self._transport.container
        failed_log = "" if container.unit else f"{self._transport.control}/{FAILED_LOG}"
        return DefinedRelease(container.definition, image, release=release, failed_log=failed_log)

    def installed(self) -> tuple[str, ...]:
        names = self._transport.perform(ListImageReleases(self._transport.definition().image))
        return tuple(str(release) for release in sorted(map(Release.parse, names)))

    def install(self, release: str, holder: FenceHolder, *, any_unit: bool = False) -> None:
        """Pulls the image of the definition if it is missing. Raises `NotHealthyError` if it has another release."""
        self._transport.holder = holder
        self._transport.plays.run_hooks("before", "release")
        image = self._transport.definition(fresh=True).image
        self._transport.perform(PrepareImage(image, holder, release))
        self._transport.plays.run_hooks("after", "release")

    def current(self) -> str:
        return self._transport.perform(ReadNextRelease(self._transport.definition().image))

    def switch(self, release: str, holder: FenceHolder) -> None:
        self._transport.perform(SwitchImage(self._transport.definition().image, holder, release))


class MountedFiles(MemberFiles):
    def __init__(self, transport: ContainerTransport, service: ContainerService) -> None:
        super().__init__(transport, service)
        self._for_container = transport.setting_for_container

    def edit_zoo_cfg(self, settings: Mapping[str, str], holder: FenceHolder) -> bool:
        """The other lines have the container's paths already."""
        return super().edit_zoo_cfg({key: self._for_container(key, value) for key, value in settings.items()}, holder)
