"""A `Host` on a simulated machine. It follows `AnsibleHost` with zkprov's own playbooks.

The parts that all hosts share are zkprov's real ones, over a simulated transport.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from tests.simulation.edges import host_files, host_releases, host_state
from tests.simulation.edges.host_connection import PLAYBOOK_S, HostConnection
from tests.simulation.edges.host_programs import ProgramCall
from tests.simulation.support.process import Process
from tests.simulation.world.unit import control_dir
from zkprov.hosts.acts.backup import CopyBackup
from zkprov.hosts.acts.server import Reboot
from zkprov.hosts.host import Host, HostReleases, NewServer
from zkprov.hosts.parts.files import MemberFiles
from zkprov.hosts.parts.service import HOOKS_WHILE_STOPPED, FailedBeforeStart, Service
from zkprov.hosts.paths import place_of
from zkprov.hosts.transport import Act, FenceHolder, Result, Transport
from zkprov.model.errors import BadInput, UnreachableError, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost


class SimulatedHost(Host):
    runs_hooks = True

    def __init__(self, process: Process, host: InventoryHost) -> None:
        transport = SimulatedTransport(process, host)
        service = SimulatedService(transport)
        super().__init__(transport, service, SimulatedNewServer(transport, service), SimulatedReleases(transport))
        self.files = SimulatedFiles(transport, service)


class SimulatedTransport(Transport):
    def __init__(self, process: Process, host: InventoryHost) -> None:
        super().__init__(host, control_dir(host))
        self.world = process.world
        self.connection = HostConnection(process, host.name)

    def perform(self, act: Act[Result]) -> Result:
        match act:
            case Reboot(boot):
                self.connection.act(
                    "reboot", host_state.order_reboot, self.world, self.holder, boot, takes_s=PLAYBOOK_S
                )
                return act.result_in({}, self.host.name)
            case CopyBackup(data=True):
                self.holder = FenceHolder(act.run)
                with self.hooks_around("backup"):
                    return self._call(act)
        return self._call(act)

    @contextmanager
    def hooks_around(self, phase: str) -> Iterator[None]:
        self.connection.run_hook(f"before-{phase}")
        yield
        self.connection.run_hook(f"after-{phase}")

    def _call(self, act: Act[Result]) -> Result:
        call = ProgramCall(self.world, self.connection, self.arguments(act))
        return act.result_in(call.reply(act.program), self.host.name)


class SimulatedFiles(MemberFiles):
    _transport: SimulatedTransport

    def edit_zoo_cfg(self, settings: Mapping[str, str], holder: FenceHolder) -> bool:
        """One act, so that a scenario has its points even if the file does not change."""
        transport = self._transport
        return transport.connection.act("edit-zoo-cfg", host_files.edit_zoo_cfg, transport.world, holder, settings)


class _SimulatedPart:
    def __init__(self, transport: SimulatedTransport) -> None:
        self._host = transport.host
        self._world = transport.world
        self._act = transport.connection.act
        self._read = transport.connection.read
        self._run_hook = transport.connection.run_hook
        self._transport = transport


class SimulatedService(_SimulatedPart, Service):
    """Without threads, no program can watch the leader while zkprov sends the reconfig. So it has no `stop_observer`."""

    _has_run_stop_hook = False
    _has_run_start_hook = False
    _held_hooks: tuple[str, ...] = ()
    _owes_hook_after_stop = False

    def is_active(self) -> bool:
        return self._read(lambda machine: machine.server is not None)

    def check_stopped(self, holder: FenceHolder | None = None) -> None:
        """Each simulated act notices a running server itself."""

    def start(self) -> None:
        if not self._has_run_start_hook:
            self.run_hook_before_start()
        self._has_run_start_hook = False
        self._act("start", host_state.start, self._world, self._transport.holder)
        self._held_hooks = ()
        self._owes_hook_after_stop = False
        self.run_hook_after_start()

    def run_hook_after_start(self) -> None:
        self._run_hook("after-start")

    def owe_hook_after_stop(self) -> None:
        self._owes_hook_after_stop = True

    def run_hook_before_start(self) -> bool:
        self._has_run_start_hook = not self._held_hooks and self._run_hook("before-start")
        return self._has_run_start_hook

    def involves_operator(self) -> bool:
        return not self._world.hooks.isdisjoint(("before-stop", *HOOKS_WHILE_STOPPED, "after-start"))

    def run_hook_before_stop(self) -> bool:
        if self._has_run_stop_hook or "before-stop" not in self._world.hooks or not self.is_active():
            return False
        self._has_run_stop_hook = self._run_hook("before-stop")
        return True

    def stop(self, timeout_s: float) -> None:
        is_at_rest = self._world.machines[self._host.name].server is None
        self.run_hook_before_stop()
        self._has_run_stop_hook = False
        self._act("stop", host_state.stop, self._world, self._transport.holder)
        if not is_at_rest:
            self.owe_hook_after_stop()
        if not self._held_hooks:
            self.release_hooks()

    def hold_hooks(self) -> tuple[str, ...]:
        self._held_hooks = tuple(hook for hook in HOOKS_WHILE_STOPPED if hook in self._world.hooks)
        return self._held_hooks

    def release_hooks(self) -> bool:
        were_held = bool(self._held_hooks)
        self._held_hooks = ()
        if self._owes_hook_after_stop:
            self._owes_hook_after_stop = False
            self._run_hook("after-stop")
        return were_held

    def restart(self, timeout_s: float) -> None:
        if self.involves_operator():
            self.stop(timeout_s)
            self.start()
            return
        self._act("restart", host_state.restart, self._world, self._transport.holder)

    def can_start_with_changes(self) -> bool:
        return not self.involves_operator()

    def start_with(self, changes: Sequence[Act[None]], *, stop_s: float | None) -> None:
        """Each act keeps its points, because the program on a host may end with its connection."""
        try:
            if stop_s is not None:
                self.stop(stop_s)
            for act in changes:
                self._transport.perform(act)
        except UnreachableError:
            raise
        except ZkprovError as error:
            raise FailedBeforeStart(error) from None
        self.start()

    def disable(self, *, for_repair: bool = False) -> None:
        self._act("disable", host_state.disable, for_repair)

    def enable(self) -> None:
        self._act("enable", host_state.enable)

    def enable_after_repair(self) -> None:
        if self._read(lambda machine: machine.disabled_by_repair):
            self._act("enable", host_state.enable_after_repair, self._transport.holder)


class SimulatedNewServer(_SimulatedPart, NewServer):
    def __init__(self, transport: SimulatedTransport, service: Service) -> None:
        super().__init__(transport)
        self._service = service

    def can_install_early(self) -> bool:
        return self._world.hooks.isdisjoint(("before-install", "after-install"))

    def check_installable(self, *, replaces_unit: bool = True) -> None:
        self._read(host_releases.check_installable, self._host)

    def prepare_install(self, holder: FenceHolder) -> None:
        self._transport.holder = holder
        self._run_hook("before-install")
        self._act("prepare-install", host_releases.prepare_install, self._host, takes_s=PLAYBOOK_S)

    def install(self) -> None:
        with self._transport.hooks_around("install"):
            self._act("install", host_releases.install, self._host, takes_s=PLAYBOOK_S)

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        self._transport.holder = holder
        texts = {name: content if isinstance(content, str) else content.decode() for name, content in files.items()}
        places = {place_of(self._host, name): text for name, text in texts.items()}
        with self._transport.hooks_around("configure"):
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
            with self._transport.hooks_around("release"):
                return
        source = self._host.source_of(release)
        if source is None or not source.archive:
            remedy = f"name it in zkprov_releases, as {release}: {{archive: …, sha512: …}}"
            raise BadInput(f"no archive is set for {release}", place=self._host.name, remedy=remedy)
        self._transport.holder = holder
        with self._transport.hooks_around("release"):
            self._act("install-release", host_releases.add_release, release, takes_s=PLAYBOOK_S)

    def current(self) -> str:
        return self._read(host_releases.current)

    def switch(self, release: str, holder: FenceHolder) -> None:
        self._act("switch", host_releases.switch, holder, release)
