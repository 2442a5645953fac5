"""Reads a host's files and state over SSH.

One program on the host fetches them in one round trip. They are then interpreted by the
same code as this machine's files.
"""

from __future__ import annotations

import base64
import errno
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.errors import UnreachableError
from zkprov.model.host import disk_mark
from zkprov.model.host.certificates import LOCATIONS, Stores, tls_settings
from zkprov.model.host.disk_facts import (
    CONFIG_READ_WINDOW_S,
    CONTROL,
    MAX_GAP_BETWEEN_CONFIG_WRITES_S,
    Disk,
    DiskSpace,
    FailedWrite,
    Peer,
    ProcessFacts,
    Sockets,
    run_in_fence,
)
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.disk import NEXT, read_host
from zkprov.observe.host.files import MAX_BYTES, NOT_THERE, DataDirFacts, Errno, NotRead, StoreFile, too_large
from zkprov.observe.host.key_stores import inventory_stores, unread_stores
from zkprov.remote.files.safe_files import Refused
from zkprov.resources import program

_ROUNDS = 16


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


class RemoteHostFacts(msgspec.Struct, frozen=True):
    """What was read on a host.

    If `disk` says that the host was not reached, `remedy` says what to do. `unit`: None if the
    host has no systemd. `hidden`: the login user cannot see the processes of other users.
    `active`: whether a server runs on the host's files; None if unknown. `stores`: those that the
    inventory names for a future server.
    """

    disk: Fact[Disk]
    unit: Unit | None = None
    servers: tuple[RunningServer, ...] = ()
    hidden: bool = False
    active: bool | None = None
    remedy: str = ""
    stores: Stores = Stores()


ReadOnce = Callable[[Connections, InventoryHost, dict[str, list[str]]], RemoteHostFacts]
"""Reads a host, with the further files of `arguments_of`."""


def _read_plain_host(connections: Connections, host: InventoryHost, more: dict[str, list[str]]) -> RemoteHostFacts:
    answer = msgspec.convert(connections.run(host, program("host_facts"), arguments_of(host, more)), _Answer)
    if host.config_file and answer.paths.get(host.config_file, _Path()).errno == errno.ENOENT:
        # as in `remote.zoo_cfg.zoo_cfg_in_use`
        return read_remote_host(connections, msgspec.structs.replace(host, config_file=""))
    return interpret_answer(host, answer)


def read_remote(connections: Connections, host: InventoryHost) -> Fact[Disk]:
    """Like `observe.host.disk.read_host`, for another host, and with `active`:
    whether a server runs there.

    Outcomes: those of `read_host`; or TIMEOUT, REFUSED, DENIED, TRUNCATED, TOO_LARGE, JUNK or
    NOT_ASKED if the host could not be read.
    """
    return read_remote_host(connections, host).disk


def read_remote_host(
    connections: Connections, host: InventoryHost, read_once: ReadOnce = _read_plain_host
) -> RemoteHostFacts:
    """The files, the unit and the running servers of a host. Never raises for what the host does."""
    more: dict[str, list[str]] = {}
    source = f"disk@{host.name}"
    try:
        for _ in range(_ROUNDS):
            try:
                return read_once(connections, host, more)
            except _NotFetched as missing:
                # zoo.cfg names a file in a way that the program does not understand, so ask for it by its path
                more.setdefault(missing.among, []).append(str(missing))
        detail = "its zoo.cfg names other files each time it is read"
    except msgspec.ValidationError as error:
        detail = f"invalid answer: {error}"
    except UnreachableError as problem:
        detail = f"{problem.problem} ({problem.remedy})" if problem.remedy else problem.problem
        fact = Fact[Disk](source, FactOutcome(problem.outcome), detail=detail)
        return RemoteHostFacts(fact, remedy=problem.remedy, stores=unread_stores(host, detail))
    return RemoteHostFacts(Fact(source, FactOutcome.JUNK, detail=detail), stores=unread_stores(host, detail))


def arguments_of(host: InventoryHost, more: Mapping[str, list[str]] | None = None) -> dict[str, Any]:
    """The arguments of the program.

    `data_files` includes folders; the program reports whether there is anything in them.
    `more`: further files, key stores and trust stores, by argument. A store is never among the
    files, because those are sent whole.
    """
    further = more or {}
    wished = tls_settings(host)
    stores = {}
    for name, suffix in (("key_stores", "_keys"), ("trust_stores", "_trust")):
        settings = [setting for field, setting in LOCATIONS.items() if field.endswith(suffix)]
        in_inventory = [wished[setting] for setting in settings if setting in wished]
        paths = dict.fromkeys([*in_inventory, *further.get(name, ())])
        stores[name] = {"paths": list(paths), "settings": settings}
    return {
        "config": host.zoo_cfg_dir,
        "config_files": [Path(host.zoo_cfg).name + end for end in ("", NEXT)],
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
        "more": further.get("more", []),
        **stores,
        "log": host.log_dir,
        "fence": f"{CONTROL}/{host.name}/run",
        "ports": [host.quorum_port, host.election_port],
        "others": list(host.other_servers),
        "unit": host.unit,
        "is_active_command": host.is_active_command,
    }


class _Path(msgspec.Struct, frozen=True):
    errno: Errno | None = None
    refused: str = ""
    kind: str = ""
    filled: bool = False
    size: int = 0
    data: str | None = None
    closed: Errno | None = None
    mtime: float = 0.0


class _Command(msgspec.Struct, frozen=True):
    status: int | None = None


class _Answer(msgspec.Struct, frozen=True):
    paths: dict[str, _Path]
    stores: dict[str, StoreFile]
    history: DataDirFacts
    connected: tuple[tuple[str, int], ...]
    room: dict[str, tuple[int, int] | None]
    unwritten: tuple[str, str, float] | None
    servers: tuple[RunningServer, ...]
    hidden: bool
    unit: Unit | None
    command: _Command | None
    fence: _Path = _Path()

    @property
    def own_server(self) -> RunningServer | None:
        """The server that runs on the host's own zoo.cfg."""
        return next((server for server in self.servers if server.here), None)

    def mtime_of(self, path: str) -> float:
        """0 if unknown."""
        return self.paths.get(path, _Path()).mtime


def interpret_document(host: InventoryHost, document: object) -> RemoteHostFacts:
    """As `interpret_answer`, for an answer that has not been checked yet. It also raises `msgspec.ValidationError`."""
    return interpret_answer(host, msgspec.convert(document, _Answer))


def files_in(document: object) -> FetchedFiles:
    """The files in the program's answer. Raises `msgspec.ValidationError`."""
    answer = msgspec.convert(document, _Answer)
    return FetchedFiles(answer.paths, answer.stores, answer.history)


def interpret_answer(host: InventoryHost, answer: _Answer) -> RemoteHostFacts:
    """Interpret the program's answer. Raises `_NotFetched` for a file that must be requested."""
    active = _active(host, answer)
    files = FetchedFiles(answer.paths, answer.stores, answer.history)
    server = answer.own_server
    flags = flags_of(server.flags) if server else None
    disk = _with_servers(read_host(host, files, flags), host, answer, active)
    return RemoteHostFacts(
        disk=disk,
        unit=answer.unit,
        servers=answer.servers,
        hidden=answer.hidden,
        active=active,
        stores=inventory_stores(host, files),
    )


def _with_servers(disk: Fact[Disk], host: InventoryHost, answer: _Answer, active: bool | None) -> Fact[Disk]:
    """Add the running servers and the disk space.

    A host without files does not count as empty if a server runs there on other files.
    """
    others = [other for other in answer.servers if not other.here and not other.known]
    server = answer.own_server
    if disk.value is None:
        if disk.outcome is not FactOutcome.ABSENT or not others or server is not None:
            return disk
        detail = f"{disk.detail}, and {others[0]}"
        return msgspec.structs.replace(disk, outcome=FactOutcome.ANOTHERS, detail=detail)

    zoo_cfg_mtime = answer.mtime_of(host.zoo_cfg)
    dynamic_mtime = answer.mtime_of(disk.value.acting.source if disk.value.acting else "")
    written_since = _is_written_since_start(server, zoo_cfg_mtime)
    is_displaced = server is not None and server.displaced
    written_together = dynamic_mtime > 0 and abs(dynamic_mtime - zoo_cfg_mtime) < MAX_GAP_BETWEEN_CONFIG_WRITES_S

    value = msgspec.structs.replace(
        disk.value,
        active=active,
        # the unit of a server that a command starts may be that of cron or supervisord, which no advice may stop
        unit=server.unit if server and not host.start_command else "",
        unit_differs=server is not None and server.unit != f"{host.unit}.service",
        written_since=written_since,
        process=ProcessFacts(f"{server.pid}@{server.started}", server.bytes_read, server.sockets) if server else None,
        written_by_server=bool(written_since) and written_together and not is_displaced,
        peers=tuple(Peer(address, port) for address, port in answer.connected),
        config_writable=server.writes if server else None,
        rooms=tuple(DiskSpace(path, *found) for path, found in answer.room.items() if found is not None),
        unwritten=FailedWrite(*answer.unwritten) if answer.unwritten else None,
        fence=_fence_holder(answer.fence),
    )

    if others and server is None:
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


def _is_written_since_start(server: RunningServer | None, zoo_cfg_mtime: float) -> bool | None:
    """Whether zoo.cfg has changed since the server read it; None if unknown."""
    if server is None:
        return None
    if server.displaced:
        return True  # the server has not read this file, however old it is
    if not server.since or not zoo_cfg_mtime:
        return None
    return zoo_cfg_mtime > server.since + CONFIG_READ_WINDOW_S


def _fence_holder(file: _Path) -> str:
    try:
        return run_in_fence(base64.b64decode(file.data or "").decode())
    except ValueError:
        return ""


def _active(host: InventoryHost, answer: _Answer) -> bool | None:
    """Whether a server runs on the host's files; None if unknown."""
    if host.is_active_command:
        if answer.command is None or answer.command.status is None:
            return None
        return answer.command.status == 0

    unit = answer.unit
    if answer.own_server is not None or (unit is not None and unit.runs):
        return True
    # without the right to see the processes of other users, only a loaded unit can show that none runs
    is_loaded = unit is not None and not unit.problem and unit.load == "loaded"
    return None if answer.hidden and not is_loaded else False


class _NotFetched(Exception):
    """A file that the reader needs, and the program did not fetch. The text is its path, `among` the argument for it."""

    def __init__(self, path: Path, among: str) -> None:
        super().__init__(str(path))
        self.among = among


class FetchedFiles:
    """The files of a host, as the program fetched them (`observe.host.files.Files`)."""

    def __init__(
        self, paths: dict[str, _Path], stores: dict[str, StoreFile], history: DataDirFacts | None = None
    ) -> None:
        self._paths = paths
        self._stores = stores
        self._history = history or DataDirFacts()

    def _at(self, path: Path) -> _Path:
        entry = self._paths.get(str(path))
        if entry is None:
            raise _NotFetched(path, "more")
        return entry

    def read(self, path: Path, named_by: Path | None = None) -> bytes:
        entry = self._at(path)
        if entry.refused:
            raise NotRead(entry.refused)
        if entry.errno is not None:
            raise _error(entry.errno, path)
        if entry.kind != "file":
            raise NotRead("not a file")
        if entry.closed is not None:
            raise _error(entry.closed, path)
        if entry.data is None:
            raise too_large(entry.size)
        try:
            return base64.b64decode(entry.data, validate=True)
        except ValueError:
            raise NotRead("invalid answer") from None

    def store(self, path: Path, *, keys: bool) -> StoreFile:
        store = self._stores.get(str(path))
        if store is None:
            raise _NotFetched(path, "key_stores" if keys else "trust_stores")
        return store

    def history(self, data: Path, logs: Path) -> DataDirFacts:
        return self._history

    def exists(self, path: Path) -> bool:
        entry = self._at(path)
        if entry.refused:
            raise Refused(entry.refused, "", str(path))
        if entry.errno is not None and entry.errno not in NOT_THERE:
            raise _error(entry.errno, path)
        return entry.errno is None

    def is_dir(self, path: Path) -> bool:
        return self.exists(path) and self._at(path).kind == "folder"

    def filled(self, folder: Path, but: str) -> bool:
        entry = self._at(folder)
        if entry.refused:
            raise Refused(entry.refused, "", str(folder))
        if entry.errno in (errno.ENOENT, errno.ENOTDIR) or (entry.errno is None and entry.kind != "folder"):
            return False
        if entry.errno is not None:
            raise _error(entry.errno, folder)
        if entry.closed is not None:
            raise _error(entry.closed, folder)
        return entry.filled


def _error(number: int, path: Path) -> OSError:
    return OSError(number, os.strerror(number), str(path))
