"""The acts on the backups and the data folders of a host. None of them affects its server."""

from __future__ import annotations

from pathlib import PurePosixPath
from typing import Any, Literal

import msgspec

from zkprov.hosts.transport import Act, Result
from zkprov.model.host.backup import Backup, BackupInfo, DataExtent, LoadResult
from zkprov.model.host.data_settings import DataProperties

SLOW_S = 3600.0
"""The time limit for an act that reads all data."""


class Saved(msgspec.Struct, frozen=True):
    """`size`: bytes copied. `zxid`: of the last complete transaction, 0 if no data was copied.

    `damage`: why ZooKeeper would not load all of the data; empty if it would
    """

    size: int
    zxid: int = 0
    snapshot: int = 0
    damage: str = ""


class DataHistory(msgspec.Struct, frozen=True):
    """The permanent znode that identifies the history on a disk (`path` is empty if there is none), and the last zxid.

    `retired`: the values of the ledger's entries about removed servers, unchecked
    """

    path: str
    czxid: int
    ctime_ms: int
    zxid: int
    retired: tuple[str, ...] = ()


class DiskFile(msgspec.Struct, frozen=True):
    """A file on the host. `size`: bytes to copy."""

    path: str
    size: int

    @property
    def place(self) -> str:
        """Its relative path in the copy."""
        path = PurePosixPath(self.path)
        return path.name if path.name == "myid" else f"version-2/{path.name}"


class BackupAct(Act[Result], frozen=True):
    program = "backup"
    limit_s = 60.0


class OwnBackupAct(BackupAct[Result], frozen=True, kw_only=True):
    folder: Literal[""] = ""  # see `StoredAct`


class CopyBackup(OwnBackupAct[Saved], tag="copy", frozen=True):
    name: str
    run: str
    data: bool


class SealBackup(OwnBackupAct[Backup], tag="seal", frozen=True):
    limit_s = 600.0  # before it removes a backup with data, it may read a newer one
    name: str
    about: BackupInfo


class DropBackup(OwnBackupAct[None], tag="drop", frozen=True):
    """`late`: a play that was ended may still be about to copy."""

    name: str
    late: bool = False


class ListBackups(BackupAct[tuple[Backup, ...]], tag="list", frozen=True): ...


class ListBackupsInOutage(BackupAct[tuple[Backup, ...]], tag="list", frozen=True):
    """A mount that stalls must not keep the servers down."""

    limit_s = 10.0


class FindBackupFolder(OwnBackupAct[str], tag="folder", frozen=True):
    name: str


class MeasureData(BackupAct[int], tag="data_size", frozen=True): ...


class LoadBackup(OwnBackupAct[LoadResult], tag="load", frozen=True):
    program = "backup_load"
    limit_s = SLOW_S
    name: str
    timeout_s: float
    java: str
    classpath: str
    flags: tuple[str, ...]


class ReceivePiece(BackupAct[None], tag="receive", frozen=True):
    path: str
    piece: bytes


class DropReceived(BackupAct[None], tag="drop_received", frozen=True): ...


# -- one complete backup


class StoredAct(BackupAct[Result], frozen=True, kw_only=True):
    """`folder`: that of a copy which was fetched or received; empty for the host's own backup."""

    name: str
    folder: str = ""


class ReadManifest(StoredAct[dict[str, Any]], tag="whole", frozen=True): ...


class FindDamage(StoredAct[tuple[str, ...]], tag="damaged", frozen=True):
    limit_s = SLOW_S


class ReadPiece(StoredAct[bytes], tag="read", frozen=True):
    path: str
    offset: int
    most: int


class RestoreBackup(StoredAct[None], tag="restore", frozen=True):
    limit_s = SLOW_S
    epoch: int = 0


# -- the data in any folders


class DataAct(BackupAct[Result], frozen=True):
    limit_s = SLOW_S
    data_dir: str
    data_log_dir: str


class ReadExtent(DataAct[DataExtent], tag="reached", frozen=True): ...


class ReadExtentInOutage(DataAct[DataExtent], tag="reached", frozen=True):
    """A disk that stalls must not keep the others down for long."""

    limit_s = 120.0


class ReadTtlProperties(DataAct[DataProperties], tag="ttl_properties", frozen=True):
    """The system properties that the TTL znodes in the data need."""


class ReadHistory(DataAct[DataHistory], tag="history", frozen=True): ...


class ListDiskFiles(BackupAct[tuple[DiskFile, ...]], tag="disk_files", frozen=True):
    program = "disk_files"
    limit_s = SLOW_S
    data: str
    log: str


class FindMovedData(BackupAct[tuple[str, ...]], tag="moved_data", frozen=True):
    """The folders with data that match one of the `patterns`. Each has one `*`, at the end of a folder's name."""

    program = "disk_files"
    limit_s = ListBackupsInOutage.limit_s
    patterns: tuple[str, ...]


class ReadDiskPiece(BackupAct[bytes], tag="disk_read", frozen=True):
    program = "disk_files"
    data: str
    path: str
    offset: int
    most: int
