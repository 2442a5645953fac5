"""The protocol `Host` on a simulated machine. It follows `AnsibleHost` with zkprov's own playbooks."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from threading import Event
from typing import Any

from tests.simulation.edges import host_backups, host_data, host_files, host_releases, host_state
from tests.simulation.edges.host_connection import PLAYBOOK_S, PROGRAM_S, HostConnection
from tests.simulation.edges.host_state import Holder
from tests.simulation.process import Process
from tests.simulation.world.unit import control_dir
from zkprov.hosts.host import checked_label, dynamic_file, place_of, places_of
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost


class SimulatedHost:
    """Each act is one program on the machine: it happens completely or not at all."""

    def __init__(self, process: Process, host: InventoryHost) -> None:
        self.host = host
        self.name = host.name
        self.fence_file = f"{control_dir(host)}/run"
        self._world = process.world
        connection = HostConnection(process, host.name)
        self._act = connection.act
        self._read = connection.read
        self._run_hook = connection.run_hook
        self._holder = Holder()
        self._is_ready_to_stop = False

    # -- the fence

    def fence(self, run: str, attempt: int = 0) -> bool:
        had = self._act("fence", host_state.fence, Holder(run, attempt))
        self._holder = Holder(run, attempt)
        return had

    def unfence(self, run: str, attempt: int = 0) -> None:
        self._act("unfence", host_state.unfence, Holder(run, attempt))
        self._holder = Holder()

    def fenced_by(self) -> str | None:
        return self._read(lambda machine: machine.fence[0] if machine.fence else None)

    # -- files

    def configure(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        self._holder = Holder(run, attempt)
        texts = {name: content if isinstance(content, str) else content.decode() for name, content in files.items()}
        places = {place_of(self.host, name): text for name, text in texts.items()}
        self._act("configure", host_files.configure, self._world, self._holder, places)

    def configure_and_start(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        self.configure(files, run, attempt)
        if self._read(lambda machine: machine.disabled):
            self.enable()
        self.start()

    def write_list(self, path: str, text: str, run: str, attempt: int = 0) -> None:
        self._act("write-list", host_files.write_list, Holder(run, attempt), dynamic_file(self.host, path), text)

    def replace_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        places = places_of(self.host, files)
        self._act("replace-files", host_files.replace_files, self._world, Holder(run, attempt), places)

    def check_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        self._read(host_files.check_files, Holder(run, attempt), places_of(self.host, files))

    def edit_zoo_cfg(self, settings: Mapping[str, str], run: str, attempt: int = 0) -> bool:
        return self._act("edit-zoo-cfg", host_files.edit_zoo_cfg, self._world, Holder(run, attempt), settings)

    def read_zoo_cfg(self) -> str:
        return self._read(host_files.read_zoo_cfg)

    def newest_dynamic_file(self) -> tuple[str, str] | None:
        return self._read(host_files.newest_dynamic_file)

    def write_dynamic_file(self, config: Members, run: str, attempt: int = 0) -> str:
        return self._act("write-dynamic-file", host_files.write_dynamic_file, Holder(run, attempt), config)

    def put_back(self, run: str, attempt: int = 0, *, running: bool = False) -> bool:
        return self._act("put-back", host_files.put_back, self._world, Holder(run, attempt), running)

    def has_replaced_files(self, run: str) -> bool:
        return bool(self._read(host_files.replaced_files, run))

    def drop_replaced_files(self, run: str, attempt: int = 0) -> None:
        self._act("drop-replaced-files", host_files.drop_replaced_files, Holder(run, attempt))

    # -- releases

    def install(self) -> None:
        self._act("install", host_releases.install, self.host, takes_s=PLAYBOOK_S)

    def releases(self) -> tuple[str, ...]:
        return self._read(host_releases.releases)

    def install_release(self, release: str, run: str, attempt: int = 0, *, any_unit: bool = False) -> None:
        if self._read(host_releases.has_release, Holder(run, attempt), release, any_unit):
            return
        source = self.host.source_of(release)
        if source is None or not source.archive:
            remedy = f"name it in zkprov_releases, as {release}: {{archive: …, sha512: …}}"
            raise BadInput(f"no archive is set for {release}", place=self.name, remedy=remedy)
        self._holder = Holder(run, attempt)
        self._act("install-release", host_releases.add_release, release, takes_s=PLAYBOOK_S)

    def current(self) -> str:
        return self._read(host_releases.current)

    def switch(self, release: str, run: str, attempt: int = 0) -> None:
        self._act("switch", host_releases.switch, Holder(run, attempt), release)

    def layout(self) -> Layout:
        return self._read(host_releases.layout)

    def note_layout(self, former: str, run: str, attempt: int = 0) -> None:
        self._act("note-layout", host_releases.note_layout, Holder(run, attempt), former)

    def take_layout(self, release: str, run: str, attempt: int = 0) -> None:
        self._act("take-layout", host_releases.take_layout, Holder(run, attempt), release)

    def confirm_layout(self, run: str, attempt: int = 0) -> None:
        self._read(host_releases.confirm_layout, Holder(run, attempt))

    def take_previous_layout(self, release: str, run: str, attempt: int = 0) -> None:
        self._act("take-previous-layout", host_releases.take_previous_layout, Holder(run, attempt), release)

    def leave_layout(self, live: Members, run: str, attempt: int = 0) -> None:
        """`live` is only needed for a zoo.cfg that was moved, and a simulated server can write next to its own."""
        self._act("leave-layout", host_releases.leave_layout, Holder(run, attempt))

    # -- the server and its machine

    def start(self) -> None:
        self._act("start", host_state.start, self._world, self._holder)

    def before_stop(self) -> bool:
        if self._is_ready_to_stop or "before-stop" not in self._world.hooks or not self.is_active():
            return False
        self._is_ready_to_stop = self._run_hook("before-stop")
        return True

    def stop(self, timeout_s: float) -> None:
        self.before_stop()
        self._is_ready_to_stop = False
        self._act("stop", host_state.stop, self._world, self._holder)

    def stop_observer(self, server: int, version: int, wait_s: float, timeout_s: float, ready: Event) -> bool:
        """Without threads, no program can watch the leader while zkprov sends the reconfig. So this host can only `stop`."""
        return False

    def restart(self, timeout_s: float) -> None:
        self._act("restart", host_state.restart, self._world, self._holder)

    def is_active(self) -> bool:
        return self._read(lambda machine: machine.server is not None)

    def disable(self) -> None:
        self._act("disable", host_state.set_disabled, True)

    def enable(self) -> None:
        self._act("enable", host_state.set_disabled, False)

    def boot(self) -> Boot:
        return self._read(host_state.boot)

    def note_reboot(self, run: str, attempt: int, server: int) -> bool:
        return self._act("note-reboot", host_state.note_reboot, Holder(run, attempt), server)

    def reboot(self, boot: str, timeout_s: float) -> None:
        self._act("reboot", host_state.order_reboot, self._world, self._holder, boot, takes_s=PLAYBOOK_S)

    # -- data

    def set_aside(self, label: str) -> str:
        return self._act("set-aside", host_data.set_aside, checked_label(label))

    def exists(self) -> bool:
        return self._read(host_data.exists)

    def mark_disk(self) -> str:
        return self._act("mark-disk", host_data.mark_disk, self._world)

    def has_data(self) -> bool:
        return self._read(lambda machine: machine.data is not None)

    def logged_transaction(self, zxid: int | None = None) -> tuple[int, int] | None:
        return self._read(host_data.logged_transaction, zxid)

    def backup(self, act: str, **given: Any) -> Any:
        # a simulated backup is always in the folder that has its name
        given.pop("folder", None)
        if act in host_backups.READING:
            return self._read(partial(host_backups.READING[act], **given))
        if act not in host_backups.CHANGING:
            raise NotImplementedError(f"the backup act {act} is not simulated")
        takes_s = PROGRAM_S
        if act == "copy" and given["data"]:
            self._holder = Holder(given["run"])
            takes_s = PLAYBOOK_S
        return self._act(f"backup-{act}", partial(host_backups.CHANGING[act], **given), takes_s=takes_s)
