"""Whether the server's user can open the files that a start reads, and write into its data folders."""

import errno
import fcntl
import grp
import os
import pwd
import re
import stat
import sys

from ..files.history import list_data_files
from ..files.safe_files import OPEN_FILE, Place, Refused, allows, open_file, user_groups
from ..files.zoo_cfg import settings_in
from ..process.server_owner import ALLOWED, NOT_TRIED, try_access_as

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Tuple

    Account = Tuple[int, List[int]]
    """A uid and its groups, the primary one first."""


MAY_READ = os.R_OK
MAY_ENTER = os.X_OK
MAY_CHANGE = os.W_OK
OUT_OF_REACH = (errno.EACCES, errno.EPERM, errno.ENOENT, errno.ENOTDIR)
"""zkprov may not read the file, or there is none. Any other error is a reading without a result."""
EPOCH_FILES = ("currentEpoch", "acceptedEpoch")
FS_IOC_GETFLAGS = 0x80086601
IMMUTABLE_OR_APPEND_ONLY = 0x10 | 0x20


def account_of_unit(settings: "Dict[str, List[str]]") -> "Optional[Account]":
    """The account that a unit names; None if it names none. Raises KeyError if the host does not know a name."""
    users = settings.get("User")
    user = users[-1] if users else ""
    if user in ("", "root") or user.isdigit() or "%" in user or settings.get("DynamicUser"):
        return None
    entry = pwd.getpwnam(user)
    primary = settings.get("Group", [])[-1:]
    supplementary = " ".join(settings.get("SupplementaryGroups", [])).split()
    groups = [gid_of(name) for name in primary + supplementary if "%" not in name]
    return entry.pw_uid, groups + user_groups(entry.pw_uid)


def gid_of(group: str) -> int:
    """`group`: a name or a number. Raises KeyError."""
    return int(group) if group.isdigit() else grp.getgrnam(group).gr_gid


def data_folders_in(settings: "Dict[str, str]") -> "Optional[Tuple[str, str]]":
    """The folders `version-2` for snapshots and for logs; None unless zoo.cfg has absolute paths."""
    data = settings.get("dataDir", "")
    logs = settings.get("dataLogDir") or data
    if not data.startswith("/") or not logs.startswith("/"):
        return None
    return re.sub("/+", "/", data + "/version-2"), re.sub("/+", "/", logs + "/version-2")


def needed_files(zoo_cfg: str, folders: "Optional[Tuple[str, str]]") -> "List[Tuple[str, int]]":
    """The paths that a start uses, each with the access that it needs. `folders`: from `data_folders_in`."""
    if folders is None:
        return [(zoo_cfg, MAY_READ)]
    snapshots, logs = folders
    dynamic_file = settings_in(zoo_cfg).get("dynamicConfigFile", "")
    needed = [(zoo_cfg, MAY_READ), (snapshots, MAY_CHANGE), (logs, MAY_CHANGE)]
    needed += [(os.path.join(snapshots, name), MAY_READ) for name in EPOCH_FILES]
    needed += [(path, MAY_READ) for path in (os.path.dirname(snapshots) + "/myid", dynamic_file) if path]
    # ZooKeeper replaces a file by writing NAME.tmp first, and fails if it cannot overwrite one that was left
    needed += [(os.path.join(snapshots, name + ".tmp"), MAY_CHANGE) for name in EPOCH_FILES]

    newest = list_data_files(snapshots, b"snapshot.")[-1:]
    all_logs = list_data_files(logs, b"log.")
    later = [log for log in all_logs if newest and log.zxid > newest[0].zxid]
    replayed = all_logs[-len(later) - 1 :]
    needed += [(os.fsdecode(file.path), MAY_READ) for file in newest + replayed]
    return [(path, access) for path, access in dict.fromkeys(needed) if os.path.lexists(path)]


def why_closed(path: str, access: int, account: "Account") -> str:
    """Why the account cannot use the path, as a sentence; empty if it can."""
    try:
        if access == MAY_READ:
            with open_file(path) as file:
                file.read(1)
    except Refused:
        # zkprov does not follow such a link, but the server does
        if not os.path.isfile(path):
            return "%s is not a file" % path
    except PermissionError:
        # we may have fewer rights than the server
        pass
    except OSError as error:
        return "%s cannot be opened: %s" % (path, error.strerror) if os.path.lexists(path) else ""
    if access == MAY_CHANGE or os.path.basename(path) in EPOCH_FILES:
        why = why_no_user_writes(path, is_folder=access == MAY_CHANGE)
        if why:
            return why
    if is_allowed(path, access, account):
        return ""
    verb = "write into" if access == MAY_CHANGE else "read"
    return "the server's user cannot %s %s" % (verb, path)


def why_no_user_writes(path: str, is_folder: bool) -> str:
    """Why no file can be made in a folder, or a file cannot be replaced, whatever the modes are; empty if it can."""
    try:
        disk = os.statvfs(path)
        if is_folder and disk.f_flag & os.ST_RDONLY:
            return "%s is on a read-only file system" % path
        if is_folder and disk.f_files and not disk.f_favail:
            return "the file system of %s has no free inodes" % path
        if is_folder and disk.f_blocks and not disk.f_bavail and os.path.ismount(os.path.realpath(path)):
            return "the file system of %s is full" % path
        with Place(path) as (folder, name):
            opened = os.open(name, OPEN_FILE, dir_fd=folder)
        try:
            flags = int.from_bytes(fcntl.ioctl(opened, FS_IOC_GETFLAGS, bytes(8))[:4], sys.byteorder)
        finally:
            os.close(opened)
    except OSError:
        # many file systems have no such flags
        return ""
    return "%s is immutable or append-only (lsattr -d)" % path if flags & IMMUTABLE_OR_APPEND_ONLY else ""


def is_allowed(path: str, access: int, account: "Account") -> bool:
    """False only if the kernel denies the access."""
    uid, groups = account
    if uid == os.geteuid():
        return os.access(path, access) or not os.path.exists(path)
    if os.geteuid() != 0 or modes_allow(os.path.realpath(path), access, account):
        return True
    # an access list may allow more than the modes
    return try_access_as(uid, groups, path, access) in (ALLOWED, NOT_TRIED) or not os.path.exists(path)


def modes_allow(path: str, access: int, account: "Account") -> bool:
    uid, groups = account
    try:
        status = os.stat(path)
    except OSError:
        return False
    if not allows(status, uid, groups, access):
        return False
    if stat.S_ISDIR(status.st_mode) and not allows(status, uid, groups, MAY_ENTER):
        return False
    return path == "/" or modes_allow(os.path.dirname(path), MAY_ENTER, account)
