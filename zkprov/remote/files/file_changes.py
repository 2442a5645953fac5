"""Creates, replaces, moves and removes files and folders, by the rules of `safe_files.py`.

Each gets its mode whatever the umask, so all programs for hosts create through this module.
`owner`: uid and gid of a new file or folder. It counts only if root runs this.
"""

import os
import stat

from .safe_files import OPEN_FOLDER, READ_FOLDER, Place, Refused, decoded, full_path_of, is_folder, is_there

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import BinaryIO, Optional, Tuple

    from .safe_files import Path

    Owner = Optional[Tuple[int, int]]


MOST_DEPTH = 100
NEW_FILE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
REPLACED = "another user replaced it at the same time"
SYSTEM_FOLDERS = {
    "/",
    "/bin",
    "/boot",
    "/dev",
    "/etc",
    "/lib",
    "/lib64",
    "/opt",
    "/proc",
    "/root",
    "/run",
    "/sbin",
    "/sys",
    "/tmp",  # noqa: S108 - it is not used, but protected
    "/usr",
    "/usr/bin",
    "/usr/lib",
    "/usr/local",
    "/usr/sbin",
    "/usr/share",
    "/var",
    "/var/cache",
    "/var/lib",
    "/var/log",
    "/var/opt",
    "/var/tmp",  # noqa: S108 - it is not used, but protected
}
"""Other programs need these folders, so they keep their place, owner and permissions."""


def create_file(path: "Path", owner: "Owner" = None, mode: int = 0o600) -> "BinaryIO":
    """Opens a new file for writing. Raises FileExistsError."""
    with Place(path, follow=False) as (folder, name):
        return _create(folder, name, owner, mode)


def _create(folder: int, name: bytes, owner: "Owner", mode: int) -> "BinaryIO":
    file = os.open(name, NEW_FILE, 0o600, dir_fd=folder)
    try:
        _set_owner_and_mode(file, mode, owner)
        return os.fdopen(file, "wb")
    except BaseException:
        os.close(file)
        raise


def _set_owner_and_mode(opened: int, mode: int, owner: "Owner") -> None:
    if owner is not None and os.geteuid() == 0:
        uid, gid = owner
        os.fchown(opened, uid, gid)
    os.fchmod(opened, mode)


def write_file(path: "Path", content: bytes, mode: int = 0o600, owner: "Owner" = None) -> None:
    """Writes a whole file or nothing, and syncs it to disk. It replaces a file or link of that name."""
    with Place(path, follow=False) as (folder, name):
        unfinished = b"." + name[:200] + b"." + os.urandom(8).hex().encode()
        try:
            with _create(folder, unfinished, owner, mode) as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
            os.rename(unfinished, name, src_dir_fd=folder, dst_dir_fd=folder)
        except BaseException:
            try:
                os.unlink(unfinished, dir_fd=folder)
            except OSError:
                pass
            raise
        _sync(folder, b".")


def open_to_append(path: "Path") -> "BinaryIO":
    """Opens a file in a folder that only we can write to. Creates the file if necessary."""
    with Place(path, follow=False) as (folder, name):
        opened = os.open(name, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o600, dir_fd=folder)
        return os.fdopen(opened, "ab")


def _sync(folder: int, name: bytes) -> None:
    opened = os.open(name, READ_FOLDER, dir_fd=folder)
    try:
        os.fsync(opened)
    finally:
        os.close(opened)


def sync_folder(path: "Path") -> None:
    """Syncs the names in a folder to disk."""
    with Place(path) as (folder, name):
        _sync(folder, name)


def make_folder(path: "Path", mode: int = 0o700, owner: "Owner" = None) -> None:
    with Place(path, follow=False) as (folder, name):
        os.mkdir(name, 0o700, dir_fd=folder)
        opened = os.open(name, READ_FOLDER, dir_fd=folder)
        try:
            # another user may have put another folder of ours there, which must not get that owner
            if os.fstat(opened).st_uid != os.geteuid() or (owner is not None and os.listdir(opened)):
                raise Refused(REPLACED, "find out who changes this folder", full_path_of(folder, name))
            _set_owner_and_mode(opened, mode, owner)
        finally:
            os.close(opened)


def check_not_system(path: str) -> None:
    """Raises `Refused` for a folder of the operating system."""
    if (path.rstrip("/") or "/") in SYSTEM_FOLDERS:
        remedy = "correct the inventory: name a folder that only ZooKeeper uses"
        raise Refused("it belongs to the operating system", remedy, path)


def own_folder(path: "Path", mode: int, owner: "Owner") -> None:
    """Changes owner and mode of a folder, but of nothing in it."""
    with Place(path) as (folder, name):
        opened = os.open(name, READ_FOLDER, dir_fd=folder)
        try:
            # the path may be a link to one
            check_not_system(decoded(os.readlink(b"/proc/self/fd/%d" % opened)))
            _set_owner_and_mode(opened, mode, owner)
        finally:
            os.close(opened)


def make_folders(path: "Path", mode: int = 0o700, owner: "Owner" = None) -> None:
    """Makes a folder unless it exists. Missing folders above it get mode 755 and belong to the user that runs this."""
    if is_folder(path):
        return
    above = os.path.dirname(decoded(Place(path).path).rstrip("/"))
    if above and not is_there(above):
        make_folders(above, 0o755)
    try:
        make_folder(path, mode, owner)
    except FileExistsError:
        # another process made it just now, or it is no folder
        if not is_folder(path):
            raise


class PrivateFolder:
    """A context manager: a new folder in `parent` that only we can enter. It is removed at the end.

    `path` still leads to it if another user renames it. `descriptor`: the open folder.
    """

    def __init__(self, parent: "Path", prefix: str) -> None:
        self.place = os.path.join(decoded(Place(parent).path), prefix + os.urandom(8).hex())
        self.descriptor = -1
        self.path = ""

    def __enter__(self) -> "PrivateFolder":
        make_folder(self.place)
        with Place(self.place, follow=False) as (folder, name):
            self.descriptor = os.open(name, OPEN_FOLDER, dir_fd=folder)
        status = os.fstat(self.descriptor)
        if status.st_uid != os.geteuid() or status.st_mode & 0o077:
            raise Refused(REPLACED, "find out who changes the folder above it", self.place)
        self.path = "/proc/%d/fd/%d" % (os.getpid(), self.descriptor)
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self.descriptor)
        discard(self.place)


def move(source: "Path", target: "Path") -> None:
    """Renames a file, a folder, or a link itself."""
    with Place(source, follow=False) as (old_folder, old), Place(target, follow=False) as (new_folder, new):
        os.rename(old, new, src_dir_fd=old_folder, dst_dir_fd=new_folder)


def replace_link(path: "Path", target: str) -> None:
    """Makes a link, or lets it lead elsewhere, atomically and synced to disk. It also replaces a file."""
    with Place(path, follow=False) as (folder, name):
        unfinished = b"." + name + b"-next"
        try:
            os.unlink(unfinished, dir_fd=folder)
        except FileNotFoundError:
            # only an interrupted call leaves one
            pass
        os.symlink(os.fsencode(target), unfinished, dir_fd=folder)
        os.replace(unfinished, name, src_dir_fd=folder, dst_dir_fd=folder)
        _sync(folder, b".")


def remove_file(path: "Path") -> None:
    """Removes a file, or a link itself."""
    with Place(path, follow=False) as (folder, name):
        os.unlink(name, dir_fd=folder)


def remove_folder(path: "Path") -> None:
    with Place(path, follow=False) as (folder, name):
        os.rmdir(name, dir_fd=folder)


def remove_tree(path: "Path") -> None:
    """Removes a file, or a folder and its content, if it exists. Of links it removes only the links."""
    try:
        with Place(path, follow=False) as (folder, name):
            _remove(folder, name, 0)
    except (FileNotFoundError, NotADirectoryError):
        pass


def discard(path: "Path") -> None:
    """Like `remove_tree`, but something may remain if that is impossible."""
    try:
        remove_tree(path)
    except OSError:
        pass


def _remove(folder: int, name: bytes, depth: int) -> None:
    if depth > MOST_DEPTH:
        raise Refused("too many nested folders", "remove it manually", full_path_of(folder, name))
    if not stat.S_ISDIR(os.stat(name, dir_fd=folder, follow_symlinks=False).st_mode):
        os.unlink(name, dir_fd=folder)
        return
    opened = os.open(name, READ_FOLDER, dir_fd=folder)
    try:
        for inner in os.listdir(opened):
            _remove(opened, os.fsencode(inner), depth + 1)
    finally:
        os.close(opened)
    os.rmdir(name, dir_fd=folder)
