"""The `Service` and the `NewServer` of a host over SSH.

A play takes seconds to begin, during which a member would be down. So a small program does the same as a playbook, unless the operator
has changed that playbook or has a command of their own.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from threading import Event

from zkprov.hosts.acts import server as acts
from zkprov.hosts.host import NewServer
from zkprov.hosts.parts.hooks import HookedService
from zkprov.hosts.parts.service import HOOKS_WHILE_STOPPED, FailedBeforeStart
from zkprov.hosts.paths import place_of
from zkprov.hosts.ssh.transport import SshTransport
from zkprov.hosts.ssh.variables import least_java
from zkprov.hosts.transport import Act, FenceHolder
from zkprov.model.errors import NotHealthyError, ZkprovError


class SshService(HookedService):
    """What a systemd unit and a container share: programs start and stop the server, between the operator's hooks."""

    stop_more_s = 50.0
    """Additional time to end a server by force, and for the connection."""
    start_s = 120.0
    """For a unit that systemd starts slowly. A server that starts is not waited for."""

    def __init__(self, transport: SshTransport) -> None:
        super().__init__(transport.plays)
        self._transport = transport
        self._plays = transport.plays
        self._host = transport.host

    def is_active(self) -> bool:
        return self._transport.perform(acts.IsActive())

    def check_stopped(self, holder: FenceHolder | None = None) -> None:
        if self._needs_stop():
            raise NotHealthyError("a server is running here", place=self._host.name, remedy="stop it first")

    def disable(self, *, for_repair: bool = False) -> None:
        self._transport.perform(acts.Disable(self._transport.holder, for_repair))

    def enable(self) -> None:
        self._transport.perform(acts.Enable())

    def enable_after_repair(self) -> None:
        self._transport.perform(acts.EnableAfterRepair(self._transport.holder))

    def start(self, *, recreates: bool = False) -> None:
        with self._between_start_hooks():
            self._start_server(recreates)

    def check_can_return(self, *, reboots: bool) -> None:
        # Ansible logs in and calls sudo in a way of its own
        has_hook = any(map(self._plays.has_hook_playbook, HOOKS_WHILE_STOPPED))
        needs_ansible = reboots or has_hook or self._needs_playbook("start")
        if needs_ansible and not self._needs_playbook("stop"):
            self.check_ansible()

    def check_ansible(self) -> None:
        self._plays.run("reach")

    def _needs_playbook(self, phase: str) -> bool:
        return False

    def stop_observer(self, watch: acts.ObserverWatch, timeout_s: float, ready: Event) -> bool:
        if self._has_own("stop"):
            return False
        act = acts.StopObserver(self._transport.holder, timeout_s, watch)
        return self._transport.perform(act, limit_s=timeout_s + watch.wait_s + self.stop_more_s, ready=ready)

    def restart(self, timeout_s: float, *, recreates: bool = False) -> None:
        if self.involves_operator():
            self.stop(timeout_s)
            self.start(recreates=recreates)
            return
        act = acts.Restart(self._transport.holder, timeout_s, recreates)
        self._transport.perform(act, limit_s=timeout_s + self.stop_more_s + self.start_s)

    def recreate(self, instance: str, timeout_s: float) -> None:
        self.restart(timeout_s, recreates=True)

    def _start_server(self, recreates: bool) -> None:
        self._transport.perform(acts.Start(self._transport.holder, recreates), limit_s=self.start_s)

    def _stop_server(self, timeout_s: float) -> None:
        self._transport.perform(acts.Stop(self._transport.holder, timeout_s), limit_s=timeout_s + self.stop_more_s)

    def _needs_stop(self) -> bool:
        return not self._transport.perform(acts.IsAtRest())


class SystemdService(SshService):
    """zkprov_start_command, zkprov_stop_command and zkprov_is_active_command replace the systemd unit. They run without a shell."""

    def is_active(self) -> bool:
        if self._host.is_active_command:
            return self._transport.perform(acts.TryCommand(self._host.is_active_command))
        return super().is_active()

    def check_stopped(self, holder: FenceHolder | None = None) -> None:
        # each act looks for the unit and the process itself, but does not know the operator's command
        if self._host.is_active_command and self.is_active():
            raise NotHealthyError("a server is running here", place=self._host.name, remedy="stop it first")

    def can_start_with_changes(self) -> bool:
        return not (self.involves_operator() or self._host.is_active_command)

    def start_with(self, changes: Sequence[Act[None]], *, stop_s: float | None) -> None:
        transport = self._transport
        before_start = list(changes) if stop_s is None else [acts.Stop(transport.holder, stop_s), *changes]
        start = acts.Start(transport.holder)
        in_a_row = acts.InARow(
            transport.holder, [(act.program, transport.arguments(act)) for act in (*before_start, start)]
        )
        replies = transport.perform(in_a_row, limit_s=(stop_s or 0) + self.stop_more_s + self.start_s)
        try:
            for act, reply in zip(before_start, replies, strict=False):
                act.result_in(reply, self._host.name)
        except ZkprovError as error:
            raise FailedBeforeStart(error) from None
        start.result_in(replies[-1], self._host.name)

    def _start_server(self, recreates: bool) -> None:
        if not self._needs_playbook("start"):
            super()._start_server(recreates)
            return
        if self._transport.holder.run:
            # the operator's playbook may not know the marker
            self.enable_after_repair()
        self._plays.run("start")

    def _stop_server(self, timeout_s: float) -> None:
        if self._needs_playbook("stop"):
            self._plays.run("stop", {"zkprov_stop_timeout": timeout_s})
        else:
            super()._stop_server(timeout_s)

    def _needs_stop(self) -> bool:
        return self.is_active() if self._host.stop_command else super()._needs_stop()

    def _has_own(self, phase: str) -> bool:
        return super()._has_own(phase) or self._needs_playbook(phase)

    def _needs_playbook(self, phase: str) -> bool:
        command = self._host.start_command if phase == "start" else self._host.stop_command
        return bool(command) or self._plays.is_changed(phase)


class SystemdNewServer(NewServer):
    def __init__(self, transport: SshTransport, service: SystemdService) -> None:
        self._transport = transport
        self._plays = transport.plays
        self._host = transport.host
        self._service = service

    def check_installable(self, *, replaces_unit: bool = True) -> None:
        host = self._host
        if host.start_command:
            return
        source = host.source_of(host.release)
        check = acts.CheckInstallable(
            java=host.java,
            least_java=least_java(host),
            java_comes=host.java == "java",
            release=host.release or "",
            classpath=host.classpath,
            archive=source.archive if source else "",
            is_listed=host.release in host.releases,
            replaces_unit=replaces_unit,
        )
        self._transport.perform(check)

    def has_own_playbook(self) -> bool:
        return not self._host.start_command and self._plays.is_replaced("install")

    def prepare_install(self, holder: FenceHolder) -> None:
        if self._host.start_command:
            return
        self._transport.holder = holder
        self._plays.run_hooks("before", "install")
        # the operator's playbook may expect a stopped server
        if not self.has_own_playbook():
            self._transport.perform(acts.MakeInstallDir(holder))
            self._plays.run("install", {"zkprov_early": True})

    def can_install_early(self) -> bool:
        has_own_tasks = self._plays.has_hooks_around("install") or self._plays.is_changed("install")
        return not has_own_tasks and not self._host.start_command

    def install(self) -> None:
        if not self._host.start_command:
            self._plays.run_with_hooks("install")

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        self._bring_up(files, holder, starts=False)

    def configure_and_start(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        has_hook_between = self._plays.has_hook("after-configure") or self._plays.has_hook("before-start")
        if has_hook_between or self._transport.perform(acts.IsDisabled()):
            super().configure_and_start(files, holder)
        else:
            self._bring_up(files, holder, starts=True)

    def _bring_up(self, files: Mapping[str, str | bytes], holder: FenceHolder, *, starts: bool) -> None:
        """One program or playbook, with the hooks before its first phase and after its last one."""
        self._transport.holder = holder
        for name in files:
            place_of(self._host, name)  # refuses an invalid name
        phases = ("configure", "start") if starts else ("configure",)
        playbook = "_and_".join(phases)

        self._plays.run_hooks("before", phases[0])
        if self._host.start_command or any(self._plays.is_changed(name) for name in (*phases, playbook)):
            self._plays.run(playbook, files=files)
        else:
            contents = {name: text if isinstance(text, bytes) else text.encode() for name, text in files.items()}
            act = acts.ConfigureAndStart(holder, contents) if starts else acts.Configure(holder, contents)
            self._transport.perform(act, limit_s=self._service.start_s)
        self._plays.run_hooks("after", phases[-1])
