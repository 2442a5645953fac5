"""Reads files as a container sees them. A link in a container never leads to a file of the host.

A file comes from the host if a mount has it, otherwise from the running container, or from a copy if that is stopped.
"""

import errno
import os
import stat

from ..files.safe_files import MOST_LINKS, OPEN_FILE, OPEN_FOLDER, READ_FOLDER, Place
from ..process.proc import proc_path
from .paths import is_within

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, List, Optional, Sequence, Tuple

    from .paths import Mounts

MOST_BYTES = 1000000


class Entry:
    """What is at a path. `kind`: file, folder, link or other.

    `data`: of a file; None if it is too large or was not wanted. `names`: in a folder. `target`: of a link.
    """

    def __init__(self, kind: str, size: int = 0, mtime: float = 0.0) -> None:
        self.kind = kind
        self.size = size
        self.mtime = mtime
        self.data = None  # type: Optional[bytes]
        self.names: "List[str]" = []
        self.target = ""
        self.identity = (0, 0)


class LinkOnTheWay(Exception):
    """A path leads through a link. `path`: where it leads then."""

    def __init__(self, link: str, target: str, rest: "Sequence[str]") -> None:
        super().__init__(link)
        self.path = os.path.join(os.path.dirname(link), target, *rest)


def error_of(number: int, path: str) -> OSError:
    return OSError(number, os.strerror(number), path)


class ContainerView:
    """`pid`: a process in the container; 0 if none runs. `copies`: reads a path of a stopped container."""

    def __init__(self, mounts: "Mounts", pid: int = 0, copies: "Optional[Callable[[str], Entry]]" = None) -> None:
        self.mounts = mounts
        self.pid = pid
        self.copies = copies

    def entry(self, path: str, with_data: bool = True) -> Entry:
        """What is at a path of the container, after its links. Raises OSError."""
        return self.resolve(path, with_data)[1]

    def text(self, path: str) -> "Optional[str]":
        """A file as Java reads it (Latin-1); None if it cannot be read."""
        try:
            data = self.entry(path).data
        except OSError:
            return None
        return None if data is None else data.decode("latin-1")

    def real_path(self, path: str) -> str:
        """The path without links; as it is if it does not exist."""
        try:
            return self.resolve(path, with_data=False)[0]
        except OSError:
            return os.path.normpath(path)

    def resolve(self, path: str, with_data: bool) -> "Tuple[str, Entry]":
        if "\0" in path:
            raise error_of(errno.ENOENT, path)
        for _ in range(MOST_LINKS):
            path = os.path.normpath("/" + path.lstrip("/"))
            try:
                return path, self.without_links(path, with_data)
            except LinkOnTheWay as link:
                path = link.path
        raise error_of(errno.ELOOP, path)

    def without_links(self, path: str, with_data: bool) -> Entry:
        containing = [mount for mount in self.mounts if mount[1] and is_within(path, mount[0])]
        if containing:
            target, source = max(containing, key=lambda mount: len(mount[0]))
            with Place(source) as (folder, name):
                return walk(folder, os.fsdecode(name), target, path, with_data)
        if self.pid:
            root = os.open(proc_path(self.pid, "root/"), os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
            try:
                return walk(root, ".", "/", path, with_data)
            finally:
                os.close(root)
        if self.copies is None:
            raise error_of(errno.ENOENT, path)
        return self.copies(path)


def walk(start: int, name: str, at: str, path: str, with_data: bool) -> Entry:
    """The entry of `path`. The container has `name` in the open folder `start` at `at`. Raises `LinkOnTheWay`."""
    rest = [part for part in path[len(at) :].split("/") if part]
    folder = os.dup(start)
    try:
        while True:
            status = os.stat(name, dir_fd=folder, follow_symlinks=False)
            if stat.S_ISLNK(status.st_mode):
                raise LinkOnTheWay(at, os.readlink(name, dir_fd=folder), rest)
            if not rest:
                return entry_at(folder, name, status, with_data)
            inner = os.open(name, OPEN_FOLDER, dir_fd=folder)
            os.close(folder)
            folder = inner
            name = rest.pop(0)
            at = os.path.join(at, name)
    finally:
        os.close(folder)


def entry_at(folder: int, name: str, status: os.stat_result, with_data: bool) -> Entry:
    entry = Entry("other", status.st_size, status.st_mtime)
    entry.identity = (status.st_dev, status.st_ino)
    if stat.S_ISDIR(status.st_mode):
        entry.kind = "folder"
        opened = os.open(name, READ_FOLDER, dir_fd=folder)
        try:
            entry.names = os.listdir(opened)
        finally:
            os.close(opened)
    elif stat.S_ISREG(status.st_mode):
        entry.kind = "file"
        if with_data and status.st_size <= MOST_BYTES:
            with os.fdopen(os.open(name, OPEN_FILE, dir_fd=folder), "rb") as file:
                # it may have been replaced meanwhile
                if stat.S_ISREG(os.fstat(file.fileno()).st_mode):
                    entry.data = file.read(MOST_BYTES)
    return entry
