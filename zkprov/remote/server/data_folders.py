"""Whether a server's folders contain data, and how that data is moved aside."""

import contextlib
import errno
import os
import pwd

from ..files.file_changes import check_not_system, make_folder, make_folders, move, remove_tree, sync_folder, write_file
from ..files.history import read_epochs
from ..files.safe_files import entries, is_folder, is_there, status_of
from ..files.vote_barrier import BARRIER, is_barrier, without_barrier
from ..problem import Problem

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, List, Tuple


COPY = "zkprov-disk"
"""The name of the copy of the disk's mark in `version-2`."""
ASIDE = "zkprov-aside."
"""The prefix of a folder with data that was moved aside within a mount point."""
BARRIER_NOTE = b"""\
Written by zkprov. This folder keeps the server from voting without data.
Start the server with db.autocreate=false. Once it serves, you may delete the folder.
"""


def holds_data(folder: str) -> bool:
    """Whether `version-2` in the folder contains more than the copy of the disk's mark and the vote barrier."""
    version = os.path.join(folder, "version-2")
    return any(name != COPY for name in without_barrier(version, entries(version)))


def content_of_folder(folder: str) -> "List[str]":
    """The names in a folder, without `lost+found` and data that was moved aside within a mount point."""
    return sorted(name for name in entries(folder) if name != "lost+found" and not name.startswith(ASIDE))


def set_aside(folders: "List[str]", label: str, is_mount: "Callable[[str], bool]" = os.path.ismount) -> "List[str]":
    """Moves each folder or file to `<path>.<label>`, in this order. It deletes nothing, and can be repeated after a crash.

    A mount point cannot be moved, and a copy may fill another disk, so its content goes to a folder within it. Returns the folders for
    which that was necessary. Raises `Problem`, and moves nothing, if a target exists.
    """
    # on overlayfs, a file is on another device than its folder, so it looks like a mount point
    mounts = [source for source in folders if is_mount(source) and is_folder(source)]
    for source in folders:
        check_not_system(source)
        if source in mounts:
            check_movable(source, folder_within(source, label), is_mount)
        elif is_there(source) and is_there(f"{source}.{label}"):
            raise conflict(source, f"{source}.{label}")

    for source in folders:
        if not is_there(source):
            continue
        if source in mounts or not try_rename(source, f"{source}.{label}"):
            move_content(source, folder_within(source, label), is_mount)

    return [source for source in folders if is_folder(folder_within(source, label))]


def empty_data(folders: "List[str]", label: str, server: int, bars_vote: bool, user: str) -> "List[str]":
    """Moves `version-2` of dataDir and dataLogDir to a folder beside it, and writes a missing myid. Returns those folders.

    dataDir comes first. After a crash in between, ZooKeeper refuses logs without a snapshot, but would vote with an old snapshot.
    `bars_vote`, `user`: see `add_vote_barrier`
    """
    filled = [folder for folder in folders if holds_data(folder)]
    for source in (os.path.join(folder, "version-2") for folder in filled):
        if os.path.islink(source) or os.path.ismount(source):
            raise Problem("unhealthy", f"{source} is a link or a mount point", "move its content elsewhere manually")

    # both may be one folder, also by a link
    moved = [move_version_folder(folder, label) for folder in filled if holds_data(folder)]
    if bars_vote:
        add_vote_barrier(folders[0], user)
    myid = os.path.join(folders[0], "myid")
    if not is_there(myid):
        owner = nearest_owner(folders[0])
        make_folders(folders[0], 0o755, owner)
        write_file(myid, f"{server}\n".encode(), 0o644, owner)
    return moved


def add_vote_barrier(data_dir: str, user: str) -> None:
    """For a dataDir without data. `user`: the server's; may be empty. It can be repeated after a crash."""
    owner = nearest_owner(data_dir)
    if owner[0] == 0:
        # the server may write there by its group, or its unit may still change the owner
        with contextlib.suppress(KeyError):
            account = pwd.getpwnam(user)
            owner = (account.pw_uid, account.pw_gid)

    make_folders(data_dir, 0o700, owner)
    mode = status_of(data_dir).st_mode & 0o775
    version = os.path.join(data_dir, "version-2")
    make_folders(version, mode, owner)
    for name in BARRIER:
        make_folders(os.path.join(version, name), mode, owner)
        # ZooKeeper may delete an empty folder after it has failed to write there
        write_file(os.path.join(version, name, "README"), BARRIER_NOTE, 0o644, owner)
    sync_folder(version)
    sync_folder(data_dir)


def drop_needless_barrier(data_dir: str) -> None:
    """Removes the vote barrier if the server has joined a leader. A sync writes `currentEpoch` after the snapshot."""
    version = os.path.join(data_dir, "version-2")
    if not read_epochs(version).get("current"):
        return
    for name in BARRIER:
        if is_barrier(version, name):
            remove_tree(os.path.join(version, name))


def move_version_folder(folder: str, label: str) -> str:
    """An empty one takes its place, because ZooKeeper may not be allowed to create it."""
    source = os.path.join(folder, "version-2")
    aside = folder_within(folder, label)
    if is_there(aside):
        raise conflict(source, aside)
    before = status_of(source)
    make_folder(aside)
    move(source, os.path.join(aside, "version-2"))
    make_folder(source, before.st_mode & 0o777, (before.st_uid, before.st_gid))
    sync_folder(aside)
    sync_folder(folder)
    return aside


def nearest_owner(folder: str) -> "Tuple[int, int]":
    """uid and gid of the folder, or of the first one above it that exists."""
    while not is_folder(folder):
        folder = os.path.dirname(folder)
    status = status_of(folder)
    return status.st_uid, status.st_gid


def folder_within(mount: str, label: str) -> str:
    """Where the content of a mount point is moved."""
    return f"{mount}/{ASIDE}{label}"


def try_rename(source: str, target: str) -> bool:
    """Renames a file or folder. Returns False if it turns out to be a mount point."""
    try:
        move(source, target)
        sync_folder(os.path.dirname(source))
    except OSError as error:
        # a bind mount of the same file system shows only here, and so does a folder in a lower layer of overlayfs
        if error.errno in (errno.EBUSY, errno.EXDEV):
            return False
        raise
    return True


def move_content(source: str, target: str, is_mount: "Callable[[str], bool]") -> None:
    """Moves what is in the folder `source` to the folder `target` within it."""
    if not content_of_folder(source):
        return
    check_movable(source, target, is_mount)
    if not is_folder(target):
        make_folder(target)
    for name in content_of_folder(source):
        move(os.path.join(source, name), os.path.join(target, name))
    sync_folder(target)
    sync_folder(source)


def check_movable(source: str, target: str, is_mount: "Callable[[str], bool]") -> None:
    if os.path.islink(target):
        raise conflict(source, target)
    for name in content_of_folder(source):
        if is_there(os.path.join(target, name)):
            raise conflict(os.path.join(source, name), os.path.join(target, name))
        if is_mount(os.path.join(source, name)) and is_folder(os.path.join(source, name)):
            text = f"{source}/{name} is a mount point within another"
            raise Problem("unhealthy", text, "move its content manually")


def conflict(source: str, target: str) -> Problem:
    remedy = f"check which one is needed, then move {target} elsewhere"
    return Problem("unhealthy", f"both {source} and {target} exist", remedy)
