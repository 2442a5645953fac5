"""What a lab stores between commands, and the documents of `zkprov lab status` and `zkprov lab list`."""

from __future__ import annotations

from pathlib import Path

import msgspec

from zkprov.model.inventory.hosts import InventoryHost
from zkprov.system.whole_files import replace_file


class LabRecord(msgspec.Struct, frozen=True):
    """`founded`: whether all first servers have served together once. Before that, no data is worth keeping."""

    name: str
    release: str
    founders: int
    hosts: tuple[InventoryHost, ...]
    static: bool = False
    founded: bool = False
    format: int = 1


class ServerStatus(msgspec.Struct, frozen=True):
    """`up`: whether its process runs, also if it is frozen or has no quorum."""

    id: int
    name: str
    pid: int | None
    up: bool
    address: str
    client_port: int
    quorum_port: int
    election_port: int
    admin_port: int | None
    config_dir: str
    data_dir: str
    data_log_dir: str
    log_dir: str

    @classmethod
    def of(cls, host: InventoryHost, pid: int | None) -> ServerStatus:
        """All other fields have the values of the host's fields of the same name."""
        copied = {field: getattr(host, field) for field in cls.__struct_fields__ if field not in ("pid", "up")}
        return cls(pid=pid, up=pid is not None, **copied)


class LoadStatus(msgspec.Struct, frozen=True):
    """What the clients of a load have seen so far.

    `state`: running, ended or killed. `writes_per_s`, `sessions`, `duration_s`: as requested. `unanswered_writes`: their
    connection was lost, so they may or may not have been committed.
    """

    state: str
    writes_per_s: int
    sessions: int
    duration_s: float
    elapsed_s: float
    connected: int
    acknowledged_writes: int
    unanswered_writes: int
    sessions_opened: int
    sessions_expired: int
    watches_fired: int
    longest_pause_s: float


class LabStatus(msgspec.Struct, frozen=True):
    """The document of `lab status --output json`.

    `release`: several if the servers differ. `connect`: the servers that have files, up or not. `records`: the
    acknowledged writes of each client that wrote to a broken lab. `load`: the last one that was started.
    """

    name: str
    release: str
    folder: str
    inventory: str
    connect: str
    servers: tuple[ServerStatus, ...]
    records: tuple[str, ...] = ()
    load: LoadStatus | None = None
    format: int = 1


class LabSummary(msgspec.Struct, frozen=True):
    """One lab.

    `servers_up`: servers whose process runs. `servers`: servers that have files, so without the spares. `release`: several
    if the servers differ. `load`: the last one that was started. `problem`: why the lab cannot be read; then only `name`,
    `inventory` and `servers_up` are known.
    """

    name: str
    inventory: str
    servers_up: int
    servers: int = 0
    release: str = ""
    connect: str = ""
    load: LoadStatus | None = None
    problem: str = ""


class LabList(msgspec.Struct, frozen=True):
    """The document of `lab list --output json`. The labs are sorted by name."""

    labs: tuple[LabSummary, ...]
    format: int = 1


def write_private(path: Path, text: str) -> None:
    """Write the file completely or not at all. Some hold the super user's password or digest."""
    replace_file(path, text.encode(), private=True)
