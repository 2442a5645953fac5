"""The user as whom a stopped server would start, if its unit names none. An init script changes the user by itself."""

import contextlib
import os
import pwd
import shlex

from ..files.safe_files import Refused, status_of, user_groups
from ..process.command_user import ServerFiles, as_right_user
from ..shell.trace import USER_WORDS
from .access import gid_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from .access import Account
    from .command import StartCommand


def account_of_start(command: "StartCommand") -> "Account | None":
    """None if it is unknown. A script must not choose any user for a trial, so only one that the server is known to have counts."""
    known = known_users(command.wanted["user"], command.wanted["data_folders"])
    for word in words_with_user(command):
        user, _, group = word.partition(":")
        with contextlib.suppress(KeyError, ValueError):
            uid = pwd.getpwnam(user).pw_uid
            if uid in known:
                primary = [gid_of(group)] if group else []
                return uid, primary + user_groups(uid)
    return None


def words_with_user(command: "StartCommand") -> "list[str]":
    """Words such as `NAME` or `NAME:GROUP`, among others."""
    environment = command.start.environment
    if USER_WORDS in environment:
        return environment[USER_WORDS].split()
    if not command.start.java or command.settings.get("DynamicUser"):
        return []
    if command.unit:
        return command.settings.get("User", [])[-1:] or ["root"]

    wanted = command.wanted
    typed = shlex.split(wanted["start_command"])
    try:
        words = as_right_user(typed, ServerFiles(command.zoo_cfg, wanted["user"], wanted["data_folders"]))
    except Refused:
        return []
    return words[: -len(typed)] or [pwd.getpwuid(os.geteuid()).pw_name]


def known_users(user: str, data_folders: "list[str]") -> "set[int]":
    """The user of the inventory, and the owners of the data."""
    uids = set()
    with contextlib.suppress(KeyError):
        uids.add(pwd.getpwnam(user).pw_uid)
    for folder in data_folders:
        with contextlib.suppress(OSError):
            uids.add(status_of(folder + "/version-2").st_uid)
            # the root of a file system belongs to root, whichever user the server has
            uids |= {status_of(folder).st_uid} - {0}
    return uids
