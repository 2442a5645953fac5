"""File access for the disk reader: this machine's file system, or files fetched from another host."""

from __future__ import annotations

import base64
import errno
import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Protocol

import msgspec

from zkprov.model.host.certificates import Lock
from zkprov.remote.files.dynamic_files import paths_beside
from zkprov.remote.files.history import history_at
from zkprov.remote.files.safe_files import Refused, list_folder, may_read, open_file, status_of
from zkprov.remote.files.vote_barrier import without_barrier
from zkprov.remote.process.working_folder import working_folder
from zkprov.remote.read.answer_budget import AnswerBudget
from zkprov.remote.read.key_stores import read_stores
from zkprov.remote.stores.settings import STORES, flags_of_server

MAX_BYTES = 1_000_000  # bytes; ZooKeeper's own files are far smaller, and larger ones are not read
NOT_THERE = (errno.ENOENT, errno.ENOTDIR, errno.EBADF, errno.ELOOP)


Errno = Annotated[int, msgspec.Meta(ge=1, le=4095)]


class StoreFile(msgspec.Struct, frozen=True):
    """What `remote/read/key_stores.py` reports about a key or trust store; never its private key."""

    path: str = ""
    errno: Errno | None = None
    refused: str = ""
    kind: str = ""
    size: int | None = None
    key: str = ""
    pem: str = ""
    damage: str = ""
    matches: bool | None = None
    why: str = ""
    lock: Lock | None = None
    unchecked: str = ""
    changed: float | None = None
    unwatched: float = 0.0


class FetchedStores(msgspec.Struct, frozen=True):
    """See `read_stores` in `remote/read/host_facts.py`."""

    present: dict[str, StoreFile] = {}
    planned: dict[str, StoreFile] = {}


class DataDirFacts(msgspec.Struct, frozen=True):
    """What `remote/files/history.py` reports about the files in `version-2`."""

    accepted: int | None = None
    current: int | None = None
    snapshots: tuple[int, ...] = ()
    logs: tuple[int, ...] = ()
    last: int | None = None
    oldest: float | None = None
    newest: float | None = None
    damaged: tuple[str, ...] = ()
    snapshot_bytes: int | None = None
    log_bytes: int | None = None
    started_empty: bool = False
    has_damaged_log: bool = False
    last_s: float | None = None
    committed: int | None = None
    epoch_s: float | None = None


class NotRead(Exception):
    """The path exists, but was not read. The text says why: for example, it is too large."""


class Files(Protocol):
    """Methods raise OSError, with errno and file name, if a path cannot be accessed."""

    def read(self, path: Path, named_by: Path | None = None) -> bytes:
        """The whole file. Raises `NotRead` if it is not a regular file, or larger than
        `MAX_BYTES`; a pipe does not block.

        `named_by`: the file that names this one. Its owner must be able to read this one too.
        """

    def stores(self, settings: Mapping[str, str], folder: Path, *, planned: bool) -> Mapping[str, StoreFile]:
        """Name → store, for those that these real settings and the running server's flags name. Damage is part of the value.

        `planned`: whether the settings are those of the inventory, and not those of zoo.cfg
        """

    def history(self, data: Path, logs: Path) -> DataDirFacts:
        """The `version-2` folders of dataDir and dataLogDir. Never raises; unreadable values are left out."""

    def paths_beside(self, zoo_cfg: str) -> list[str]:
        """Paths among which its newest dynamic file is, if that can be read. Never raises."""

    def exists(self, path: Path) -> bool: ...

    def is_dir(self, path: Path) -> bool: ...

    def filled(self, folder: Path, but: str) -> bool:
        """Whether the folder has an entry other than `but`. False if there is no such folder."""


class LocalFiles:
    """The files of this machine.

    `host_facts.py` reads all files at once, to need one round trip. Here each file is read when it is needed, because
    a run takes several surveys a second.
    """

    def __init__(self, walk: bool = False, pid: int = 0) -> None:
        """`walk`: whether to read the newest log to its end. Set it only if no server writes to the log.

        `pid`: of the server that runs on the files; 0 if none does
        """
        self.pid = pid
        self.walk = walk

    def read(self, path: Path, named_by: Path | None = None) -> bytes:
        try:
            if named_by is not None and not may_read(path, status_of(named_by)):
                raise NotRead("the owner of zoo.cfg has no permission to read it; correct dynamicConfigFile")
            with open_file(path) as file:
                size = os.fstat(file.fileno()).st_size
                if size > MAX_BYTES:
                    raise too_large(size)
                return file.read(MAX_BYTES)
        except ValueError:
            # a path with a NUL byte names no file
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path)) from None
        except Refused as error:
            raise NotRead(error.advice) from None

    def stores(self, settings: Mapping[str, str], folder: Path, *, planned: bool) -> Mapping[str, StoreFile]:
        budget = AnswerBudget(MAX_BYTES, left=len(STORES) * MAX_BYTES)
        records = read_stores(settings, flags_of_server(self.pid), working_folder(self.pid, str(folder)), budget)
        return msgspec.convert(records, dict[str, StoreFile])

    def history(self, data: Path, logs: Path) -> DataDirFacts:
        return msgspec.convert(history_at(str(data), str(logs), self.walk), DataDirFacts)

    def paths_beside(self, zoo_cfg: str) -> list[str]:
        return paths_beside(zoo_cfg)

    def exists(self, path: Path) -> bool:
        try:
            return bool(status_of(path))
        except ValueError:
            return False
        except OSError as error:
            if error.errno in NOT_THERE:
                return False
            raise

    def is_dir(self, path: Path) -> bool:
        return self.exists(path) and stat.S_ISDIR(status_of(path).st_mode)

    def filled(self, folder: Path, but: str) -> bool:
        try:
            return any(name != but for name in without_barrier(str(folder), list_folder(folder)))
        except (FileNotFoundError, NotADirectoryError, ValueError):
            return False

    def written_s(self, path: str) -> float | None:
        try:
            return Path(path).stat().st_mtime
        except OSError:
            return None


class FetchedPath(msgspec.Struct, frozen=True):
    """What is at a path of another host. See `record` in `remote/read/host_facts.py`."""

    errno: Errno | None = None
    refused: str = ""
    kind: str = ""
    filled: bool = False
    size: int | None = None
    data: str | None = None
    closed: Errno | None = None
    mtime: float = 0.0


class NotFetched(Exception):
    """A file that the reader needs, and the program did not fetch. The text is its path, `among` the argument for it."""

    def __init__(self, path: Path, among: str) -> None:
        super().__init__(str(path))
        self.among = among


class FetchedFiles:
    """The files of a host, as a program has fetched them. The methods of `Files` also raise `NotFetched` here."""

    def __init__(
        self, paths: dict[str, FetchedPath], stores: FetchedStores, history: DataDirFacts | None = None
    ) -> None:
        self._paths = paths
        self._stores = stores
        self._history = history or DataDirFacts()

    def written_s(self, path: str) -> float | None:
        """When the file was written, in seconds since 1970; None if unknown."""
        return self._paths.get(path, FetchedPath()).mtime or None

    def _at(self, path: Path) -> FetchedPath:
        entry = self._paths.get(str(path))
        if entry is None:
            raise NotFetched(path, "more")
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

    def stores(self, settings: Mapping[str, str], folder: Path, *, planned: bool) -> Mapping[str, StoreFile]:
        """The host has applied the settings itself, because the passwords in a server's flags do not leave it."""
        return self._stores.present | self._stores.planned if planned else self._stores.present

    def history(self, data: Path, logs: Path) -> DataDirFacts:
        return self._history

    def paths_beside(self, zoo_cfg: str) -> list[str]:
        return list(self._paths)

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


def too_large(size: int | None) -> NotRead:
    """`size`: None if the file was read only up to the limit."""
    amount = size or f"more than {MAX_BYTES}"
    return NotRead(f"too large ({amount} bytes); not read")
