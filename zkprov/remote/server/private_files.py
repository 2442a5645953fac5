"""Closes a server's files to other users of the host before a secret is written into them, and undoes that.

The former permissions are recorded in the folder `before-<run>` (`kept`).

The server can still read its files: if necessary, they get its group. The folder is closed too if the server can write in it, because
ZooKeeper replaces zoo.cfg at each change of members, with permissions by its own umask.
"""

import contextlib
import json
import os
import pwd
import re
import stat
from typing import Any, Dict, List, Tuple

from ..files.file_changes import make_folders
from ..files.safe_files import OPEN_FILE, Place, read_whole, status_of
from ..problem import Problem, result_of
from ..process.host_state import check_fence, disk_problem, record_in, write

NOTE = "rights"
OTHERS = 0o007


def server_of(folders: List[str], user: str) -> Tuple[int, int]:
    """uid and gid of the server: the owner of the first of `folders` that exists, otherwise `user`, otherwise the user that runs this."""
    for folder in folders:
        with contextlib.suppress(OSError):
            found = status_of(folder)
            if stat.S_ISDIR(found.st_mode):
                return found.st_uid, found.st_gid
    if not user:
        return os.geteuid(), os.getegid()
    try:
        known = pwd.getpwnam(user)
    except KeyError:
        text = f"cannot determine which user runs the server: there is no data, and no user {user!r}"
        raise Problem("unhealthy", text, "correct zkprov_data_dir or zkprov_user in the inventory") from None
    return known.pw_uid, known.pw_gid


def groups_of_user(uid: int, gid: int) -> List[int]:
    try:
        return os.getgrouplist(pwd.getpwuid(uid).pw_name, gid)
    except KeyError:
        return [gid]


def closed(found: os.stat_result, uid: int, gid: int) -> Tuple[int, int]:
    """(group, mode) with which other users cannot read a file. The server (`uid`, `gid`) can read it if it could before."""
    mode = stat.S_IMODE(found.st_mode)
    if uid in (0, found.st_uid) or found.st_gid in groups_of_user(uid, gid):
        return found.st_gid, mode & ~OTHERS
    return gid, mode & ~0o077 | (mode & 0o004) << 3


def close(kept: str, places: List[str], keys: List[str], data: List[str], user: str = "") -> bool:
    """Closes the files `places` and their folders. Returns whether any permissions changed.

    `keys`: the secret settings that will be written into zoo.cfg. `data`, `user`: see `server_of`.
    """
    known = noted(kept)
    rights: Dict[str, List[int]] = dict(known.get("rights", {}))
    todo = []
    for path in dict.fromkeys([os.path.dirname(place) for place in places] + places):
        descriptor = open_one(path, folder=path not in places)
        if descriptor is None:
            continue
        found = os.fstat(descriptor)
        group = found.st_gid
        mode = stat.S_IMODE(found.st_mode)
        if mode & OTHERS:
            uid, gid = server_of(data, user)
            if path in places:
                group, mode = closed(found, uid, gid)
            elif uid and (found.st_uid == uid or (mode & 0o020 and found.st_gid in groups_of_user(uid, gid))):
                mode &= ~OTHERS
        if mode == stat.S_IMODE(found.st_mode):
            os.close(descriptor)
            continue
        rights.setdefault(path, [found.st_gid, stat.S_IMODE(found.st_mode)])
        todo.append((descriptor, group, mode))
    if todo:
        make_folders(kept)
        new = [key for key in keys if not any(holds(place, key) for place in places)]
        note = {"rights": rights, "keys": sorted({*known.get("keys", []), *new})}
        write(os.path.join(kept, NOTE), json.dumps(note).encode())
    for descriptor, group, mode in todo:
        set_permissions(descriptor, group, mode)
    return bool(todo)


def reopen(note: Dict[str, Any]) -> None:
    """Restores the former permissions, except of a file that still has a secret of the run, and of its folder."""
    rights = note.get("rights", {})
    secret = {path for path in rights if any(holds(path, key) for key in note.get("keys", []))}
    secret |= {os.path.dirname(path) for path in secret}
    for path, (group, mode) in rights.items():
        if path in secret:
            continue
        for folder in (True, False):
            descriptor = open_one(path, folder=folder)
            if descriptor is not None:
                set_permissions(descriptor, group, mode)


def set_permissions(descriptor: int, group: int, mode: int) -> None:
    """Also closes the descriptor."""
    if group != os.fstat(descriptor).st_gid:
        os.fchown(descriptor, -1, group)
    os.fchmod(descriptor, mode)
    os.close(descriptor)


def noted(kept: str) -> Dict[str, Any]:
    """What `close` changed in this run; empty if nothing."""
    return record_in(os.path.join(kept, NOTE))


def holds(path: str, key: str) -> bool:
    """Whether a file has a line for the setting `key`."""
    descriptor = open_one(path, folder=False)
    if descriptor is None:
        return False
    with os.fdopen(descriptor, "rb") as file:
        return re.search(rb"(?m)^[^\S\n]*" + re.escape(key.encode()) + rb"\s*[=:]", read_whole(file)) is not None


def open_one(path: str, folder: bool) -> Any:
    """A descriptor of a folder, or of a file without further hard links; None for anything else."""
    try:
        with Place(path) as (inside, name):
            descriptor = os.open(name, OPEN_FILE, dir_fd=inside)
    except OSError:
        return None
    found = os.fstat(descriptor)
    if stat.S_ISDIR(found.st_mode) if folder else stat.S_ISREG(found.st_mode) and found.st_nlink == 1:
        return descriptor
    os.close(descriptor)
    return None


def answer(a: Dict[str, Any]) -> Dict[str, Any]:
    kept = os.path.join(a["control"], "before-" + a["run"])

    def act() -> Any:
        if a["act"] == "noted":
            return noted(kept)
        check_fence(a["control"], a["run"], a["attempt"])
        if a["act"] == "reopen":
            reopen(a["note"])
            return True
        return close(kept, a["places"], a["keys"], a["data"], a["user"])

    return result_of(act, disk_problem)


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
