"""The acts on the backups and the data folders of a host. None of them affects its server."""

from __future__ import annotations

import base64
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any

import msgspec

from zkprov.hosts.transport import Act, Result
from zkprov.model.host.backup import Backup, BackupInfo, DataExtent, LoadResult
from zkprov.model.host.data_settings import DataProperties

if TYPE_CHECKING:
    from zkprov.remote.requests import backups as requests
    from zkprov.remote.requests.parts import Server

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


class CopyBackup(BackupAct[Saved], tag="copy", frozen=True):
    name: str
    run: str
    data: bool

    def request(self, server: Server) -> requests.CopyRequest:
        return {**server, "name": self.name, "folder": "", "run": self.run, "data": self.data}


class SealBackup(BackupAct[Backup], tag="seal", frozen=True):
    limit_s = 600.0  # before it removes a backup with data, it may read a newer one
    name: str
    about: BackupInfo

    def request(self, server: Server) -> requests.SealRequest:
        return {**server, "name": self.name, "folder": "", "about": msgspec.to_builtins(self.about)}


class DropBackup(BackupAct[None], tag="drop", frozen=True):
    """`late`: a play that was ended may still be about to copy."""

    name: str
    late: bool = False

    def request(self, server: Server) -> requests.DropRequest:
        return {**server, "name": self.name, "folder": "", "late": self.late}


class ListBackups(BackupAct[tuple[Backup, ...]], tag="list", frozen=True): ...


class ListBackupsInOutage(BackupAct[tuple[Backup, ...]], tag="list", frozen=True):
    """A mount that stalls must not keep the servers down."""

    limit_s = 10.0


class FindBackupFolder(BackupAct[str], tag="folder", frozen=True):
    name: str

    def request(self, server: Server) -> requests.StoredRequest:
        return {**server, "name": self.name, "folder": ""}


class MeasureData(BackupAct[int], tag="data_size", frozen=True): ...


class LoadBackup(BackupAct[LoadResult], tag="load", frozen=True):
    program = "backup_load"
    limit_s = SLOW_S
    name: str
    timeout_s: float
    java: str
    classpath: str
    flags: tuple[str, ...]

    def request(self, server: Server) -> requests.Load:
        return {
            **server,
            "name": self.name,
            "folder": "",
            "timeout_s": self.timeout_s,
            "java": self.java,
            "classpath": self.classpath,
            "flags": list(self.flags),
        }


class ReceivePiece(BackupAct[None], tag="receive", frozen=True):
    path: str
    piece: bytes

    def request(self, server: Server) -> requests.Receive:
        return {**server, "path": self.path, "piece": base64.b64encode(self.piece).decode()}


class DropReceived(BackupAct[None], tag="drop_received", frozen=True): ...


# -- one complete backup


class StoredAct(BackupAct[Result], frozen=True, kw_only=True):
    """`folder`: that of a copy which was fetched or received; empty for the host's own backup."""

    name: str
    folder: str = ""

    def request(self, server: Server) -> requests.StoredRequest:
        return {**server, "name": self.name, "folder": self.folder}


class ReadManifest(StoredAct[dict[str, Any]], tag="whole", frozen=True): ...


class FindDamage(StoredAct[tuple[str, ...]], tag="damaged", frozen=True):
    limit_s = SLOW_S


class ReadPiece(StoredAct[bytes], tag="read", frozen=True):
    path: str
    offset: int
    most: int

    def request(self, server: Server) -> requests.ReadPiece:
        return {**super().request(server), "path": self.path, "offset": self.offset, "most": self.most}


class RestoreBackup(StoredAct[None], tag="restore", frozen=True):
    limit_s = SLOW_S
    epoch: int = 0

    def request(self, server: Server) -> requests.Restore:
        return {**super().request(server), "epoch": self.epoch}


# -- the data in any folders


class DataAct(BackupAct[Result], frozen=True):
    limit_s = SLOW_S
    data_dir: str
    data_log_dir: str

    def request(self, server: Server) -> Server:
        return {**server, "data_dir": self.data_dir, "data_log_dir": self.data_log_dir}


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

    def request(self, server: Server) -> requests.ListDiskFiles:
        return {**server, "data": self.data, "log": self.log}


class FindMovedData(BackupAct[tuple[str, ...]], tag="moved_data", frozen=True):
    """The folders with data that match one of the `patterns`. Each has one `*`, at the end of a folder's name."""

    program = "disk_files"
    limit_s = ListBackupsInOutage.limit_s
    patterns: tuple[str, ...]

    def request(self, server: Server) -> requests.FindMovedData:
        return {**server, "patterns": list(self.patterns)}


class ReadDiskPiece(BackupAct[bytes], tag="disk_read", frozen=True):
    program = "disk_files"
    data: str
    path: str
    offset: int
    most: int

    def request(self, server: Server) -> requests.ReadDiskPiece:
        return {**server, "data": self.data, "path": self.path, "offset": self.offset, "most": self.most}
