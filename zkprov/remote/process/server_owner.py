"""Whether a process with the command line of a host's ZooKeeper server can be that server.

It must belong to root, to the user that runs this, to the owner of the server's data, or to the user that the inventory names. Like
`safe_files.py`, it imports little.
"""

import os
import pwd
import stat

from ..files.safe_files import MOST_LINKS, groups_of, is_trusted, status_of
from ..files.zoo_cfg import settings_in
from .proc import owner_of, proc_path

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Iterator, List, Sequence, Set, Tuple

ALLOWED, DENIED, NOT_TRIED = range(3)


def server_users(zoo_cfg: str, user: str = "", folders: "Sequence[str]" = ()) -> "Set[int] | None":
    """The uids of users whose processes can be the server on this zoo.cfg. None if the owner is unknown, so that any process can be it.

    `user`, `folders`: the server's user and data folders in the inventory, if known.
    """
    named = uid_of(user)
    uids = set() if named is None else {named}
    for folder in [*folders, *data_folders(zoo_cfg)]:
        # the folder may belong to another user, but the server itself makes version-2
        for path in (folder, os.path.join(folder, "version-2")):
            try:
                uids.add(status_of(path).st_uid)
            except (OSError, ValueError):
                pass
    if not uids:
        return None
    return uids | {0, os.geteuid()}


def data_folders(zoo_cfg: str) -> "List[str]":
    try:
        settings = settings_in(zoo_cfg)
    except (OSError, ValueError):
        return []
    # only the server that is looked for could tell where a relative path begins
    return [settings[key] for key in ("dataDir", "dataLogDir") if settings.get(key, "").startswith("/")]


def uid_of(user: str) -> "int | None":
    try:
        return pwd.getpwnam(user).pw_uid
    except KeyError:
        return None


def user_name(uid: int) -> str:
    """Empty if no user has that number, as for the files of an archive that root has unpacked."""
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return ""


def user_name_of(uid: int) -> str:
    return user_name(uid) or str(uid)


def belongs_to(pid: int, users: "Set[int] | None") -> bool:
    """Whether a process belongs to one of these users. Raises OSError if it has ended."""
    if users is None:
        return True
    if owner_of(pid).st_uid not in users:
        return False
    try:
        # any user can start a setuid program such as `su`, which then runs as root
        return not os.stat(proc_path(pid, "exe")).st_mode & (stat.S_ISUID | stat.S_ISGID)
    except PermissionError:
        # it belongs to another user, and we are not root
        return True


def may_write(pid: int, folder: "str | bytes", may_fork: bool = True) -> "bool | None":
    """Whether a process may make files in a folder. None if unknown: only root can find out for another user.

    A new process with the rights of that user tries it, so that access lists and read-only mounts count.
    """
    try:
        owner = owner_of(pid)
    except OSError:
        return None
    if os.geteuid() not in (0, owner.st_uid):
        return None
    # a unit may see the folder on a read-only mount of its own, as with ProtectSystem
    try:
        as_seen = os.fsencode(proc_path(pid, "root")) + os.path.realpath(os.fsencode(folder))
        if os.statvfs(as_seen).f_flag & os.ST_RDONLY:
            return False
    except OSError:
        pass
    if os.geteuid() == owner.st_uid:
        return os.access(folder, os.W_OK | os.X_OK)
    if not may_fork:
        return None
    outcome = try_access_as(owner.st_uid, groups_of(owner), folder, os.W_OK | os.X_OK)
    return outcome == ALLOWED if outcome in (ALLOWED, DENIED) else None


def try_access_as(uid: int, groups: "List[int]", path: "str | bytes", access: int) -> "int | None":
    """`ALLOWED`, `DENIED` or `NOT_TRIED`, from a new process with these rights; None if that was killed. Only root can ask."""
    child = os.fork()
    if child == 0:
        outcome = NOT_TRIED
        try:
            become_user(uid, groups[0], groups)
            outcome = ALLOWED if os.access(path, access) else DENIED
        finally:
            os._exit(outcome)
    _, wait_status = os.waitpid(child, 0)
    return os.WEXITSTATUS(wait_status) if os.WIFEXITED(wait_status) else None


def statuses_along(path: str, must_exist: bool = False) -> "Iterator[os.stat_result]":
    """Each folder and link on the way to a file, and the file itself, as far as they exist.

    `must_exist`: raise OSError for a part that is missing or hidden
    """
    path = os.path.abspath(path)
    for _ in range(MOST_LINKS):
        at = "/"
        parts = path.split("/")[1:]
        for number, part in enumerate(parts, 1):
            above = at
            at = os.path.join(at, part)
            try:
                status = os.lstat(at)
            except OSError:
                if must_exist:
                    raise
                return
            yield status
            if stat.S_ISLNK(status.st_mode):
                path = os.path.normpath(os.path.join(above, os.readlink(at), *parts[number:]))
                break
        else:
            return


def writer_of(program: str) -> "Tuple[int, int] | None":
    """uid and gid of another user that could replace a program, or a folder or link in its path. None if only root or we can."""
    for status in statuses_along(program, must_exist=True):
        if not is_trusted(status):
            return status.st_uid, status.st_gid
    return None


def become_writer(program: str) -> None:
    """Called by a new process before it runs `program`. If another user could have written that program, root takes that user's rights."""
    user = writer_of(program) if os.geteuid() == 0 else None
    if user is not None:
        become_user(*user)


def become_user(uid: int, gid: int, groups: "Sequence[int]" = ()) -> None:
    """Gives up the rights of root for those of this user. Only a new process calls this."""
    os.setgroups(groups)
    os.setgid(gid)
    os.setuid(uid)
