"""The `HostReader` for a host that is this machine.

A run takes several surveys a second. So the files are read without a program, and all reads of one survey share the
lists of processes and connections, which take the most time.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from zkprov.hosts.local import releases
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import ServerProcess, own_flags
from zkprov.hosts.local.server import NO_JMX_LOGGING, flags_for, flags_in_lines
from zkprov.model.config.jvm_flags import Flags, flags_of
from zkprov.model.errors import NotHealthyError, UnreachableError, ZkprovError
from zkprov.model.host.certificates import Stores
from zkprov.model.host.disk_facts import Disk, DiskSpace, FullDiskWrite, Peer, ProcessFacts, Sockets, run_in_fence
from zkprov.model.host.start_facts import Obstacle, StartChange, StartFacts, StartPart
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.disk import read_host, with_write_times
from zkprov.observe.host.files import LocalFiles
from zkprov.observe.host.key_stores import inventory_stores
from zkprov.observe.host.programs import Call, LocalRunner
from zkprov.observe.host.reader import HostReader
from zkprov.remote.files.disk_space import (
    config_space_at,
    disk_space_at,
    folder_to_measure,
    last_failed_write,
    without_inodes,
)
from zkprov.remote.files.safe_files import open_file, read_whole
from zkprov.remote.process import tcp_peers
from zkprov.remote.process.application import application_at
from zkprov.remote.process.java_options import started_options
from zkprov.remote.process.proc import bytes_read
from zkprov.remote.process.server_owner import may_write
from zkprov.remote.process.server_processes import java_started_at, read_server_command
from zkprov.remote.process.working_folder import working_folder

if TYPE_CHECKING:
    from zkprov.hosts.host import Host
    from zkprov.observe.host.installed import InstalledAnswer
    from zkprov.remote.requests.reads import ServerLookup

AGAIN_S = 0.9
"""How long the list of connections is used again. The kernel takes 4 ms to list all, and surveys follow fast."""
_ONE_AT_A_TIME = threading.Lock()
"""Threads that only read files are faster in turn; see `CallQueue`."""


class SharedSockets:
    """The sockets of this machine, for the readers of all hosts that are on it."""

    def __init__(self, hosts: Sequence[InventoryHost]) -> None:
        self._ports = {port for host in hosts if host.is_local for port in (host.quorum_port, host.election_port)}
        self._established: set[tuple[str, int, str, int]] = set()
        self._read_at = float("-inf")
        self._table: dict[str, list[str]] = {}
        self._table_read_at = float("-inf")
        self._reading_table = threading.Lock()

    def peers(self, host: InventoryHost) -> tuple[Peer, ...]:
        """The servers that are connected to this one, or were `AGAIN_S` ago."""
        own = [host.quorum_port, host.election_port]
        with self._reading_table:
            if time.monotonic() - self._read_at > AGAIN_S or not self._ports.issuperset(own):
                self._ports.update(own)
                self._established = tcp_peers.established(sorted(self._ports))
                self._read_at = time.monotonic()
        return tuple(Peer(*peer) for peer in tcp_peers.connected(own, self._established))

    def process(self, server: ServerProcess) -> ProcessFacts:
        """A socket that is younger than `AGAIN_S` may be missing."""
        with self._reading_table:
            if time.monotonic() - self._table_read_at > AGAIN_S:
                self._table = tcp_peers.socket_table()
                self._table_read_at = time.monotonic()
        sockets = msgspec.convert(tcp_peers.sockets_of(server.pid, self._table), Sockets | None)
        return ProcessFacts(f"{server.pid}@{server.started}", bytes_read(server.pid), sockets)


class LocalReader(HostReader):
    """`running`: the servers of this machine. The readers of one survey share that list."""

    def __init__(
        self, host: InventoryHost, sockets: SharedSockets, running: Callable[[], Iterable[ServerProcess]]
    ) -> None:
        super().__init__(host, LocalRunner())
        self._sockets = sockets
        self._running = running

    def disk(self) -> Fact[Disk]:
        host = self.host
        local_host = LocalHost(host)
        process = next(iter(local_host.processes(self._running)), None)
        flags = _flags_of(process) if process else None
        pid = process.pid if process else 0
        fact = read_host(host, LocalFiles(walk=process is None, pid=pid), flags, working_folder(pid))
        if process is None:
            fact = replace(fact, application=application_at((host.client_port, host.quorum_port, host.election_port)))
        if fact.value is None:
            return replace(fact, fence=_fence_holder(local_host))

        is_active = local_host.service.is_active() if host.is_active_command else process is not None
        spaces = _read_disk_space(host, fact.value)
        disk = replace(
            fact.value,
            active=is_active,
            peers=self._sockets.peers(host) if is_active else (),
            spaces=spaces,
            config_space=msgspec.convert(config_space_at(host.zoo_cfg_dir), DiskSpace | None),
            without_inodes=tuple(without_inodes([*(space.path for space in spaces), host.zoo_cfg_dir])),
            unwritten=_last_failed_write(host),
            fence=_fence_holder(local_host),
        )
        disk = self._with_process(disk, process) if process else self._with_server_on_other_file(disk)
        return replace(fact, value=disk)

    def _with_process(self, disk: Disk, process: ServerProcess) -> Disk:
        since = java_started_at(process.pid, process.started)
        disk = with_write_times(disk, self.host.zoo_cfg, LocalFiles().written_s, since)
        # trying it as another user needs a fork, which a process with threads cannot risk
        writable = may_write(process.pid, self.host.zoo_cfg_dir, may_fork=False)
        return replace(disk, process=self._sockets.process(process), config_writable=writable)

    def _with_server_on_other_file(self, disk: Disk) -> Disk:
        """If zoo.cfg is missing, add that a server runs on another file in its folder, such as zookeeper.properties."""
        for server in self._running():
            if str(Path(server.zoo_cfg).parent) == self.host.zoo_cfg_dir:
                return disk.with_server_elsewhere(server.zoo_cfg, f"a server runs there on {server.zoo_cfg}")
        return disk

    def stores(self) -> Stores:
        return inventory_stores(self.host)

    def _read_installed(self) -> InstalledAnswer:
        """Without a file jvm_flags, it has the flags of the server that zkprov has started."""
        from zkprov.observe.host.installed import InstalledAnswer, InstalledFile, installed_file, paths_of

        files = {name: installed_file(LocalFiles(), path) for name, path in paths_of(self.host).items()}
        flags = self._flags_of_process() if files["jvm_flags"].absent else None
        if flags is not None:
            files["jvm_flags"] = InstalledFile(data="\n".join(flags).encode())
        running = self._read_running() if self.host.start_command else None
        return InstalledAnswer(files, flags_of_process=flags is not None, running=running)

    def _flags_of_process(self) -> Sequence[str] | None:
        """The JVM flags in a command line that zkprov built; None for any other, and if no server runs."""
        processes = [] if self.host.start_command else LocalHost(self.host).processes(self._running)
        return own_flags(processes[0]) if processes else None

    def _server_arguments(self) -> ServerLookup:
        """The server runs as the user that starts zkprov."""
        return super()._server_arguments() | {"user": ""}

    def _read_start(self, change: StartChange, playbooks: Path | None) -> StartFacts:
        """zkprov itself starts Java, unless the operator has a command for that. No playbook is run."""
        from zkprov.observe.host.next_start import start_arguments

        host = self.host
        if host.start_command:
            return super()._read_start(change, playbooks=None)
        try:
            release = change.release or releases.current_release(Path(f"{host.config_dir}.zkprov"))
            software = releases.source_of(host, release) if release else releases.wanted_source(host)
            flags = (*flags_for(host, software, _next_flags(host, change)), NO_JMX_LOGGING)
        except NotHealthyError as error:
            return StartFacts((Obstacle(StartPart.JARS, error.problem),))
        except OSError as error:
            raise UnreachableError(f"{error.filename}: {error.strerror}", outcome=FactOutcome.DENIED) from None
        call = Call("next_start", start_arguments(host, change, software=software, flags=flags))
        with contextlib.nullcontext() if change.is_tried else _ONE_AT_A_TIME:
            return self.ask(call, StartFacts)


def _flags_of(process: ServerProcess) -> Flags | None:
    """None if the process has ended."""
    command = read_server_command(process.pid)
    return flags_of(started_options(command)) if command else None


def _next_flags(host: InventoryHost, change: StartChange) -> tuple[str, ...]:
    if (planned := dict(change.files).get("jvm_flags")) is not None:
        return flags_in_lines(planned)
    with contextlib.suppress(FileNotFoundError), open_file(f"{host.config_dir}/jvm_flags") as file:
        return flags_in_lines(read_whole(file).decode(errors="replace"))
    kept = LocalHost(host).flags_to_keep()
    return host.flags if kept is None else kept


def _last_failed_write(host: InventoryHost) -> FullDiskWrite | None:
    failure = last_failed_write(host.log_dir, time.time())
    return FullDiskWrite(*failure) if failure else None


def _fence_holder(host: Host) -> str:
    try:
        return run_in_fence(host.fence.held_by() or "")
    except ZkprovError:
        return ""


def _read_disk_space(host: InventoryHost, disk: Disk) -> tuple[DiskSpace, ...]:
    """The disk space for dataDir and dataLogDir, as its zoo.cfg names them."""
    data = disk.settings.get("dataDir") or host.data_dir
    # The inventory counts only if zoo.cfg names no dataDir.
    default_logs = data if disk.settings.get("dataDir") else host.data_log_dir
    logs = disk.settings.get("dataLogDir") or default_logs or data
    folders = dict.fromkeys(folder_to_measure(str(Path(folder))) for folder in (data, logs))
    return tuple(DiskSpace(path, *space) for path in folders if (space := disk_space_at(path)) is not None)
