"""Reads the files of the hosts that are this machine, and whether a server runs on them.

All reads of one survey share the lists of processes and connections, which take the most time.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.errors import ZkprovError
from zkprov.model.host.disk_facts import (
    READS_WITHIN_S,
    TOGETHER_S,
    Disk,
    DiskSpace,
    FailedWrite,
    Peer,
    ProcessFacts,
    run_in_fence,
)
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact

if TYPE_CHECKING:
    from zkprov.hosts.host import Host
    from zkprov.hosts.local.processes import ServerProcess

AGAIN_S = 0.9
"""How long the list of connections is used again. The kernel takes 4 ms to list all, and surveys follow fast."""


class LocalDisks:
    """The disks of this machine. `of_look` returns a reader for one survey."""

    def __init__(self, hosts: Sequence[InventoryHost]) -> None:
        self._ports = {port for host in hosts for port in (host.quorum_port, host.election_port)}
        self._established: set[tuple[str, int, str, int]] = set()
        self._read_at = float("-inf")

    def of_look(self) -> LocalLook:
        return LocalLook(self)

    def peers(self, host: InventoryHost) -> tuple[Peer, ...]:
        """The servers that are connected to this one, or were `AGAIN_S` ago."""
        from zkprov.remote.process.tcp_peers import connected, established

        own = [host.quorum_port, host.election_port]
        if time.monotonic() - self._read_at > AGAIN_S or not self._ports.issuperset(own):
            self._ports.update(own)
            self._established = established(sorted(self._ports))
            self._read_at = time.monotonic()
        return tuple(Peer(*one) for one in connected(own, self._established))


class LocalLook:
    def __init__(self, disks: LocalDisks) -> None:
        self._disks = disks

    def read(self, host: InventoryHost) -> Fact[Disk]:
        from zkprov.hosts.local.host import LocalHost
        from zkprov.hosts.local.processes import MAIN_CLASS, command_line, since
        from zkprov.observe.host.disk import read_host
        from zkprov.observe.host.files import LocalFiles
        from zkprov.remote.files.disk_space import unwritten

        here = LocalHost(host)
        written = None
        runs = here.processes(lambda: self._running)
        words = command_line(runs[0]) if runs else ()
        flags = flags_of(words[: words.index(MAIN_CLASS)]) if MAIN_CLASS in words else None
        fact = read_host(host, LocalFiles(walk=not runs), flags)
        if fact.value is None:
            return fact
        active = here.is_active() if host.is_active_command else bool(runs)
        with contextlib.suppress(OSError):
            written = Path(host.zoo_cfg).stat().st_mtime > since(runs[0]) + READS_WITHIN_S if runs else None
        itself = written and _is_written_by_server(host, fact.value)
        peers = self._disks.peers(host) if active else ()
        rooms = _rooms(host, fact.value)
        said = unwritten(host.log_dir, time.time())
        found = msgspec.structs.replace(
            fact.value,
            active=active,
            written_since=written,
            process=_facts_of(runs[0]) if runs else None,
            written_by_server=bool(itself),
            peers=peers,
            rooms=rooms,
            unwritten=FailedWrite(*said) if said else None,
            fence=_fence_holder(here),
        )
        missing = f"{host.zoo_cfg}: missing"
        others = [s.zoo_cfg for s in self._running if str(Path(s.zoo_cfg).parent) == host.zoo_cfg_dir]
        if not runs and others and missing in found.problems:
            elsewhere = f"{missing}, and a server runs there on {others[0]}"
            problems = tuple(elsewhere if p == missing else p for p in found.problems)
            found = msgspec.structs.replace(found, problems=problems, server_elsewhere=elsewhere, server_file=others[0])
        return msgspec.structs.replace(fact, value=found)

    @cached_property
    def _running(self) -> tuple[ServerProcess, ...]:
        from zkprov.hosts.local.processes import running_servers

        return tuple(running_servers())


def _fence_holder(host: Host) -> str:
    try:
        return run_in_fence(host.fenced_by() or "")
    except ZkprovError:
        return ""


def _facts_of(server: ServerProcess) -> ProcessFacts:
    from zkprov.remote.process.server_processes import bytes_read

    return ProcessFacts(f"{server.pid}@{server.started}", bytes_read(server.pid))


def _rooms(host: InventoryHost, disk: Disk) -> tuple[DiskSpace, ...]:
    """The disk space for dataDir and dataLogDir, as its zoo.cfg names them."""
    from zkprov.remote.files.disk_space import room_at

    data = disk.settings.get("dataDir") or host.data_dir
    logs = disk.settings.get("dataLogDir") or (data if disk.settings.get("dataDir") else host.data_log_dir) or data
    folders = dict.fromkeys(str(Path(host.zoo_cfg_dir) / folder) for folder in (data, logs))
    return tuple(DiskSpace(path, *found) for path in folders if (found := room_at(path)) is not None)


def _is_written_by_server(host: InventoryHost, disk: Disk) -> bool:
    """Whether zoo.cfg is as old as the dynamic configuration, so that ZooKeeper has written both."""
    if disk.acting is None or not disk.acting.members.version:
        return False
    with contextlib.suppress(OSError):
        times = [Path(path).stat().st_mtime for path in (host.zoo_cfg, disk.acting.source)]
        return abs(times[0] - times[1]) < TOGETHER_S
    return False
