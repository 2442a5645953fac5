"""Whose a folder is and who may enter it, beside whose it should be."""

import grp
import pwd
import stat
from typing import Any, Dict  # noqa: UP035

from ansible.module_utils.zkprov.files.file_changes import SYSTEM_FOLDERS
from ansible.module_utils.zkprov.files.safe_files import status_of


def differs(wish: Dict[str, Any], user: str) -> Dict[str, str]:  # noqa: UP006
    """`path`, `before` and `after` of a folder that is not as `wish` (path, owner, mode) says; its group is the first of `user`.

    A release may be installed in a folder of the operating system such as /opt, which then stays as it is.
    """
    path = wish["path"]
    if wish["owner"] == "root" and path in SYSTEM_FOLDERS:
        return {}
    after = "{}:{} {:04o}".format(wish["owner"], group_of_user(user), int(wish["mode"], 8))
    try:
        found = status_of(path)
        before = f"{name_of(found.st_uid)}:{group_of(found.st_gid)} {stat.S_IMODE(found.st_mode):04o}"
    except FileNotFoundError:
        before = "not there"
    return {} if before == after else {"path": path, "before": before, "after": after}


def group_of_user(user: str) -> str:
    """His first group; in check mode there may be no such user yet, who will then have one of his name."""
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
