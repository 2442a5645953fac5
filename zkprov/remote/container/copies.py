"""Reads the files of a stopped container, which only its runtime can reach."""

import errno
import io
import os
import subprocess
import tarfile
import threading
from typing import Any, Dict, List

from .paths import is_within
from .runtime import QUERY_S, name_of
from .view import MOST_BYTES, Entry, LinkOnTheWay, error_of

MOST_COPIED_BYTES = 16000000
NOT_FOUND = (b"no such", b"could not find")
"""How Docker and podman say that a container has no such path. The exit status is that of any other error."""


class Copies:
    """The files of a stopped container. Each copy starts a program, so a whole folder is copied at once."""

    def __init__(self, runtime: str, inspected: "Dict[str, Any]") -> None:
        self.runtime = runtime
        self.container = name_of(inspected)
        self.entries: Dict[str, Entry] = {}
        self.copied: "List[str]" = []

    def entry(self, path: str) -> Entry:
        """Raises OSError and `LinkOnTheWay`."""
        if not any(is_within(path, folder) for folder in self.copied):
            self.copy(path)
        for known, entry in self.entries.items():
            if entry.kind == "link" and is_within(path, known):
                raise LinkOnTheWay(known, entry.target, [part for part in path[len(known) :].split("/") if part])
        if path not in self.entries:
            raise error_of(errno.ENOENT, path)
        return self.entries[path]

    def copy(self, path: str) -> None:
        with tarfile.open(fileobj=io.BytesIO(self.archive_of(path))) as archive:
            for member in archive:
                # the first part of each name is the last part of the path
                inside = os.path.normpath(os.path.join(path, member.name.partition("/")[2]))
                self.entries[inside] = entry_in_archive(archive, member)
                if inside != path and os.path.dirname(inside) in self.entries:
                    self.entries[os.path.dirname(inside)].names.append(os.path.basename(inside))
        self.copied.append(path)

    def archive_of(self, path: str) -> bytes:
        words = [self.runtime, "cp", self.container + ":" + path, "-"]
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}  # type: Any
        with subprocess.Popen(words, **pipes) as process:
            timer = threading.Timer(QUERY_S, process.kill)
            timer.start()
            archive = process.stdout.read(MOST_COPIED_BYTES + 1) if process.stdout else b""
            if len(archive) > MOST_COPIED_BYTES:
                process.kill()
            _, errors = process.communicate()
            timer.cancel()
        if len(archive) > MOST_COPIED_BYTES:
            raise error_of(errno.EFBIG, path)
        if process.returncode != 0 or not archive:
            is_missing = any(words in errors.lower() for words in NOT_FOUND)
            raise error_of(errno.ENOENT if is_missing else errno.EIO, path)
        return bytes(archive)


def entry_in_archive(archive: tarfile.TarFile, member: tarfile.TarInfo) -> Entry:
    entry = Entry("other", member.size, member.mtime)
    if member.isdir():
        entry.kind = "folder"
    elif member.issym():
        entry.kind = "link"
        entry.target = member.linkname
    elif member.isfile():
        entry.kind = "file"
        file = archive.extractfile(member) if member.size <= MOST_BYTES else None
        entry.data = file.read(MOST_BYTES) if file else None
    return entry
