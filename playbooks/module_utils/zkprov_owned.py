"""Compares the owner and the mode of a folder with those that it should have."""

import grp
import pwd
import stat
from pathlib import Path
from typing import TYPE_CHECKING, Dict  # noqa: UP035

from ansible.module_utils.zkprov.files.file_changes import SYSTEM_FOLDERS
from ansible.module_utils.zkprov.files.safe_files import status_of

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import OwnedFolder


def differs(wanted: "OwnedFolder", user: str) -> Dict[str, str]:  # noqa: UP006
    """`path`, `before` and `after` of a folder that is not as `wanted` says; its group must be that of `user`.

    A release may be installed in a folder of the operating system such as /opt, which then stays as it is.
    """
    path = wanted["path"]
    if wanted["owner"] == "root" and path in SYSTEM_FOLDERS:
        return {}
    after = "{}:{} {:04o}".format(wanted["owner"], group_of_user(user), mode_for(wanted, user))
    try:
        status = status_of(path)
        before = f"{name_of(status.st_uid)}:{group_of(status.st_gid)} {stat.S_IMODE(status.st_mode):04o}"
    except FileNotFoundError:
        before = "not there"
    return {} if before == after else {"path": path, "before": before, "after": after}


def mode_for(wanted: "OwnedFolder", user: str) -> int:
    """A folder with releases stays open to the server of another user, which may start from it."""
    if wanted["owner"] == "root" and any(Path(wanted["path"]).glob("current*")):
        status = status_of(wanted["path"])
        if status.st_mode & stat.S_IXOTH or group_of(status.st_gid) != group_of_user(user):
            return 0o755
    return int(wanted["mode"], 8)


def group_of_user(user: str) -> str:
    """The primary group. In check mode the user may not exist yet; it will then get a group of its own name."""
    try:
        return group_of(pwd.getpwnam(user).pw_gid)
    except KeyError:
        return user


def name_of(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


def group_of(gid: int) -> str:
    try:
        return grp.getgrgid(gid).gr_name
    except KeyError:
        return str(gid)
