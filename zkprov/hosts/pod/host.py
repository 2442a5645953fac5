"""A host that is a pod. zkprov writes nothing into it."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from contextlib import AbstractContextManager
from typing import Any, NoReturn

from zkprov.connect.kubernetes.statefulset import StatefulSetAccess
from zkprov.hosts.host import Host
from zkprov.hosts.parts.fence import HostFence
from zkprov.hosts.parts.layout import UnitLayout
from zkprov.hosts.parts.machine import HostMachine
from zkprov.hosts.parts.new_server import NewServer
from zkprov.hosts.parts.releases import HostReleases
from zkprov.hosts.pod.service import PodService
from zkprov.hosts.transport import FenceHolder, Transport
from zkprov.model.cluster.members import Members
from zkprov.model.errors import NotHealthyError
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost


class PodHost(Host):
    """The `Host` for a pod of a StatefulSet."""

    runs_hooks = False

    def __init__(self, host: InventoryHost, access: StatefulSetAccess) -> None:
        transport = NoTransport(host)
        definition = ByManifest(host)
        super().__init__(
            transport=transport,
            fence=PodFence(transport),
            service=PodService(host.name, access),
            new_server=definition,
            releases=definition,
            layout=definition,
            machine=definition,
        )

    def backup(self, act: str, **arguments: Any) -> Any:
        _refuse(self.host, "back up")


def _refuse(host: InventoryHost, act: str) -> NoReturn:
    raise NotHealthyError(f"zkprov cannot {act} a pod", place=host.name, remedy="change its manifest instead")


class PodFence(HostFence):
    """A pod has no place for a fence that outlasts it, and needs none.

    The lock and the ledger keep runs apart. An eviction names the uid of its pod, so a zkprov that was frozen before an
    eviction cannot evict the pod that another run has created since.
    """

    def take(self, holder: FenceHolder) -> bool:
        had_it = self.holder.run == holder.run
        self.holder = holder
        return had_it

    def release(self, holder: FenceHolder) -> None:
        self.holder = FenceHolder("")

    def held_by(self) -> str | None:
        return self.holder.run or None


class NoTransport(Transport):
    """Images have no Python, so the programs of `zkprov.remote` cannot run in a pod."""

    def __init__(self, host: InventoryHost) -> None:
        self.host = host
        self.control = ""
        self.server_user = ""
        self.own_folders = ()

    def act(self, act: str, holder: FenceHolder | None = None, **arguments: Any) -> Any:
        _refuse(self.host, "use the files of")

    def run(self, program: str, arguments: Mapping[str, Any]) -> Any:
        _refuse(self.host, "use the files of")

    def log_change(self, change: str) -> AbstractContextManager[object]:
        return contextlib.nullcontext()


class ByManifest(NewServer, HostReleases, UnitLayout, HostMachine):
    """The parts of a host that the manifest and Kubernetes decide. Every change raises `NotHealthyError`."""

    def __init__(self, host: InventoryHost) -> None:
        self._host = host

    def install(self, release: str = "", holder: FenceHolder | None = None, *, any_unit: bool = False) -> None:
        _refuse(self._host, "install software in")

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        _refuse(self._host, "configure")

    def configure_and_start(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        _refuse(self._host, "configure")

    def installed(self) -> tuple[str, ...]:
        return ()

    def current(self) -> str:
        return ""

    def switch(self, release: str, holder: FenceHolder) -> None:
        _refuse(self._host, "choose the release of")

    def read(self) -> Layout:
        return Layout()

    def note(self, former: str, holder: FenceHolder) -> None:
        _refuse(self._host, "adopt")

    def take(self, release: str, holder: FenceHolder) -> None:
        _refuse(self._host, "adopt")

    def confirm(self, holder: FenceHolder) -> None:
        _refuse(self._host, "adopt")

    def take_previous(self, release: str, holder: FenceHolder) -> None:
        _refuse(self._host, "adopt")

    def leave(self, live: Members, holder: FenceHolder) -> None:
        _refuse(self._host, "adopt")

    def boot(self) -> Boot:
        _refuse(self._host, "reboot")

    def note_reboot(self, server: int, holder: FenceHolder) -> bool:
        _refuse(self._host, "reboot")

    def reboot(self, boot: str, timeout_s: float) -> None:
        _refuse(self._host, "reboot")
