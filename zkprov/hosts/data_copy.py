"""Copies a server's data from its host to this machine, in particular data that was moved aside."""

from __future__ import annotations

import base64
from collections.abc import Callable
from pathlib import Path, PurePosixPath

import msgspec

from zkprov.hosts.backups import PIECE, new_private_file
from zkprov.hosts.host import Host
from zkprov.model.errors import NotHealthyError


class DiskFile(msgspec.Struct, frozen=True):
    """A file on the host. `size`: bytes to copy."""

    path: str
    size: int

    @property
    def place(self) -> str:
        """Its relative path in the copy."""
        path = PurePosixPath(self.path)
        return path.name if path.name == "myid" else f"version-2/{path.name}"


def files_on(host: Host, data: str, log: str = "") -> tuple[DiskFile, ...]:
    """Snapshots, logs and `myid` in the data folder `data`. `log`: the folder of its logs, if different."""
    return msgspec.convert(host.backup("disk_files", data=data, log=log), tuple[DiskFile, ...])


def fetch(
    host: Host, data: str, files: tuple[DiskFile, ...], into: Path, copied: Callable[[int], None] = lambda _size: None
) -> None:
    """Copies files to the empty folder `into`, readable only by our user. `copied` is called with the bytes so far.

    Raises `NotHealthyError` if a file becomes shorter meanwhile.
    """
    size = 0
    for file in files:
        place = into / file.place
        place.parent.mkdir(mode=0o700, exist_ok=True)
        offset = 0
        with new_private_file(place) as copy:
            while offset < file.size:
                most = min(PIECE, file.size - offset)
                piece = base64.b64decode(host.backup("disk_read", data=data, path=file.path, offset=offset, most=most))
                if not piece:
                    problem = f"{file.path} became shorter while it was copied"
                    raise NotHealthyError(problem, place=host.name, remedy="stop the server that writes there")
                copy.write(piece)
                offset += len(piece)
                copied(size + offset)
        size += offset
