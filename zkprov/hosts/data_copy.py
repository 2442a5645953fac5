"""Finds a server's data on its host and copies it to this machine, in particular data that was moved aside."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path

from zkprov.hosts.acts.backup import DiskFile, ListDiskFiles, ReadDiskPiece
from zkprov.hosts.backups import PIECE, new_private_file
from zkprov.hosts.host import Host
from zkprov.hosts.paths import possible_places_aside
from zkprov.model.errors import NoDataError, NotHealthyError, UnreachableError


def files_on(host: Host, data: str, log: str = "") -> tuple[DiskFile, ...]:
    """Snapshots, logs and `myid` in the data folder `data`. `log`: the folder of its logs, if different."""
    return host.transport.perform(ListDiskFiles(data, log))


def find_moved(host: Host, places: Iterable[str]) -> str:
    """The first of the folders that has snapshots or logs, otherwise the first that cannot be listed, and may have some.

    Empty if none has any. Raises `UnreachableError`.
    """
    unread = ""
    for place in places:
        try:
            files_on(host, place)
        except NoDataError:
            continue
        except UnreachableError:
            raise
        except NotHealthyError:
            unread = unread or place
        else:
            return place
    return unread


def salvage_source(host: Host, data: str, label: str) -> str:
    """The argument with which `salvage` reads the data that was moved to `data` with `label`, and its logs."""
    listed = host.host
    parts = [data] if listed.is_local else [host.name, data]
    if listed.data_log_dir != listed.data_dir:
        parts.append(where_moved(host, label, listed.data_log_dir))
    return ":".join(parts)


def where_moved(host: Host, label: str, folder: str = "") -> str:
    """The folder to which data_dir, or `folder`, was moved with `label`; the usual one if the host cannot tell."""
    usual, within_mount = possible_places_aside(host.host, label, folder)
    try:
        return find_moved(host, (usual, within_mount)) or usual
    except UnreachableError:
        return usual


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
                piece = host.transport.perform(ReadDiskPiece(data, file.path, offset, most))
                if not piece:
                    problem = f"{file.path} became shorter while it was copied"
                    raise NotHealthyError(problem, place=host.name, remedy="stop the server that writes there")
                copy.write(piece)
                offset += len(piece)
                copied(size + offset)
        size += offset
