"""The arguments of `remote/read/host_facts.py`, and what its answer means.

That program fetches a host's files and state in one round trip. The files are then interpreted by the same code as
those of this machine.
"""

from __future__ import annotations

import base64
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.host import disk_mark
from zkprov.model.host.certificates import Stores, store_settings
from zkprov.model.host.disk_facts import (
    CONTROL,
    Disk,
    DiskSpace,
    FullDiskWrite,
    Peer,
    ProcessFacts,
    Sockets,
    run_in_fence,
)
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.model.survey.kept_settings import kept_keys
from zkprov.observe.host.disk import NEXT, read_host, with_write_times, zoo_cfg_places
from zkprov.observe.host.files import MAX_BYTES, DataDirFacts, FetchedFiles, FetchedPath, FetchedStores
from zkprov.observe.host.key_stores import inventory_stores

if TYPE_CHECKING:
    from zkprov.remote.requests.reads import Facts


class Unit(msgspec.Struct, frozen=True):
    """The state of a systemd unit, in systemd's words: `load` (loaded, not-found, masked),
    `active`, `sub`, `file` (enabled, disabled, …).
    """

    load: str = ""
    active: str = ""
    sub: str = ""
    file: str = ""
    problem: str = ""

    @property
    def runs(self) -> bool:
        """Whether the unit runs, or systemd is about to start it again. `exited` is a unit without a process."""
        is_active = self.active in ("active", "activating", "reloading", "refreshing", "deactivating")
        return is_active and self.sub != "exited"


class RunningServer(msgspec.Struct, frozen=True):
    """A ZooKeeper server among the host's processes.

    `started`: in clock ticks since boot. `since`: in seconds since 1970. `here`: it runs on the
    host's own zoo.cfg. `known`: the inventory has it as a server of another host or ensemble.
    `unit`: its systemd service, or empty. `flags`: ZooKeeper's options on its command line,
    without secrets, and the names of files with more options. `writes`: see
    `Disk.config_writable`. `path`: the full path of `zoo_cfg`. `displaced`: it runs on the moved
    zoo.cfg, and another program has put a file in the place of the link to that.
    `contained`: it runs in a container. `mounts_ours`: that container has the host's own zoo.cfg.
    """

    pid: int
    started: int
    zoo_cfg: str
    here: bool
    known: bool = False
    unit: str = ""
    since: float = 0.0
    flags: tuple[str, ...] = ()
    writes: bool | None = None
    path: str = ""
    bytes_read: int | None = None
    sockets: Sockets | None = None
    displaced: bool = False
    contained: bool = False
    mounts_ours: bool = False

    def __str__(self) -> str:
        if self.contained:
            return f"a ZooKeeper server runs there in a container (process {self.pid})"
        return f"a ZooKeeper server runs there on {self.zoo_cfg} ({self.unit or f'process {self.pid}'})"


class HostFacts(msgspec.Struct, frozen=True):
    """What was read on a host.

    `active`: whether a server runs on the host's files; None if unknown. `stores`: those that the
    inventory names for a future server.
    """

    disk: Fact[Disk]
    servers: tuple[RunningServer, ...] = ()
    active: bool | None = None
    stores: Stores = Stores()


def arguments_of(host: InventoryHost, more: Sequence[str] = ()) -> Facts:
    """The arguments of the program.

    `more`: further files. A store is never among the files, because those are sent whole.
    """
    return {
        "config": host.zoo_cfg_dir,
        "config_files": [Path(host.zoo_cfg).name + end for end in ("", NEXT)],
        "zoo_cfg_places": zoo_cfg_places(host),
        "data": list(dict.fromkeys([host.data_dir, host.data_log_dir or host.data_dir])),
        "data_files": [
            "myid",
            "initialize",
            disk_mark.DISK,
            disk_mark.NOTE,
            "version-2",
            f"version-2/{disk_mark.COPY}",
        ],
        "hidden": disk_mark.COPY,
        "max_bytes": MAX_BYTES,
        "user": host.user,
        "more": list(more),
        "store_settings": store_settings(host),
        "kept_settings": kept_keys(host),
        "log": host.log_dir,
        "fence": f"{CONTROL}/{host.name}/run",
        "ports": [host.quorum_port, host.election_port],
        "client_port": host.client_port,
        "others": list(host.other_servers),
        "unit": host.unit,
        "is_active_command": host.is_active_command,
    }


class _Command(msgspec.Struct, frozen=True):
    status: int | None = None


class HostAnswer(msgspec.Struct, frozen=True):
    """`unit`: None if the host has no systemd. `hidden`: the login user cannot see the processes of other users."""

    paths: dict[str, FetchedPath]
    stores: FetchedStores
    history: DataDirFacts
    connected: tuple[tuple[str, int], ...]
    room: dict[str, tuple[int, int] | None]
    unwritten: tuple[str, str, float] | None
    servers: tuple[RunningServer, ...]
    hidden: bool
    unit: Unit | None
    command: _Command | None
    fence: FetchedPath = FetchedPath()
    config_room: DiskSpace | None = None
    without_inodes: tuple[str, ...] = ()
    working_folder: str = ""
    application: str = ""

    @property
    def own_server(self) -> RunningServer | None:
        """The server that runs on the host's own zoo.cfg."""
        return next((server for server in self.servers if server.here), None)

    @property
    def files(self) -> FetchedFiles:
        return FetchedFiles(self.paths, self.stores, self.history)


def interpret_answer(host: InventoryHost, answer: HostAnswer) -> HostFacts:
    """Interpret the program's answer. Raises `NotFetched` for a file that must be requested."""
    active = _active(host, answer)
    server = answer.own_server
    flags = flags_of(server.flags) if server else None
    disk = _with_servers(read_host(host, answer.files, flags, answer.working_folder), host, answer, active)
    disk = msgspec.structs.replace(disk, application=answer.application)
    return HostFacts(disk, answer.servers, active, inventory_stores(host, answer.files))


def _with_servers(disk: Fact[Disk], host: InventoryHost, answer: HostAnswer, active: bool | None) -> Fact[Disk]:
    """Add the running servers and the disk space.

    A host without files does not count as empty if a server runs there on other files.
    """
    others = [other for other in answer.servers if not other.here and not other.known]
    server = answer.own_server
    if disk.value is None:
        if disk.outcome is not FactOutcome.ABSENT or not others or server is not None:
            return msgspec.structs.replace(disk, fence=_fence_holder(answer.fence))
        detail = f"{disk.detail}, and {others[0]}"
        return msgspec.structs.replace(disk, outcome=FactOutcome.ANOTHERS, detail=detail)

    value = msgspec.structs.replace(
        disk.value,
        active=active,
        # the unit of a server that a command starts may be that of cron or supervisord, which no advice may stop
        unit=server.unit if server and not host.start_command else "",
        unit_differs=server is not None and server.unit != f"{host.unit}.service",
        process=ProcessFacts(f"{server.pid}@{server.started}", server.bytes_read, server.sockets) if server else None,
        peers=tuple(Peer(address, port) for address, port in answer.connected),
        config_writable=server.writes if server else None,
        spaces=tuple(DiskSpace(path, *found) for path, found in answer.room.items() if found is not None),
        config_space=answer.config_room,
        without_inodes=answer.without_inodes,
        unwritten=FullDiskWrite(*answer.unwritten) if answer.unwritten else None,
        fence=_fence_holder(answer.fence),
    )

    if server is not None and server.displaced:
        # the server has not read this zoo.cfg, however old that is
        value = msgspec.structs.replace(value, written_since=True)
    elif server is not None:
        value = with_write_times(value, host.zoo_cfg, answer.files.written_s, server.since or None)
    elif others:
        value = _with_other_servers(value, host, others)
    return msgspec.structs.replace(disk, value=value)


def _with_other_servers(disk: Disk, host: InventoryHost, others: list[RunningServer]) -> Disk:
    """The disk of a host on whose zoo.cfg no server runs, as far as the inventory describes it."""
    if any(other.mounts_ours for other in others) and not host.start_command:
        text = "its server runs in a container that the inventory does not name"
        return msgspec.structs.replace(
            disk, problems=(text, *disk.problems), server_elsewhere=text, needs_discovery=True
        )
    other = others[0]
    disk = disk.with_server_elsewhere("" if other.contained else other.path, description=str(other))
    return msgspec.structs.replace(disk, needs_discovery=other.contained and bool(disk.server_elsewhere))


def _fence_holder(file: FetchedPath) -> str:
    try:
        return run_in_fence(base64.b64decode(file.data or "").decode())
    except ValueError:
        return ""


def _active(host: InventoryHost, answer: HostAnswer) -> bool | None:
    """Whether a server runs on the host's files; None if unknown."""
    if host.is_active_command:
        if answer.command is None or answer.command.status is None:
            return None
        return answer.command.status == 0

    unit = answer.unit
    if answer.own_server is not None or (unit is not None and unit.runs):
        return True
    if unit is not None and unit.problem:
        return None  # systemd may be about to start the server again
    # without the right to see the processes of other users, only a loaded unit can show that none runs
    is_loaded = unit is not None and unit.load == "loaded"
    return None if answer.hidden and not is_loaded else False
