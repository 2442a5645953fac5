"""The folder with a host's backups: its lock, its permissions, the state of each backup, and the removal of old ones."""

import base64
import contextlib
import json
import os
import re
import shlex
import stat
import time
from typing import TYPE_CHECKING, Any, Dict, Iterator, List, Optional, Tuple

from ..files.file_changes import (
    discard,
    make_folder,
    make_folders,
    open_to_append,
    remove_file,
    remove_tree,
    write_file,
)
from ..files.locks import try_lock
from ..files.safe_files import Refused, entries, is_same_place, is_there, open_file, status_of
from ..files.volatile import lasting_folder
from ..problem import Command, Problem
from ..waiting import wait_until

if TYPE_CHECKING:
    from ..requests.backups import AnyPlace, OwnBackup, Receive, Stored
    from ..requests.parts import BackupPlace, BackupSource

LARGEST_MANIFEST = 50_000_000
MANIFEST = "manifest.json"
NAME = re.compile(r"[0-9]{8}T[0-9]{6}Z-[A-Za-z0-9._-]{1,64}")
FOLDERS = ("config", "data", "data/version-2")
UNSEALED = "unsealed.json"
GIVEN_UP = ".given-up"
"""File with the name of the last backup that was aborted here."""
SEALED_WITHIN_S = 3600.0
RECEIVED = ".received"
"""Folder with the copy of a backup that was made elsewhere, while it is restored here."""
BY_HAND = "by-hand"
WAIT_S = 30.0
LIST_BACKUPS = Command("backup list")


@contextlib.contextmanager
def locked(folder: str) -> Iterator[None]:
    """Creates the folder if necessary, and locks it against other processes. The lock ends with its process."""
    if not is_there(folder):
        make_folders(folder)
    check_private(folder)
    with open_to_append(os.path.join(folder, ".lock")) as file:
        if not wait_until(lambda: try_lock(file.fileno()), WAIT_S, interval_s=0.05):
            raise Problem("busy", "another backup is in progress here", "try again when it has ended")
        yield


def check_private(folder: str) -> None:
    """Raises `Problem` if other users can write in the folder, because zkprov would restore what they wrote."""
    status = status_of(folder, follow=False)
    if not stat.S_ISDIR(status.st_mode) or status.st_uid not in (0, os.geteuid()) or status.st_mode & 0o022:
        remedy = f"chmod go-w {shlex.quote(folder)}, or set zkprov_backup_dir to another folder"
        raise Problem("unhealthy", f"other users can write to {folder}", remedy)


def in_right_folder(request: "AnyPlace") -> "AnyPlace":
    """The request with the `dir` that has the backup `name`, or else gets new backups. `dirs` may all have backups.

    Once `lasting_dir` exists it stays in use, so that its backups are still pruned after the data has moved.
    """
    lasting = str(request.get("lasting_dir", ""))
    if not lasting:
        return request
    if not os.path.isdir(lasting) and lasting_folder(request["dir"], lasting) != lasting:
        return request
    name = str(request.get("name", ""))
    is_earlier = name and os.path.isdir(os.path.join(request["dir"], name))
    placed = request.copy()
    placed["dir"] = request["dir"] if is_earlier else lasting
    placed["dirs"] = [lasting, request["dir"]]
    return placed


def for_each_folder(request: "BackupSource") -> "List[BackupSource]":
    return [{**request, "dir": folder} for folder in request.get("dirs", [request["dir"]])]


def folder_of_backup(request: "Stored") -> str:
    """The folder of the backup `name`, or `folder`: that of a copy which was fetched or received."""
    if request.get("folder"):
        return request["folder"]
    if not NAME.fullmatch(request["name"]):
        raise Problem("unhealthy", f"invalid name for a backup: {request['name']!r}", commands=[LIST_BACKUPS])
    return "{dir}/{name}".format(**request)


def backup_names(folder: str) -> List[str]:
    """The names of all backups, newest first. Raises `Problem` if other users could have written them."""
    backups = [name for name in entries(folder) if NAME.fullmatch(name)]
    if backups:
        check_private(folder)
    return sorted(backups, reverse=True)


def manifest(folder: str, name: str = MANIFEST) -> Optional[Dict[str, Any]]:
    """The manifest of the backup in `folder`; None if it is missing or damaged."""
    try:
        with open_file(os.path.join(folder, name)) as file:
            content = json.loads(file.read(LARGEST_MANIFEST).decode())
        if not isinstance(content, dict):
            return None
        is_valid = all(checked_path(entry["path"]) and entry["sha256"] for entry in content["files"])
        return content if is_valid else None
    except (FileNotFoundError, NotADirectoryError, Refused, ValueError, KeyError, TypeError, AttributeError):
        return None


def sealed_manifest(request: "BackupSource", target: str) -> Optional[Dict[str, Any]]:
    """The manifest in `target`; None if the backup is incomplete.

    Raises `Problem` if it belongs to another server. The parts of one backup have the same name, and hosts may share a folder.
    """
    complete = manifest(target)
    content = complete or manifest(target, UNSEALED) or {}
    if is_of_another_server(request, content):
        text = f"{target} is a backup of another server, {content.get('host', '')} ({content.get('config_dir', '')})"
        raise Problem("unhealthy", text, "give each host a zkprov_backup_dir of its own")
    return complete


def is_of_another_server(request: "BackupSource", content: Dict[str, Any]) -> bool:
    """Whether the manifest `content` belongs to another server, whose backups are in the same folder."""
    here = request.get("host")
    there = content.get("host")
    if here and there and here != there:
        return True
    return not is_same_place(content.get("config_dir", request["config_dir"]), request["config_dir"])


def make_target(target: str) -> None:
    try:
        make_folder(target)
    except FileExistsError:
        text = f"{target} exists and is incomplete: it is being written, or was interrupted"
        raise Problem("busy", text, "use another name", [Command("backup list", "shows the state")]) from None


def give_up(request: "Stored") -> None:
    """Forbids further copies for this backup. The program of an ended play may still run here, or be about to start."""
    write_file(os.path.join(request["dir"], GIVEN_UP), request["name"].encode())


def check_not_given_up(request: "Stored") -> None:
    with contextlib.suppress(FileNotFoundError), open_file(os.path.join(request["dir"], GIVEN_UP)) as file:
        if file.read(1000) == request["name"].encode():
            raise Problem("busy", f"the backup {request['name']} was aborted", "use another name")


def numbered_backups(request: "BackupSource") -> List[Tuple[int, str]]:
    """(number, name) of this server's complete backups, newest first.

    The times in their names do not give the order, because clocks can be set back.
    """
    backups = []
    for name in backup_names(request["dir"]):
        content = manifest(os.path.join(request["dir"], name))
        if content is not None and not is_of_another_server(request, content):
            backups.append((int(content.get("number", 0)), name))
    return sorted(backups, reverse=True)


def remove_backup(request: "BackupPlace", name: str) -> None:
    # the manifest first, so that a partly removed backup does not count as one
    remove_file(os.path.join(request["dir"], name, MANIFEST))
    remove_tree(os.path.join(request["dir"], name))


def remove_unfinished(request: "OwnBackup") -> None:
    """Removes what interrupted backups left. The caller has the lock, so none is being written now.

    Complete copies may still get their manifest within `SEALED_WITHIN_S`, except those of the same run, which starts again.
    """
    run = request["name"].partition("-")[2]
    for name in backup_names(request["dir"]):
        folder = os.path.join(request["dir"], name)
        if is_there(os.path.join(folder, MANIFEST)):
            continue
        with contextlib.suppress(FileNotFoundError):
            age_s = time.time() - status_of(os.path.join(folder, UNSEALED)).st_mtime
            another = is_of_another_server(request, manifest(folder, UNSEALED) or {})
            is_of_this_run = not another and run != BY_HAND and name.partition("-")[2] == run
            if age_s < SEALED_WITHIN_S and not is_of_this_run:
                continue
        discard(folder)


def receive(request: "Receive") -> None:
    """Appends `piece`, in base64, to the file `path` of the copy in `RECEIVED`."""
    path = MANIFEST if request["path"] == MANIFEST else checked_path(request["path"])
    with locked(request["dir"]):
        for folder in ("", *FOLDERS):
            make_folders(os.path.join(request["dir"], RECEIVED, folder).rstrip("/"))
        with open_to_append(os.path.join(request["dir"], RECEIVED, path)) as file:
            file.write(base64.b64decode(request["piece"]))


def drop_received(request: "BackupPlace") -> None:
    if is_there(os.path.join(request["dir"], RECEIVED)):
        with locked(request["dir"]):
            remove_tree(os.path.join(request["dir"], RECEIVED))


def checked_path(path: str) -> str:
    """The path of a file in a backup. Raises ValueError for one that zkprov does not write."""
    folder, _, name = path.rpartition("/")
    if folder not in FOLDERS or name in ("", ".", "..") or not name.isprintable():
        raise ValueError(path)
    return path
