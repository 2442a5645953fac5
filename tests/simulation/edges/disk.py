"""What a survey reads on a simulated machine: zkprov's own reader over the files in memory, and the server's process."""

from __future__ import annotations

import errno
import os
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from tests.simulation.edges.container_facts import recreation
from tests.simulation.edges.host_backups import SNAPSHOT_BYTES
from tests.simulation.edges.host_connection import NO_ANSWER, answering_machine
from tests.simulation.edges.host_data import last_logged, log_names
from tests.simulation.world.machine import Data, Link, Phase, Server
from tests.simulation.world.world import World
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.host.certificates import LOCATIONS
from zkprov.model.host.disk_facts import CONFIG_READ_WINDOW_S, Disk, DiskSpace, History, Peer, ProcessFacts, Sockets
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.disk import read_host
from zkprov.observe.host.files import DataDirFacts, StoreFile
from zkprov.observe.host.key_stores import STORE_NAMES
from zkprov.remote.files.history import COMMITTED_AFTER_S

FREE_BYTES = 80 << 30
DISK_BYTES = 100 << 30


class MemoryFiles:
    """`observe.host.files.Files` over path → text. It has no key stores, and `read_disk` adds the history."""

    def __init__(self, files: Mapping[str, str]) -> None:
        self._files = files

    def read(self, path: Path, named_by: Path | None = None) -> bytes:
        if str(path) not in self._files:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path))
        return self._files[str(path)].encode()

    def stores(self, settings: Mapping[str, str], folder: Path, *, planned: bool) -> Mapping[str, StoreFile]:
        paths = {field: settings[key] for field, key in LOCATIONS.items() if key in settings}
        return {STORE_NAMES[field]: StoreFile(path=path, errno=errno.ENOENT) for field, path in paths.items()}

    def history(self, data: Path, logs: Path) -> DataDirFacts:
        return DataDirFacts()

    def paths_beside(self, zoo_cfg: str) -> list[str]:
        return list(self._files)

    def exists(self, path: Path) -> bool:
        return str(path) in self._files or self.is_dir(path)

    def is_dir(self, path: Path) -> bool:
        return self.filled(path, "")

    def filled(self, folder: Path, but: str) -> bool:
        prefix = f"{folder}/"
        return any(path.startswith(prefix) and path != prefix + but for path in self._files)


class _Places(NamedTuple):
    """All that `read_host` takes from the inventory."""

    config_file: str
    data_dir: str
    data_log_dir: str


def read_disk(world: World, host: InventoryHost) -> Fact[Disk]:
    """Like `HostReader.disk`. It takes no time: a survey waits for all silent hosts at once."""
    machine = answering_machine(world, host.name)
    if machine is None:
        return Fact(f"disk@{host.name}", FactOutcome.TIMEOUT, detail=NO_ANSWER)
    folders = f"{host.zoo_cfg_dir}/", f"{host.data_dir}/", f"{host.data_log_dir}/"
    files = [entry for entry in machine.files.items() if entry[0].startswith(folders)]
    if machine.data is not None:
        files.append((f"{machine.host.data_dir}/version-2/currentEpoch", ""))
    server = machine.server
    places = _Places(host.zoo_cfg, host.data_dir, host.data_log_dir)
    fact = _read_files(places, tuple(files), server.flags if server else None)
    if fact.value is None:
        return replace(fact, fence=machine.fence[0] if machine.fence else "")

    history = _history(machine.data, is_in_use=server is not None)
    disk = replace(fact.value, history=history, fence=machine.fence[0] if machine.fence else "")
    if server is not None:
        disk = _with_process(disk, server, host)
    if machine.compose is not None:
        disk = replace(disk, unit="", unit_differs=False, recreation=recreation(machine))
    return replace(fact, value=disk)


@lru_cache(maxsize=4096)
def _read_files(places: _Places, files: tuple[tuple[str, str], ...], flags: tuple[str, ...] | None) -> Fact[Disk]:
    """The result depends only on the arguments, so all worlds share the cache."""
    host = InventoryHost("", "", **places._asdict())
    fact = read_host(host, MemoryFiles(dict(files)), None if flags is None else flags_of(flags))
    if fact.value is None:
        return fact
    spaces = tuple(
        DiskSpace(path, FREE_BYTES, DISK_BYTES) for path in dict.fromkeys((host.data_dir, host.data_log_dir))
    )
    return replace(fact, value=replace(fact.value, active=False, spaces=spaces))


def _history(data: Data | None, *, is_in_use: bool) -> History:
    if data is None:
        return History()
    if data.snapshot is None:
        return History(accepted=data.accepted_epoch or None, started_empty=True, was_read=True)
    return History(
        data.accepted_epoch,
        data.current_epoch,
        snapshots=tuple(sorted({data.snapshot, *(zxid for zxid in data.elected_with if zxid <= data.last.zxid)})),
        logs=log_names(data),
        last=None if is_in_use else last_logged(data),
        last_s=None if is_in_use else data.last.at,
        committed=None if is_in_use else _committed(data),
        epoch_s=data.epoch_at,
        oldest_s=data.created_at,
        newest_s=data.written_at,
        doubt="its newest transaction log is damaged" if data.is_damaged and not is_in_use else "",
        snapshot_bytes=SNAPSHOT_BYTES,
        was_read=True,
    )


def _committed(data: Data) -> int | None:
    old = (step.zxid for step in data.last.backwards() if step.at < data.last.at - COMMITTED_AFTER_S)
    return next(old, None)


def _with_process(disk: Disk, server: Server, host: InventoryHost) -> Disk:
    machine = server.machine
    is_edited = machine.written_at > server.started_at + CONFIG_READ_WINDOW_S
    has_written = server.written_zoo_cfg is not None
    return replace(
        disk,
        active=True,
        history=replace(
            disk.history,
            began_in_process=server.data.created_at >= server.started_at,
            log_bytes=machine.log_bytes,
            loaded_s=server.started_at,
        ),
        unit=f"{machine.host.unit}.service",
        unit_differs=machine.host.unit != host.unit,
        process=ProcessFacts(f"{server.pid}@{machine.boots}", 0, _sockets(server)),
        written_since=is_edited or has_written,
        written_by_server=has_written and machine.files.get(host.zoo_cfg) == server.written_zoo_cfg,
        config_writable=machine.config_writable,
        peers=_peers(server),
    )


def _peers(server: Server) -> tuple[Peer, ...]:
    """The other ends of its links. A learner connects from a temporary port."""
    peers = [Peer(link.learner.machine.host.address) for link in server.links if _is_open(link)]
    link = server.link
    if link is not None and _is_open(link) and link.leader.address is not None:
        peers.append(Peer(link.leader.address.host, link.leader.address.quorum_port))
    return tuple(peers)


def _is_open(link: Link) -> bool:
    return not (link.is_closed or link.is_dropped)


def _sockets(server: Server) -> Sockets | None:
    """Only a leader listens on its quorum port. The connections between election ports are left out."""
    if server.phase is Phase.STARTING:
        return None
    own = (server.address.quorum_port,) if server.leads and server.address else ()
    link = server.link
    if link is None or link.leader.address is None:
        return Sockets((server.client_port, *own))
    port = (link.leader.address.quorum_port,)
    return Sockets((server.client_port,), port if _is_open(link) else (), port if link.is_dropped else ())
