"""Closes a server's files to other users of the host before a secret is written into them, and undoes that.

The former permissions are recorded in the folder `before-<run>` (`kept`).

The server can still read its files: if necessary, they get its group. ZooKeeper replaces zoo.cfg at each change of members,
with permissions by its own umask. So a folder in which the server can write gets a default ACL, which closes each new file, and
leaves the others usable. If that ACL is impossible, or would open a secret to further users, the folder is closed itself.
"""

import contextlib
import json
import os
import pwd
import re
import stat
import struct
from typing import TYPE_CHECKING, Any, Dict, List, Optional, Tuple

from ..files.file_changes import make_folders
from ..files.records import record_in, write
from ..files.safe_files import OPEN_FILE, Place, follow_no_links_in, is_there, read_whole, status_of
from ..problem import Problem, disk_problem, result_of
from ..process.fence import check_fence
from .moved_zoo_cfg import drop_status_file

if TYPE_CHECKING:
    from ..requests.acts import PrivacyRequest

NOTE = "rights"
OTHERS = 0o007
DEFAULT_ACL = "system.posix_acl_default"
NO_ACL = (OSError, AttributeError)
"""What a file raises, a file system without ACLs, and another system than Linux."""


def server_of(folders: List[str], user: str) -> Tuple[int, int]:
    """uid and gid of the server: the owner of the first of `folders` that exists, otherwise `user`, otherwise the user that runs this."""
    for folder in folders:
        with contextlib.suppress(OSError):
            status = status_of(folder)
            if stat.S_ISDIR(status.st_mode):
                return status.st_uid, status.st_gid
    if not user:
        return os.geteuid(), os.getegid()
    try:
        account = pwd.getpwnam(user)
    except KeyError:
        text = f"cannot determine which user runs the server: there is no data, and no user {user!r}"
        raise Problem("unhealthy", text, "correct zkprov_data_dir or zkprov_user in the inventory") from None
    return account.pw_uid, account.pw_gid


def groups_of_user(uid: int, gid: int) -> List[int]:
    try:
        return os.getgrouplist(pwd.getpwuid(uid).pw_name, gid)
    except KeyError:
        return [gid]


def closed(status: os.stat_result, uid: int, gid: int) -> Tuple[int, int]:
    """(group, mode) with which other users cannot read a file. The server (`uid`, `gid`) can read it if it could before."""
    mode = stat.S_IMODE(status.st_mode)
    if uid in (0, status.st_uid) or status.st_gid in groups_of_user(uid, gid):
        return status.st_gid, mode & ~OTHERS
    # the server could read it only as one of the others, so its group takes over that right
    group_may_read = stat.S_IRGRP if mode & stat.S_IROTH else 0
    return gid, (mode & ~0o077) | group_may_read


def close(kept: str, places: List[str], keys: List[str], data: List[str], user: str = "") -> bool:
    """Closes the files `places` and their folders. Returns whether any permissions changed.

    `keys`: the secret settings that will be written into zoo.cfg. `data`, `user`: see `server_of`.
    """
    former = noted(kept)
    rights: Dict[str, List[int]] = dict(former.get("rights", {}))
    changes = []
    folders = [os.path.dirname(place) for place in places]
    for path in dict.fromkeys(folders + places):
        is_folder = path not in places
        descriptor = open_plain(path, folder=is_folder)
        if descriptor is None:
            continue
        status = os.fstat(descriptor)
        former_mode = stat.S_IMODE(status.st_mode)
        group, mode = wanted_permissions(status, data, user)
        if mode == former_mode or has_our_acl(descriptor):
            os.close(descriptor)
            continue
        rights.setdefault(path, [status.st_gid, former_mode])
        inside = [place for place in places if os.path.dirname(place) == path and is_there(place)]
        may_stay_open = is_folder and all(suits_acl(place, status.st_gid) for place in inside)
        changes.append((descriptor, group, mode, may_stay_open))
    if not changes:
        return False

    make_folders(kept)
    new_keys = [key for key in keys if not any(has_setting(place, key) for place in places)]
    note = {"rights": rights, "keys": sorted({*former.get("keys", []), *new_keys})}
    write(os.path.join(kept, NOTE), json.dumps(note).encode())

    for descriptor, group, mode, may_stay_open in changes:
        with contextlib.suppress(*NO_ACL):
            if may_stay_open and DEFAULT_ACL not in os.listxattr(descriptor):
                os.setxattr(descriptor, DEFAULT_ACL, our_acl(descriptor))
        if has_our_acl(descriptor):
            os.close(descriptor)
        else:
            set_permissions(descriptor, group, mode)
    return True


def suits_acl(path: str, group: int) -> bool:
    """Whether a file can be closed, and its folder's `group` can read it now. The ACL allows that whatever the umask."""
    status = status_of(path, follow=False)
    is_readable = status.st_mode & stat.S_IROTH or (status.st_gid == group and status.st_mode & stat.S_IRGRP)
    return status.st_nlink == 1 and bool(is_readable)


def our_acl(folder: int) -> bytes:
    """As Linux stores it. The folder's user and group can read a new file, even one of root. Other users cannot."""
    status = os.fstat(folder)
    # tag, rights and id of: the file's user, the folder's user, the file's group, the folder's group, the mask, others
    entries = [(1, 7, -1), (2, 5, status.st_uid), (4, 5, -1), (8, 5, status.st_gid), (16, 5, -1), (32, 0, -1)]
    return b"\2\0\0\0" + b"".join(struct.pack("<HHI", tag, rights, who % 2**32) for tag, rights, who in entries)


def has_our_acl(descriptor: int) -> bool:
    with contextlib.suppress(*NO_ACL):
        return os.getxattr(descriptor, DEFAULT_ACL) == our_acl(descriptor)
    return False


def wanted_permissions(status: os.stat_result, data: List[str], user: str) -> Tuple[int, int]:
    """(group, mode) for a file with a secret, or for its folder. `data`, `user`: see `server_of`."""
    mode = stat.S_IMODE(status.st_mode)
    if not mode & OTHERS:
        return status.st_gid, mode
    uid, gid = server_of(data, user)
    if not stat.S_ISDIR(status.st_mode):
        return closed(status, uid, gid)
    if uid != 0 and can_write(status, uid, gid):
        mode &= ~OTHERS
    return status.st_gid, mode


def can_write(status: os.stat_result, uid: int, gid: int) -> bool:
    """Whether the user owns a folder, or may write in it through a group."""
    if status.st_uid == uid:
        return True
    return bool(status.st_mode & stat.S_IWGRP) and status.st_gid in groups_of_user(uid, gid)


def reopen(note: Dict[str, Any]) -> None:
    """Restores the former permissions, except of a file that still has a secret of the run, and of its folder."""
    rights = note.get("rights", {})
    secret = {path for path in rights if any(has_setting(path, key) for key in note.get("keys", []))}
    secret |= {os.path.dirname(path) for path in secret}
    for path, (group, mode) in rights.items():
        if path in secret:
            continue
        for folder in (True, False):
            descriptor = open_plain(path, folder=folder)
            if descriptor is None:
                continue
            if has_our_acl(descriptor):
                os.removexattr(descriptor, DEFAULT_ACL)
            set_permissions(descriptor, group, mode)
        drop_status_file(path)


def set_permissions(descriptor: int, group: int, mode: int) -> None:
    """Also closes the descriptor."""
    if group != os.fstat(descriptor).st_gid:
        os.fchown(descriptor, -1, group)
    os.fchmod(descriptor, mode)
    os.close(descriptor)


def noted(kept: str) -> Dict[str, Any]:
    """What `close` changed in this run; empty if nothing."""
    return record_in(os.path.join(kept, NOTE))


def has_setting(path: str, key: str) -> bool:
    """Whether a file has a line for the setting `key`."""
    descriptor = open_plain(path, folder=False)
    if descriptor is None:
        return False
    line = rb"(?m)^[^\S\n]*" + re.escape(key.encode()) + rb"\s*[=:]"
    with os.fdopen(descriptor, "rb") as file:
        return re.search(line, read_whole(file)) is not None


def open_plain(path: str, folder: bool) -> Optional[int]:
    """A descriptor of a folder, or of a file without further hard links; None for anything else."""
    try:
        with Place(path) as (inside, name):
            descriptor = os.open(name, OPEN_FILE, dir_fd=inside)
    except OSError:
        return None
    status = os.fstat(descriptor)
    is_single_file = stat.S_ISREG(status.st_mode) and status.st_nlink == 1
    is_expected = stat.S_ISDIR(status.st_mode) if folder else is_single_file
    if is_expected:
        return descriptor
    os.close(descriptor)
    return None


def answer(arguments: "PrivacyRequest") -> Dict[str, Any]:
    kept = os.path.join(arguments["control"], "before-" + arguments["run"])

    def act() -> Any:
        if arguments["act"] == "noted":
            return noted(kept)
        check_fence(arguments["control"], arguments["run"], arguments["attempt"])
        if arguments["act"] == "reopen":
            reopen(arguments["note"])
            return True
        return close(kept, arguments["places"], arguments["keys"], arguments["data"], arguments["user"])

    follow_no_links_in(arguments.get("mounted_folders", []))
    return result_of(act, disk_problem)
