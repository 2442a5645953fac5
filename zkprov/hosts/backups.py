"""Creates, lists, fetches, tests and restores the backups on a host."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO

import msgspec

from zkprov.hosts.host import Host
from zkprov.model.errors import NotHealthyError
from zkprov.model.repair.backup import Backup, BackupInfo, DataExtent, LoadResult, Manifest, check_format

PIECE = 2_000_000
"""Bytes of a file that are read at once. In base64, this is far below the limit for an answer."""
MANIFEST = "manifest.json"


class Saved(msgspec.Struct, frozen=True):
    """`size`: bytes copied. `zxid`: of the last complete transaction, 0 if no data was copied."""

    size: int
    zxid: int = 0
    snapshot: int = 0


def copy(host: Host, name: str, run: str, *, data: bool) -> Saved:
    """Copies files for the backup `name`, which is incomplete until `seal`. If it fails, nothing is left."""
    return msgspec.convert(host.backup("copy", name=name, run=run, data=data), Saved)


def data_size(host: Host) -> int:
    """About how many bytes `copy` saves with `data`."""
    return msgspec.convert(host.backup("data_size"), int)


def seal(host: Host, name: str, about: BackupInfo) -> Backup:
    """Writes the manifest, then removes all but the newest `backup_keep` backups. It can be repeated."""
    return msgspec.convert(host.backup("seal", name=name, about=msgspec.to_builtins(about)), Backup)


def drop(host: Host, name: str) -> None:
    """Removes an incomplete backup."""
    host.backup("drop", name=name)


class DataHistory(msgspec.Struct, frozen=True):
    """The permanent znode that identifies the history on a disk (`path` is empty if there is none), and the last zxid."""

    path: str
    czxid: int
    ctime_ms: int
    zxid: int


def history(host: Host) -> DataHistory:
    """The history of the server's data. Raises `NotHealthyError` if it cannot be read."""
    return msgspec.convert(host.backup("history"), DataHistory)


def list_backups(host: Host) -> tuple[Backup, ...]:
    """All backups, newest first, with incomplete and damaged ones."""
    backups = msgspec.convert(host.backup("list"), tuple[Backup, ...])
    for backup in backups:
        check_format(backup.format, f"{host.name}: {backup.name}")
    return tuple(msgspec.structs.replace(backup, host=host.name) for backup in backups)


def load(host: Host, name: str, timeout_s: float) -> LoadResult:
    """Loads a copy of the backup with a temporary ZooKeeper on the host, within `timeout_s`."""
    return msgspec.convert(host.backup("load", name=name, timeout_s=timeout_s), LoadResult)


def read_data_extent(host: Host) -> DataExtent:
    """How recent the data on the server's own disk is, whether it runs or not."""
    return msgspec.convert(host.backup("reached"), DataExtent)


def restore(host: Host, name: str) -> None:
    """Copies a backup's data to the empty data folders of its host. The caller has the fence, and the server is down."""
    host.backup("restore", name=name)


def damaged_files(host: Host, name: str) -> tuple[str, ...]:
    """A sentence for each file of a backup that has changed since."""
    return msgspec.convert(host.backup("damaged", name=name), tuple[str, ...])


def fetch(host: Host, name: str, into: Path, copied: Callable[[int], None] = lambda _size: None) -> int:
    """Copies a backup to the new folder `into`, readable only by our user. Returns its size in bytes.

    `copied` is called with the bytes so far.
    Raises `NotHealthyError` for a file that differs from the manifest.
    """
    text = file_of(host, name, MANIFEST)
    manifest = msgspec.json.decode(text, type=Manifest)
    check_format(manifest.format, f"{host.name}: {name}")
    size = 0
    for entry in manifest.files:
        place = into / _checked_path(entry.path, host.name)
        place.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        digest = hashlib.sha256()
        offset = 0
        with new_private_file(place) as file:
            while offset < entry.size:
                piece = _read_piece(host, name, entry.path, offset)
                if not piece:
                    break
                file.write(piece)
                digest.update(piece)
                offset += len(piece)
                copied(size + offset)
        if digest.hexdigest() != entry.sha256:
            problem = f"{entry.path} of {name} has changed since the backup: its SHA-256 differs"
            raise NotHealthyError(problem, place=host.name, remedy="zkprov backup list  shows older backups")
        size += offset
    with new_private_file(into / MANIFEST) as file:
        file.write(text)
    return size


@contextlib.contextmanager
def new_private_file(path: Path) -> Iterator[BinaryIO]:
    """A new file that only our user can read. It is synced to disk at the end."""
    with os.fdopen(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "wb") as file:
        yield file
        file.flush()
        os.fsync(file.fileno())


def file_of(host: Host, name: str, path: str) -> bytes:
    """One file of a complete backup."""
    content = b""
    while piece := _read_piece(host, name, path, len(content)):
        content += piece
    return content


def _read_piece(host: Host, name: str, path: str, offset: int) -> bytes:
    return base64.b64decode(host.backup("read", name=name, path=path, offset=offset, most=PIECE))


def _checked_path(path: str, place: str) -> str:
    """A path from a manifest. Raises `NotHealthyError` if it leads out of the folder, because a host may write anything there."""
    parts = path.split("/")
    if not path or any(part in ("", ".", "..") or not part.isprintable() for part in parts):
        raise NotHealthyError(f"invalid path in the backup: {path!r:.80}", place=place, remedy="zkprov backup verify")
    return path
