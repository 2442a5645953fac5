"""TRANSITION: the former methods of `Host`. Each only delegates to a part. Delete this file when no caller is left."""

from __future__ import annotations

from collections.abc import Mapping
from threading import Event

from zkprov.hosts.parts.data import ServerData
from zkprov.hosts.parts.fence import HostFence
from zkprov.hosts.parts.files import MemberFiles
from zkprov.hosts.parts.layout import UnitLayout
from zkprov.hosts.parts.machine import HostMachine
from zkprov.hosts.parts.new_server import NewServer
from zkprov.hosts.parts.releases import HostReleases
from zkprov.hosts.parts.service import ObserverWatch, Service
from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.members import Members
from zkprov.model.host.boot import Boot


class OldHostMethods:
    """`host.fence(…)`, `host.releases()` and `host.layout()` are the `__call__` of those parts."""

    fence: HostFence
    files: MemberFiles
    data: ServerData
    service: Service
    new_server: NewServer
    releases: HostReleases
    layout: UnitLayout
    machine: HostMachine

    @property
    def fence_file(self) -> str:
        return self.fence.path

    def unfence(self, run: str, attempt: int = 0) -> None:
        self.fence.release(FenceHolder(run, attempt))

    def fenced_by(self) -> str | None:
        return self.fence.held_by()

    def install(self) -> None:
        self.new_server.install()

    def configure(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        self.new_server.configure(files, FenceHolder(run, attempt))

    def configure_and_start(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        self.new_server.configure_and_start(files, FenceHolder(run, attempt))

    def write_list(self, path: str, text: str, run: str, attempt: int = 0) -> None:
        self.files.rewrite_dynamic_file(path, text, FenceHolder(run, attempt))

    def replace_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        self.files.replace(files, FenceHolder(run, attempt))

    def check_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        self.files.check_replaceable(files, FenceHolder(run, attempt))

    def edit_zoo_cfg(self, settings: Mapping[str, str], run: str, attempt: int = 0) -> bool:
        return self.files.edit_zoo_cfg(settings, FenceHolder(run, attempt))

    def read_zoo_cfg(self) -> str:
        return self.files.read_zoo_cfg()

    def newest_dynamic_file(self) -> tuple[str, str] | None:
        return self.files.newest_dynamic_file()

    def write_dynamic_file(self, config: Members, run: str, attempt: int = 0) -> str:
        return self.files.add_dynamic_file(config, FenceHolder(run, attempt))

    def put_back(self, run: str, attempt: int = 0, *, running: bool = False) -> bool:
        return self.files.put_back(FenceHolder(run, attempt), running=running)

    def has_replaced_files(self, run: str) -> bool:
        return self.files.has_replaced(run)

    def drop_replaced_files(self, run: str, attempt: int = 0) -> None:
        self.files.drop_replaced(FenceHolder(run, attempt))

    def install_release(self, release: str, run: str, attempt: int = 0, *, any_unit: bool = False) -> None:
        self.releases.install(release, FenceHolder(run, attempt), any_unit=any_unit)

    def current(self) -> str:
        return self.releases.current()

    def switch(self, release: str, run: str, attempt: int = 0) -> None:
        self.releases.switch(release, FenceHolder(run, attempt))

    def note_layout(self, former: str, run: str, attempt: int = 0) -> None:
        self.layout.note(former, FenceHolder(run, attempt))

    def take_layout(self, release: str, run: str, attempt: int = 0) -> None:
        self.layout.take(release, FenceHolder(run, attempt))

    def confirm_layout(self, run: str, attempt: int = 0) -> None:
        self.layout.confirm(FenceHolder(run, attempt))

    def take_previous_layout(self, release: str, run: str, attempt: int = 0) -> None:
        self.layout.take_previous(release, FenceHolder(run, attempt))

    def leave_layout(self, live: Members, run: str, attempt: int = 0) -> None:
        self.layout.leave(live, FenceHolder(run, attempt))

    def start(self) -> None:
        self.service.start()

    def before_stop(self) -> bool:
        return self.service.run_hook_before_stop()

    def stop(self, timeout_s: float) -> None:
        self.service.stop(timeout_s)

    def stop_observer(self, server: int, version: int, wait_s: float, timeout_s: float, ready: Event) -> bool:
        return self.service.stop_observer(ObserverWatch(server, version, wait_s), timeout_s, ready)

    def restart(self, timeout_s: float) -> None:
        self.service.restart(timeout_s)

    def is_active(self) -> bool:
        return self.service.is_active()

    def disable(self) -> None:
        self.service.disable()

    def enable(self) -> None:
        self.service.enable()

    def boot(self) -> Boot:
        return self.machine.boot()

    def note_reboot(self, run: str, attempt: int, server: int) -> bool:
        return self.machine.note_reboot(server, FenceHolder(run, attempt))

    def reboot(self, boot: str, timeout_s: float) -> None:
        self.machine.reboot(boot, timeout_s)

    def set_aside(self, label: str) -> str:
        return self.data.set_aside(label)

    def exists(self) -> bool:
        return self.data.has_folders()

    def has_data(self) -> bool:
        return self.data.has_content()

    def mark_disk(self) -> str:
        return self.data.mark_disk()

    def logged_transaction(self, zxid: int | None = None) -> tuple[int, int] | None:
        return self.data.logged_transaction(zxid)
