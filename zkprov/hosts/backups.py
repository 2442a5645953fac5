"""Creates, lists, fetches, tests and restores the backups on a host."""

from __future__ import annotations

import contextlib
import hashlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import BinaryIO

import msgspec

from zkprov.hosts.acts import backup as acts
from zkprov.hosts.acts.backup import DataHistory, Saved
from zkprov.hosts.host import Host
from zkprov.hosts.transport import problem_of
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.host.backup import Backup, BackupInfo, DataExtent, LoadResult, Manifest, check_format
from zkprov.model.host.data_settings import DataProperties
from zkprov.model.suggestion import Verb
from zkprov.remote.backup.actions import unusable_data

PIECE = 2_000_000
"""Bytes of a file that are read at once. In base64, this is far below the limit for an answer."""
MANIFEST = "manifest.json"


def copy(host: Host, name: str, run: str, *, data: bool, keep_damaged: bool = False) -> Saved:
    """Copies files for the backup `name`, which is incomplete until `seal`. If it fails, nothing is left.

    Raises `UnusableDataError` for damaged data. With `keep_damaged`, the backup gets the state `damaged` instead.
    """
    saved = host.transport.perform(acts.CopyBackup(name, run, data))
    if saved.damage and not keep_damaged:
        drop(host, name)
        raise unusable_data_error(host, saved.damage)
    return saved


def unusable_data_error(host: Host, reason: str) -> ZkprovError:
    return problem_of(unusable_data(reason), host.name)


def data_size(host: Host) -> int:
    """About how many bytes `copy` saves with `data`."""
    return host.transport.perform(acts.MeasureData())


def seal(host: Host, name: str, about: BackupInfo) -> Backup:
    """Writes the manifest, then removes all but the newest `backup_keep` backups and the newest with data. It can be repeated."""
    return host.transport.perform(acts.SealBackup(name, about))


def drop(host: Host, name: str) -> None:
    """Removes an incomplete backup."""
    host.transport.perform(acts.DropBackup(name))


def history(host: Host) -> DataHistory:
    """The history of the server's data. Raises `NotHealthyError` if it cannot be read."""
    return host.transport.perform(acts.ReadHistory(host.host.data_dir, host.host.data_log_dir))


def list_backups(host: Host) -> tuple[Backup, ...]:
    """All backups, newest first, with incomplete and damaged ones."""
    backups = host.transport.perform(acts.ListBackups())
    for backup in backups:
        check_format(backup.format, f"{host.name}: {backup.name}")
    return tuple(msgspec.structs.replace(backup, host=host.name) for backup in backups)


def load(host: Host, name: str, timeout_s: float) -> LoadResult:
    """Loads a copy of the backup with a temporary ZooKeeper on the host, within `timeout_s`."""
    return host.transport.perform(
        acts.LoadBackup(name, timeout_s, host.host.java, host.host.classpath, host.host.flags)
    )


def read_data_extent(host: Host) -> DataExtent:
    """How recent the data on the server's own disk is, whether it runs or not."""
    return host.transport.perform(acts.ReadExtent(host.host.data_dir, host.host.data_log_dir))


def read_ttl_properties(host: Host) -> DataProperties:
    """The system properties that the TTL znodes on the server's own disk need, even if its files lack them."""
    return host.transport.perform(acts.ReadTtlProperties(host.host.data_dir, host.host.data_log_dir))


def damaged_files(host: Host, name: str) -> tuple[str, ...]:
    """A sentence for each file of a backup that has changed since."""
    return host.transport.perform(acts.FindDamage(name=name))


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
            raise NotHealthyError(
                problem, place=host.name, remedy=Verb.BACKUP_LIST.suggest(purpose="shows older backups")
            )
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
    return host.transport.perform(acts.ReadPiece(path, offset, PIECE, name=name))


def _checked_path(path: str, place: str) -> str:
    """A path from a manifest. Raises `NotHealthyError` if it leads out of the folder, because a host may write anything there."""
    parts = path.split("/")
    if not path or any(part in ("", ".", "..") or not part.isprintable() for part in parts):
        raise NotHealthyError(
            f"invalid path in the backup: {path!r:.80}", place=place, remedy=Verb.BACKUP_VERIFY.suggest()
        )
    return path
