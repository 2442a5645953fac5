"""A `Host` on a simulated machine. It follows `AnsibleHost` with zkprov's own playbooks.

The fence, the files and the data are zkprov's real parts, over a simulated transport. Each act is one program on the machine: it
happens completely or not at all.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from threading import Event
from typing import Any

from tests.simulation.edges import host_backups, host_data, host_files, host_releases, host_state
from tests.simulation.edges.host_connection import PLAYBOOK_S, PROGRAM_S, HostConnection
from tests.simulation.process import Process
from tests.simulation.world.unit import control_dir
from zkprov.hosts.host import Host
from zkprov.hosts.parts.fence import HostFence
from zkprov.hosts.parts.files import MemberFiles
from zkprov.hosts.parts.layout import UnitLayout
from zkprov.hosts.parts.machine import HostMachine
from zkprov.hosts.parts.new_server import NewServer
from zkprov.hosts.parts.releases import HostReleases
from zkprov.hosts.parts.service import ObserverWatch, Service
from zkprov.hosts.paths import place_of
from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost


class SimulatedHost(Host):
    runs_hooks = True

    def __init__(self, process: Process, host: InventoryHost) -> None:
        transport = SimulatedTransport(process, host)
        fence = HostFence(transport)
        service = SimulatedService(transport, fence)
        super().__init__(
            transport=transport,
            fence=fence,
            service=service,
            new_server=SimulatedNewServer(transport, fence, service),
            releases=SimulatedReleases(transport, fence),
            layout=SimulatedLayout(transport, fence),
            machine=SimulatedBoots(transport, fence),
        )
        self.files = SimulatedFiles(transport, service)
        self._world = process.world
        self._connection = transport.connection

    def backup(self, act: str, **arguments: Any) -> Any:
        # a simulated backup is always in the folder that has its name
        arguments.pop("folder", None)
        if act in host_backups.READING:
            return self._connection.read(partial(host_backups.READING[act], **arguments))
        if act not in host_backups.CHANGING:
            raise NotImplementedError(f"the backup act {act} is not simulated")

        takes_s = PROGRAM_S
        if act == "copy" and arguments["data"]:
            self.fence.holder = FenceHolder(arguments["run"])
            takes_s = PLAYBOOK_S
        return self._connection.act(f"backup-{act}", partial(host_backups.CHANGING[act], **arguments), takes_s=takes_s)


class SimulatedTransport:
    own_folders = ()

    def __init__(self, process: Process, host: InventoryHost) -> None:
        self.host = host
        self.control = control_dir(host)
        self.server_user = host.user
        self.world = process.world
        self.connection = HostConnection(process, host.name)

    def act(self, act: str, holder: FenceHolder | None = None, **arguments: Any) -> Any:
        change = self.connection.act
        read = self.connection.read
        world = self.world
        acts: dict[str, Callable[[], Any]] = {
            "fence": lambda: change("fence", host_state.fence, holder),
            "unfence": lambda: change("unfence", host_state.unfence, holder),
            "fenced_by": lambda: read(host_state.fenced_by),
            "check_files": lambda: read(host_files.check_files, holder, arguments["files"]),
            "lay_files": lambda: change("replace-files", host_files.replace_files, world, holder, arguments["files"]),
            "read_zoo_cfg": lambda: read(host_files.read_zoo_cfg),
            "newest_dynamic_file": lambda: read(host_files.newest_dynamic_file),
            "write_dynamic_file": lambda: change(
                "write-dynamic-file", host_files.write_dynamic_file, holder, arguments["version"], arguments["text"]
            ),
            "lay_list": lambda: change(
                "write-list", host_files.write_list, holder, arguments["path"], arguments["text"]
            ),
            "put_back": lambda: change("put-back", host_files.put_back, world, holder, arguments["running"]),
            "has_former": lambda: read(host_files.replaced_files, arguments["run"]),
            "drop_former": lambda: change("drop-replaced-files", host_files.drop_replaced_files, holder),
            "exists": lambda: read(host_data.exists),
            "has_data": lambda: read(lambda machine: machine.data is not None),
            "logged_transaction": lambda: read(host_data.logged_transaction, arguments["zxid"]),
            "mark_disk": lambda: change("mark-disk", host_data.mark_disk, world),
            "set_aside": lambda: change("set-aside", host_data.set_aside, arguments["label"]),
        }
        return acts[act]()

    def run(self, program: str, arguments: Mapping[str, Any]) -> Any:
        """Simulated files have no permissions, so there are none to close or to reopen."""
        if program != "private_files":
            raise NotImplementedError(f"the program {program} is not simulated")

    def log_change(self, change: str) -> AbstractContextManager[object]:
        return nullcontext()


class SimulatedFiles(MemberFiles):
    _transport: SimulatedTransport

    def edit_zoo_cfg(self, settings: Mapping[str, str], holder: FenceHolder) -> bool:
        """One act, so that a scenario has its points even if the file does not change."""
        transport = self._transport
        return transport.connection.act("edit-zoo-cfg", host_files.edit_zoo_cfg, transport.world, holder, settings)


class _SimulatedPart:
    def __init__(self, transport: SimulatedTransport, fence: HostFence) -> None:
        self._host = transport.host
        self._world = transport.world
        self._act = transport.connection.act
        self._read = transport.connection.read
        self._run_hook = transport.connection.run_hook
        self._fence = fence


class SimulatedService(_SimulatedPart, Service):
    _has_run_stop_hook = False

    def is_active(self) -> bool:
        return self._read(lambda machine: machine.server is not None)

    def check_stopped(self, holder: FenceHolder | None = None) -> None:
        """Each simulated act notices a running server itself."""

    def start(self) -> None:
        self._act("start", host_state.start, self._world, self._fence.holder)

    def run_hook_before_stop(self) -> bool:
        if self._has_run_stop_hook or "before-stop" not in self._world.hooks or not self.is_active():
            return False
        self._has_run_stop_hook = self._run_hook("before-stop")
        return True

    def stop(self, timeout_s: float) -> None:
        self.run_hook_before_stop()
        self._has_run_stop_hook = False
        self._act("stop", host_state.stop, self._world, self._fence.holder)

    def stop_observer(self, watch: ObserverWatch, timeout_s: float, ready: Event) -> bool:
        """Without threads, no program can watch the leader while zkprov sends the reconfig. So this host can only `stop`."""
        return False

    def restart(self, timeout_s: float) -> None:
        self._act("restart", host_state.restart, self._world, self._fence.holder)

    def disable(self, *, for_repair: bool = False) -> None:
        self._act("disable", host_state.disable, for_repair)

    def enable(self) -> None:
        self._act("enable", host_state.enable)

    def enable_after_repair(self) -> None:
        if self._read(lambda machine: machine.disabled_by_repair):
            self._act("enable", host_state.enable_after_repair, self._fence.holder)


class SimulatedNewServer(_SimulatedPart, NewServer):
    def __init__(self, transport: SimulatedTransport, fence: HostFence, service: Service) -> None:
        super().__init__(transport, fence)
        self._service = service

    def install(self) -> None:
        self._act("install", host_releases.install, self._host, takes_s=PLAYBOOK_S)

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        self._fence.holder = holder
        texts = {name: content if isinstance(content, str) else content.decode() for name, content in files.items()}
        places = {place_of(self._host, name): text for name, text in texts.items()}
        self._act("configure", host_files.configure, self._world, holder, places)

    def configure_and_start(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        self.configure(files, holder)
        if self._read(lambda machine: machine.disabled):
            self._service.enable()
        self._service.start()


class SimulatedReleases(_SimulatedPart, HostReleases):
    def installed(self) -> tuple[str, ...]:
        return self._read(host_releases.releases)

    def install(self, release: str, holder: FenceHolder, *, any_unit: bool = False) -> None:
        if self._read(host_releases.has_release, holder, release, any_unit):
            return
        source = self._host.source_of(release)
        if source is None or not source.archive:
            remedy = f"name it in zkprov_releases, as {release}: {{archive: …, sha512: …}}"
            raise BadInput(f"no archive is set for {release}", place=self._host.name, remedy=remedy)
        self._fence.holder = holder
        self._act("install-release", host_releases.add_release, release, takes_s=PLAYBOOK_S)

    def current(self) -> str:
        return self._read(host_releases.current)

    def switch(self, release: str, holder: FenceHolder) -> None:
        self._act("switch", host_releases.switch, holder, release)


class SimulatedLayout(_SimulatedPart, UnitLayout):
    def read(self) -> Layout:
        return self._read(host_releases.layout)

    def note(self, former: str, holder: FenceHolder) -> None:
        self._act("note-layout", host_releases.note_layout, holder, former)

    def take(self, release: str, holder: FenceHolder) -> None:
        self._act("take-layout", host_releases.take_layout, holder, release)

    def confirm(self, holder: FenceHolder) -> None:
        self._read(host_releases.confirm_layout, holder)

    def take_previous(self, release: str, holder: FenceHolder) -> None:
        self._act("take-previous-layout", host_releases.take_previous_layout, holder, release)

    def leave(self, live: Members, holder: FenceHolder) -> None:
        """`live` is only needed for a zoo.cfg that was moved, and a simulated server can write next to its own."""
        self._act("leave-layout", host_releases.leave_layout, holder)


class SimulatedBoots(_SimulatedPart, HostMachine):
    def boot(self) -> Boot:
        return self._read(host_state.boot)

    def note_reboot(self, server: int, holder: FenceHolder) -> bool:
        return self._act("note-reboot", host_state.note_reboot, holder, server)

    def reboot(self, boot: str, timeout_s: float) -> None:
        self._act("reboot", host_state.order_reboot, self._world, self._fence.holder, boot, takes_s=PLAYBOOK_S)
