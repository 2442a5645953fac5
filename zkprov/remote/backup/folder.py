"""The folder with a host's backups: its lock, its permissions, the state of each backup, and the removal of old ones.

`p`: the arguments of `backup.py`.
"""

import base64
import contextlib
import fcntl
import json
import os
import re
import shlex
import stat
import time
from typing import Any, Dict, Iterator, List, Optional, Tuple

from ..files.file_changes import append_file, discard, make_folder, make_folders, remove_file, remove_tree, write_file
from ..files.safe_files import Refused, entries, is_same_place, is_there, open_file, status_of
from ..problem import Problem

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


@contextlib.contextmanager
def locked(folder: str) -> Iterator[None]:
    """Creates the folder if necessary, and locks it against other processes. The lock ends with its process."""
    if not is_there(folder):
        make_folders(folder)
    check_private(folder)
    descriptor = os.open(os.path.join(folder, ".lock"), os.O_CREAT | os.O_RDWR | os.O_NOFOLLOW, 0o600)
    try:
        deadline = time.monotonic() + WAIT_S
        while True:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise Problem("busy", "another backup is in progress here", "try again when it has ended") from None
                time.sleep(0.05)
        yield
    finally:
        os.close(descriptor)


def check_private(folder: str) -> None:
    """Raises `Problem` if other users can write in the folder, because zkprov would restore what they wrote."""
    found = status_of(folder, follow=False)
    if not stat.S_ISDIR(found.st_mode) or found.st_uid not in (0, os.geteuid()) or found.st_mode & 0o022:
        text = f"other users can write to {folder}"
        raise Problem(
            "unhealthy", text, f"chmod go-w {shlex.quote(folder)}, or set zkprov_backup_dir to another folder"
        )


def folder_of_backup(p: Dict[str, Any]) -> str:
    """The folder of the backup `name`, or `folder`: that of a copy which was fetched or received."""
    if p.get("folder"):
        return str(p["folder"])
    if not NAME.fullmatch(p["name"]):
        raise Problem("unhealthy", f"invalid name for a backup: {p['name']!r}", "zkprov backup list")
    return "{dir}/{name}".format(**p)


def names(folder: str) -> List[str]:
    """The names of all backups, newest first. Raises `Problem` if other users could have written them."""
    found = [name for name in entries(folder) if NAME.fullmatch(name)]
    if found:
        check_private(folder)
    return sorted(found, reverse=True)


def manifest(folder: str, name: str = MANIFEST) -> Optional[Dict[str, Any]]:
    """The manifest of the backup in `folder`; None if it is missing or damaged."""
    try:
        with open_file(os.path.join(folder, name)) as file:
            found = json.loads(file.read(LARGEST_MANIFEST).decode())
        ours = isinstance(found, dict) and all(checked(f["path"]) and f["sha256"] for f in found["files"])
        return found if ours else None
    except (FileNotFoundError, NotADirectoryError, Refused, ValueError, KeyError, TypeError, AttributeError):
        return None


def sealed(p: Dict[str, Any], target: str) -> Optional[Dict[str, Any]]:
    """The manifest in `target`; None if the backup is incomplete.

    Raises `Problem` if it belongs to another server. The parts of one backup have the same name, and hosts may share a folder.
    """
    known = manifest(target)
    found = known or manifest(target, UNSEALED) or {}
    if is_of_another(p, found):
        text = f"{target} is a backup of another server, {found.get('host', '')} ({found.get('config_dir', '')})"
        raise Problem("unhealthy", text, "give each host a zkprov_backup_dir of its own")
    return known


def is_of_another(p: Dict[str, Any], found: Dict[str, Any]) -> bool:
    """Whether the manifest `found` belongs to another server, whose backups are in the same folder."""
    here = p.get("host")
    there = found.get("host")
    if here and there and here != there:
        return True
    return not is_same_place(found.get("config_dir", p["config_dir"]), p["config_dir"])


def make_target(target: str) -> None:
    try:
        make_folder(target)
    except FileExistsError:
        text = f"{target} exists and is incomplete: it is being written, or was interrupted"
        raise Problem("busy", text, "use another name; zkprov backup list  shows the state") from None


def give_up(p: Dict[str, Any]) -> None:
    """Forbids further copies for this backup. The program of an ended play may still run here, or be about to start."""
    write_file(os.path.join(p["dir"], GIVEN_UP), p["name"].encode())


def check_not_given_up(p: Dict[str, Any]) -> None:
    with contextlib.suppress(FileNotFoundError), open_file(os.path.join(p["dir"], GIVEN_UP)) as file:
        if file.read(1000) == p["name"].encode():
            raise Problem("busy", f"the backup {p['name']} was aborted", "use another name")


def in_order(p: Dict[str, Any]) -> List[Tuple[int, str]]:
    """(number, name) of this server's complete backups, newest first. The times in their names are no order: clocks can be set back."""
    known = ((name, manifest(os.path.join(p["dir"], name))) for name in names(p["dir"]))
    ours = ((found, name) for name, found in known if found is not None and not is_of_another(p, found))
    return sorted(((int(found.get("number", 0)), name) for found, name in ours), reverse=True)


def prune(p: Dict[str, Any], keep: int) -> None:
    """Removes this server's oldest backups. `name` and the newest others remain, `keep` in total."""
    others = [name for _, name in in_order(p) if name != p["name"]]
    for name in others[keep - 1 :]:
        # the manifest first, so that a partly removed backup does not count as one
        remove_file(os.path.join(p["dir"], name, MANIFEST))
        remove_tree(os.path.join(p["dir"], name))


def remove_unfinished(p: Dict[str, Any]) -> None:
    """Removes what interrupted backups left. The caller has the lock, so none is being written now.

    Complete copies may still get their manifest within `SEALED_WITHIN_S`, except those of the same run, which starts again.
    """
    run = p["name"].partition("-")[2]
    for name in names(p["dir"]):
        folder = os.path.join(p["dir"], name)
        if is_there(os.path.join(folder, MANIFEST)):
            continue
        with contextlib.suppress(FileNotFoundError):
            age = time.time() - status_of(os.path.join(folder, UNSEALED)).st_mtime
            another = is_of_another(p, manifest(folder, UNSEALED) or {})
            if age < SEALED_WITHIN_S and (another or run == BY_HAND or name.partition("-")[2] != run):
                continue
        discard(folder)


def receive(p: Dict[str, Any]) -> None:
    """Appends `piece`, in base64, to the file `path` of the copy in `RECEIVED`."""
    path = MANIFEST if p["path"] == MANIFEST else checked(p["path"])
    with locked(p["dir"]):
        for folder in ("", *FOLDERS):
            make_folders(os.path.join(p["dir"], RECEIVED, folder).rstrip("/"))
        append_file(os.path.join(p["dir"], RECEIVED, path), base64.b64decode(p["piece"]))


def drop_received(p: Dict[str, Any]) -> None:
    if is_there(os.path.join(p["dir"], RECEIVED)):
        with locked(p["dir"]):
            remove_tree(os.path.join(p["dir"], RECEIVED))


def checked(path: str) -> str:
    """The path of a file in a backup. Raises ValueError for one that zkprov does not write."""
    folder, _, name = path.rpartition("/")
    if folder not in FOLDERS or name in ("", ".", "..") or not name.isprintable():
        raise ValueError(path)
    return path
