"""Reads files in folders that other users can write, and never follows a link that such a user made.

Root reads and writes more than these users may, so a link of theirs would lead it to a file that they cannot reach themselves.

- A link is followed if it and its folder belong to root, or to the user that runs this, or if no other user can write in that folder.
- A link that root made in another user's folder leads to a file that is read, if every user may read that file.
- A link that another user made leads to a file that is read, if that user may read that file. Debian's `myid` is one after a `chown -R`.
- No link is followed in the mounts of a container (`follow_no_links_in`), whose root is not trusted.
- Any other link raises `Refused`. Nothing is written through the last two kinds, and no folder is entered.
- Each part of a path is opened from the folder before it, so a folder that is replaced meanwhile leads nowhere else.
- Only plain files are read. A hard link to another user's file raises `Refused`.

It imports only what Python has loaded already, because every survey of a host starts it. `file_changes.py` writes by the same rules.
"""

import errno
import os
import stat

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import BinaryIO, List, Tuple, Union

    Path = Union[str, bytes, "os.PathLike[str]"]

MOST_LINKS = 40
BUFFER_BYTES = 1 << 16
LARGEST_FILE = 16000000
"""Bytes of a file that is read whole, in order to copy, compare or edit it."""
OPEN_FOLDER = os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
READ_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
OPEN_FILE = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC

mounted_folders = []  # type: List[str]


class Refused(OSError):
    """A path that zkprov does not use. `filename`: the path; `strerror`: the reason."""

    def __init__(self, why: str, remedy: str, path: str) -> None:
        OSError.__init__(self, errno.EPERM, why, path)
        self.remedy = remedy

    @property
    def advice(self) -> str:
        """Reason and remedy in one line."""
        return "; ".join(part for part in (self.strerror, self.remedy) if part)


class Place:
    """A context manager. Gives `(folder, name)` of a path: an open descriptor of its folder, and its name there.

    `follow`: follow a link at the end of the path, if root made it. Otherwise, `name` is the link itself.
    `reads`: the path is only read, so the link may also lead to a file that its maker or every user may read.
    """

    def __init__(self, path: "Path", follow: bool = True, reads: bool = False) -> None:
        text = os.fspath(path)
        self.path = text if isinstance(text, bytes) else text.encode("utf-8", "surrogateescape")
        self.follow = follow
        self.reads = reads
        self.folder = -1
        self.foreign = None  # type: ForeignLink | None

    def __enter__(self) -> "Tuple[int, bytes]":
        try:
            name = self.resolve()
            return self.folder, name
        except BaseException as error:
            self.__exit__(type(error), error)
            raise

    def __exit__(self, kind: object = None, error: object = None, trace: object = None) -> None:
        if self.folder >= 0:
            os.close(self.folder)
            self.folder = -1
        if isinstance(error, OSError) and not isinstance(error, Refused):
            error.filename = decoded(self.path)

    def resolve(self) -> bytes:
        """Walks the path, so that `folder` becomes its last folder. Returns the name in that folder."""
        self.folder = os.open(b"/" if self.path.startswith(b"/") else b".", OPEN_FOLDER)
        remaining = parts_of(self.path)
        links = 0
        while remaining:
            if self.foreign:
                self.foreign.check(os.fstat(self.folder), stat.S_IFDIR)
            name = remaining.pop()
            if not remaining:
                target = self.target_of(name, self.reads) if self.follow else None
                if target is None:
                    self.check_file(os.stat(name, dir_fd=self.folder, follow_symlinks=False) if self.foreign else None)
                    return name
            else:
                try:
                    self.enter(name)
                    continue
                except NotADirectoryError:
                    target = self.target_of(name, self.foreign is not None)
                    if target is None:
                        raise
            links += 1
            if links > MOST_LINKS:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
            if target.startswith(b"/"):
                self.enter(b"/")
            remaining += parts_of(target)
        self.check_file(os.fstat(self.folder))
        return b"."

    def target_of(self, name: bytes, reads: bool) -> "bytes | None":
        """Like `link_target`. With `reads`, it may also be a link of another user; `foreign` then limits where it leads."""
        if mounted_folders:
            refuse_link_in_mount(self.folder, name)
        try:
            return link_target(self.folder, name, reads)
        except Refused as refused:
            link = foreign_link(self.folder, name, refused) if reads else None
            if link is None or (self.foreign and self.foreign.status.st_uid != link.status.st_uid):
                raise
            self.foreign = link
            return link.target

    def check_file(self, status: "os.stat_result | None") -> None:
        """Raises `Refused` if another user's link leads to something that this user cannot read, or that is no file."""
        if self.foreign and status:
            self.foreign.check(status, stat.S_IFREG)

    def enter(self, name: bytes) -> None:
        inner = os.open(name, OPEN_FOLDER, dir_fd=self.folder)
        os.close(self.folder)
        self.folder = inner


class ForeignLink:
    """A link that another user made. `status`: that of the link itself. `refused`: the error if it leads to a folder."""

    def __init__(self, status: os.stat_result, target: bytes, refused: Refused) -> None:
        self.status = status
        self.target = target
        self.refused = refused
        # not the group of the link, which may come from its folder
        self.groups = user_groups(status.st_uid)

    def check(self, status: os.stat_result, kind: int) -> None:
        """Raises `Refused` unless `status` is of this kind, and the user may enter it (a folder) or read it (a file)."""
        wanted = os.X_OK if kind == stat.S_IFDIR else os.R_OK
        if stat.S_IFMT(status.st_mode) != kind:
            raise self.refused
        if not allows(status, self.status.st_uid, self.groups, wanted):
            why = "it is a link that root did not make, and its owner cannot read the target"
            remedy = "check where it leads; if that is right, replace the link by a copy of the target"
            raise Refused(why, remedy, self.refused.filename)


def parts_of(path: bytes) -> "List[bytes]":
    """The names in a path, the last one first."""
    return [part for part in path.split(b"/") if part not in (b"", b".")][::-1]


def decoded(path: bytes) -> str:
    return path.decode("utf-8", "surrogateescape")


def is_trusted(status: os.stat_result) -> bool:
    """Whether the owner is root, or the user that runs this."""
    return status.st_uid in (0, os.geteuid())


def is_private(status: os.stat_result) -> bool:
    """Whether only root, or the user that runs this, may write it."""
    # a user's group is often that user's alone
    others = 0o022 if os.geteuid() == 0 else 0o002
    return is_trusted(status) and not status.st_mode & others


def follow_no_links_in(folders: "List[str]") -> None:
    """From now on, refuse each link in these folders. A container has them, and means its own files by a link."""
    mounted_folders[:] = [os.path.realpath(folder).rstrip("/") + "/" for folder in folders if folder != "/"]


def refuse_link_in_mount(folder: int, name: bytes) -> None:
    path = full_path_of(folder, name)
    if path.startswith(tuple(mounted_folders)) and os.path.islink(path):
        raise Refused("it is a link in a mount of a container", "replace it by a copy of its target", path)


def link_target(folder: int, name: bytes, reads: bool = False) -> "bytes | None":
    """The target of a link; None if it is no link. Raises `Refused` for a link that may not be followed. `reads`: see `Place`."""
    try:
        if not stat.S_ISLNK(os.stat(name, dir_fd=folder, follow_symlinks=False).st_mode):
            return None
        link = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
    except FileNotFoundError:
        return None
    try:
        status = os.fstat(link)
        if not stat.S_ISLNK(status.st_mode):
            return None
        above = os.fstat(folder)
        target = os.readlink(b"", dir_fd=link)
        # some kernels let any user make a hard link to root's link, which then has two names
        from_root = is_trusted(status) and status.st_nlink == 1
        if is_private(above) or (from_root and (is_trusted(above) or (reads and is_public(target)))):
            return target
        why = "it is a link that root did not make, or that is in another user's folder"
        remedy = "name the target in the inventory, or replace the link by a copy of the target"
        raise Refused(why, remedy, full_path_of(folder, name))
    finally:
        os.close(link)


def foreign_link(folder: int, name: bytes, refused: Refused) -> "ForeignLink | None":
    """The link that `link_target` has refused, if another user made it."""
    link = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
    try:
        status = os.fstat(link)
        # with a second name, it may be a link of yet another user, who may read more
        if not stat.S_ISLNK(status.st_mode) or is_trusted(status) or status.st_nlink > 1:
            return None
        return ForeignLink(status, os.readlink(b"", dir_fd=link), refused)
    finally:
        os.close(link)


def is_public(target: bytes) -> bool:
    """Whether every user may read a link's target, and the link leads there from any folder."""
    if not target.startswith(b"/"):
        return False
    with Place(target) as (folder, name):
        status = os.stat(name, dir_fd=folder, follow_symlinks=False)
    return stat.S_ISREG(status.st_mode) and bool(status.st_mode & stat.S_IROTH)


def full_path_of(folder: int, name: bytes) -> str:
    """The full path of `name`, for a message."""
    try:
        return decoded(os.readlink(b"/proc/self/fd/%d" % folder).rstrip(b"/") + b"/" + name)
    except OSError:
        return decoded(name)


def status_of(path: "Path", follow: bool = True) -> os.stat_result:
    with Place(path, follow, reads=True) as (folder, name):
        return os.stat(name, dir_fd=folder, follow_symlinks=False)


def is_there(path: "Path") -> bool:
    """Whether the path exists. A link counts, even if its target is missing."""
    try:
        return bool(status_of(path, follow=False))
    except (FileNotFoundError, NotADirectoryError):
        return False


def is_folder(path: "Path") -> bool:
    try:
        return stat.S_ISDIR(status_of(path).st_mode)
    except (FileNotFoundError, NotADirectoryError):
        return False


def is_same_place(one: "Path", other: "Path") -> bool:
    """Whether two paths lead to the same file or folder. ZooKeeper resolves all links in the paths that it writes to zoo.cfg."""
    try:
        return one == other or os.path.samestat(status_of(one), status_of(other))
    except (OSError, ValueError):
        return False


def read_whole(file: "BinaryIO") -> bytes:
    """The content of an open plain file. Raises OSError beyond `LARGEST_FILE`, so that a part is never taken for the whole."""
    content = file.read(LARGEST_FILE + 1)
    if len(content) > LARGEST_FILE:
        path = os.readlink("/proc/self/fd/%d" % file.fileno())
        why = "too large: more than %d MB" % (LARGEST_FILE // 1000000)
        raise Refused(why, "check that this is the right file", path)
    return content


def read_file(path: "Path") -> bytes:
    with open_file(path) as file:
        return read_whole(file)


def open_file(path: "Path") -> "BinaryIO":
    """Opens a plain file for reading. Raises `Refused` for anything else, such as a pipe."""
    place = Place(path, reads=True)
    with place as (folder, name):
        file = os.open(name, OPEN_FILE, dir_fd=folder)
        try:
            status = os.fstat(file)
            place.check_file(status)
            if not stat.S_ISREG(status.st_mode):
                raise Refused("not a file", "", full_path_of(folder, name))
            if status.st_nlink > 1 and is_foreign(status, os.fstat(folder)):
                remedy = "if it is needed, replace it by a copy"
                raise Refused("it is a hard link, possibly to another user's file", remedy, full_path_of(folder, name))
            return os.fdopen(file, "rb", BUFFER_BYTES)
        except BaseException:
            os.close(file)
            raise


def is_foreign(status: os.stat_result, folder: os.stat_result) -> bool:
    """Whether another user may have linked this file into the folder, without being its owner."""
    if is_trusted(folder):
        return not is_private(folder)
    return status.st_uid != folder.st_uid


def may_read(path: "Path", owner: os.stat_result, entered: str = "/") -> bool:
    """Whether `owner` may read this file. It is the owner of a file that names this one, and root must not read more for them.

    `entered`: a folder that they reach without its parents, as a container reaches its mount
    """
    if is_trusted(owner):
        return True
    groups = groups_of(owner)
    at = os.path.realpath(Place(path).path)
    wanted = os.R_OK
    while True:
        status = status_of(at)
        if not allows(status, owner.st_uid, groups, wanted):
            return False
        if at in (b"/", os.fsencode(os.path.realpath(entered))):
            return True
        at = os.path.dirname(at)
        wanted = os.X_OK


def allows(status: os.stat_result, uid: int, groups: "List[int]", wanted: int) -> bool:
    """Whether a user has a permission for a file or folder. `wanted`: `os.R_OK`, `os.W_OK`, or `os.X_OK` to enter."""
    if status.st_uid == uid:
        permissions = status.st_mode >> 6
    elif status.st_gid in groups:
        permissions = status.st_mode >> 3
    else:
        permissions = status.st_mode
    return bool(permissions & wanted)


def groups_of(owner: os.stat_result) -> "List[int]":
    return [owner.st_gid] + user_groups(owner.st_uid)


def user_groups(uid: int) -> "List[int]":
    """The groups of a user; none if the host does not know the user."""
    import pwd

    try:
        user = pwd.getpwuid(uid)
    except KeyError:
        return []
    return os.getgrouplist(user.pw_name, user.pw_gid)


def list_folder(path: "Path") -> "List[str]":
    with Place(path) as (folder, name):
        opened = os.open(name, READ_FOLDER, dir_fd=folder)
        try:
            return os.listdir(opened)
        finally:
            os.close(opened)


def entries(folder: "Path") -> "List[str]":
    """The names in a folder; none if it does not exist."""
    try:
        return list_folder(folder)
    except (FileNotFoundError, NotADirectoryError):
        return []
