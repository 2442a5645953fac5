"""A host that is a pod. zkprov writes nothing into it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NoReturn

from zkprov.hosts.acts.backup import BackupAct
from zkprov.hosts.acts.files import ReadFence, ReleaseFence, TakeFence
from zkprov.hosts.acts.server import LayoutChange, NoteReboot, ReadBoot, ReadTraces, Reboot
from zkprov.hosts.host import Host, HostReleases, NewServer
from zkprov.hosts.transport import Act, FenceHolder, Result, Transport
from zkprov.kubernetes.connect.statefulset import StatefulSetAccess
from zkprov.kubernetes.host.service import PodService
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost


class PodHost(Host):
    """The `Host` for a pod of a StatefulSet."""

    runs_hooks = False

    def __init__(self, host: InventoryHost, access: StatefulSetAccess) -> None:
        service = PodService(host.name, access)
        definition = ByManifest(host, service)
        super().__init__(PodTransport(host, control=""), service, new_server=definition, releases=definition)


def _refuse(host: InventoryHost, act: str) -> NoReturn:
    raise NotHealthyError(f"zkprov cannot {act} a pod", place=host.name, remedy="change its manifest instead")


class PodTransport(Transport):
    """Images have no Python, so the programs of `zkprov.remote` cannot run in a pod.

    A pod has no place for a fence that outlasts it, and needs none. The lock and the ledger keep runs apart. An eviction names the
    uid of its pod, so a zkprov that was frozen before an eviction cannot evict the pod that another run has created since.
    """

    def perform(self, act: Act[Result]) -> Result:
        return act.result_in({"ok": self._result_of(act)}, self.host.name)

    def _result_of(self, act: object) -> object:
        match act:
            case TakeFence(holder):
                return self.holder.run == holder.run
            case ReleaseFence() | ReadFence():
                return self.holder.run or None
            case ReadTraces():
                return {}
            case BackupAct():
                _refuse(self.host, "back up")
            case LayoutChange():
                _refuse(self.host, "adopt")
            case ReadBoot() | NoteReboot() | Reboot():
                _refuse(self.host, "reboot")
        _refuse(self.host, "use the files of")


class ByManifest(NewServer, HostReleases):
    """The parts of a host that the manifest and Kubernetes decide. Every change raises `NotHealthyError`."""

    def __init__(self, host: InventoryHost, service: PodService) -> None:
        self._host = host
        self._service = service

    def install(self, release: str = "", holder: FenceHolder | None = None, *, any_unit: bool = False) -> None:
        _refuse(self._host, "install software in")

    def prepare_install(self, holder: FenceHolder) -> None:
        self.install()

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        _refuse(self._host, "configure")

    def installed(self) -> tuple[str, ...]:
        return ()

    def current(self) -> str:
        return ""

    def switch(self, release: str, holder: FenceHolder) -> None:
        _refuse(self._host, "choose the release of")
