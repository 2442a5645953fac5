"""The requests of the acts in `zkprov.hosts.acts.backup`, which says what they mean."""

from collections.abc import Sequence
from typing import Any, NotRequired, TypeVar

from .parts import BackupPlace, BackupSource, Server

AnyPlace = TypeVar("AnyPlace", bound=BackupPlace)

class Stored(BackupPlace):
    name: str
    folder: NotRequired[str]

class OwnBackup(Stored, BackupSource): ...

class Copy(OwnBackup):
    data: bool

class Seal(OwnBackup):
    about: dict[str, Any]

class Drop(OwnBackup):
    late: NotRequired[bool]

class StoredRequest(Server, Stored): ...

class Restore(StoredRequest):
    epoch: int

class ReadPiece(StoredRequest):
    path: str
    offset: int
    most: int

class Receive(Server):
    path: str
    piece: str  # Base64

class Load(StoredRequest):
    timeout_s: float
    java: str
    classpath: str
    flags: Sequence[str]

class LoadWithSettings(Load):
    settings: dict[str, str]

class ListDiskFiles(Server):
    data: str
    log: str

class FindMovedData(Server):
    patterns: Sequence[str]

class ReadDiskPiece(Server):
    data: str
    path: str
    offset: int
    most: int
