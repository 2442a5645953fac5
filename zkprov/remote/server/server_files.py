"""Writes the files of a server on its host, keeps what they replace, and marks its disk.

`kept`: the folder `before-<run>` in the control folder, with the files that a run has replaced.
"""

import contextlib
import hashlib
import json
import os
import re
import stat

from ..files.file_changes import discard, make_folders, remove_file, remove_tree, sync_folder
from ..files.records import record_in, text_in, write
from ..files.safe_files import is_folder, is_same_place, is_there, read_file, status_of
from ..files.start_paths import (
    drop_in_path,
    links_folder,
    links_unit_path,
    parked_drop_in_path,
    plain_drop_in_path,
    plain_folder,
    start_folder,
)
from ..files.zoo_cfg import properties, settings_in
from ..problem import Problem
from ..process.systemd import systemctl
from .data_folders import COPY, drop_needless_barrier, holds_data
from .unit_flags import JAVA_DROP_IN, write_drop_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Dict, Iterable, List, Tuple, Type


DISK = ".zkprov-disk"
NOTE = ".zkprov-data"
MARK = re.compile("[0-9a-f]{16}")
POINTER = re.compile(rb"^[ \t]*dynamicConfigFile[ \t]*[=:].*$", re.MULTILINE)


def rewrite_dynamic_file(path: str, content: bytes, folders: "Iterable[str]") -> None:
    """Replaces the dynamic file at `path`, with the same owner and permissions. It must be in one of `folders`, perhaps by a link."""
    if not any(is_same_place(os.path.dirname(path), folder) for folder in folders):
        raise Problem("unhealthy", f"{path} is not in the folder of zoo.cfg", "correct dynamicConfigFile in zoo.cfg")
    before = status_of(path, follow=False)
    if not stat.S_ISREG(before.st_mode):
        raise Problem("unhealthy", f"{path} is not a file", "check it on the host")
    write(path, content, before.st_mode & 0o777, before)


def kept_files(kept: str) -> "Dict[str, str]":
    """Path → the name of its former content in the folder `kept`; empty if the file did not exist."""
    return record_in(os.path.join(kept, "index"))


def remove_start_files(unit: str) -> None:
    """Removes what lets the unit start another release, the drop-in first."""
    drop_in = drop_in_path(unit)
    if is_there(drop_in):
        remove_file(drop_in)
        sync_folder(os.path.dirname(drop_in))
    for path in (links_unit_path(unit), start_folder(unit), links_folder(unit)):
        remove_tree(path)
    for path in (drop_in, start_folder(unit), links_folder(unit)):
        # it stays if it has other content
        with contextlib.suppress(OSError):
            os.rmdir(os.path.dirname(path))


def move_drop_in(source: str, target: str) -> None:
    """Moves a drop-in if it exists, also to another disk. It may have a password, so it keeps its permissions."""
    if is_there(source):
        write(target, read_file(source), status_of(source).st_mode & 0o777)
        remove_file(source)
        sync_folder(os.path.dirname(source))


def return_to_plain_start(unit: str) -> None:
    """Removes what lets the unit start `current`. A parked drop-in takes its place first, so that a crash leaves one of them."""
    move_drop_in(parked_drop_in_path(unit), plain_drop_in_path(unit))
    remove_start_files(unit)


def forget_layout(control: str, unit: str) -> bool:
    """Removes the drop-in and the record of an earlier server on this host. Returns whether there was any."""
    record = os.path.join(control, "layout")
    if not any(map(is_there, (record, drop_in_path(unit), plain_folder(unit)))):
        return False
    remove_tree(plain_drop_in_path(unit))
    remove_tree(plain_folder(unit))
    remove_start_files(unit)
    remove_tree(record)
    sync_folder(control)
    return True


def read_zoo_cfg(zoo_cfg: str) -> str:
    """The file as latin-1, so that each byte is written back unchanged."""
    check_plain_file(zoo_cfg)
    return read_file(zoo_cfg).decode("latin-1")


def edit_zoo_cfg(kept: str, zoo_cfg: str, text: str, was: str) -> None:
    """Replaces the file by `text`. Raises `Problem` if its SHA-256 is no longer `was`."""
    present = read_zoo_cfg(zoo_cfg).encode("latin-1")
    if hashlib.sha256(present).hexdigest() != was:
        raise Problem(
            "outdated", f"{zoo_cfg} was changed by another program at the same time", "find out what writes it"
        )
    replace_files(kept, {zoo_cfg: text}, unit="", charset="latin-1")


def check_same_dynamic_file(zoo_cfg: str, new_text: str) -> None:
    """Raises `Problem` if the file names another dynamic file than the text that shall replace it (R10)."""
    present = properties(read_zoo_cfg(zoo_cfg))
    new = properties(new_text.encode().decode("latin-1"))
    if present.get("dynamicConfigFile") != new.get("dynamicConfigFile"):
        raise Problem("outdated", f"{zoo_cfg} names another dynamic file now")


def check_same_voters(
    zoo_cfg: str, own_id: int, others: "Dict[str, str]", read: "Callable[[str], Dict[str, str]]" = settings_in
) -> None:
    """Raises `Problem` unless the files plainly name this server, and these other voters (`server.N` → `host:port`)."""
    try:
        lines = read(zoo_cfg)
        if "dynamicConfigFile" in lines:
            lines.update(read(lines["dynamicConfigFile"].strip()))
    except (OSError, ValueError):
        lines = {}
    is_member = lines.pop(f"server.{own_id}", None) is not None
    voters = {
        key: value
        for key, value in lines.items()
        if key.startswith(("server.", "group", "weight")) and ":observer" not in value.lower()
    }
    has_same_ids = is_member and voters.keys() == others.keys()
    if not has_same_ids or not all(voters[key].startswith(place + ":") for key, place in others.items()):
        raise Problem("outdated", f"{zoo_cfg} may have other voters now")


def replace_files(kept: str, files: "Dict[str, str]", unit: str, charset: str = "utf-8") -> None:
    """Writes files (path → text), zoo.cfg last, and keeps what they replace in `kept`."""
    check_files(list(files))
    keep_former_files(kept, files)
    for place in sorted(files, key=lambda place: place.endswith("/zoo.cfg")):
        replace(place, files[place].encode(charset))
    reload_units(files, unit)


def keep_former_files(kept: str, places: "Iterable[str]") -> None:
    """Copies the files to the folder `kept`, except those that this run has replaced before."""
    index = kept_files(kept)
    make_folders(kept)
    for place in places:
        if place in index:
            continue
        name = ""
        if is_there(place):
            name = str(len(index))
            write(os.path.join(kept, name), read_file(place))
        index[place] = name
        write(os.path.join(kept, "index"), json.dumps(index).encode())
    sync_folder(os.path.dirname(kept))


def put_back(kept: str, unit: str) -> bool:
    """Restores what `replace_files` has replaced. Returns whether there was anything."""
    index = kept_files(kept)
    for place, name in index.items():
        if name:
            restore_file(place, read_file(os.path.join(kept, name)))
        elif is_there(place):
            remove_file(place)
            sync_folder(os.path.dirname(place))
    reload_units(index, unit)
    with contextlib.suppress(OSError):
        drop_former(kept)
    return bool(index)


def restore_file(place: str, former: bytes) -> None:
    """Writes the former content, but keeps the dynamic file that zoo.cfg names now (R10)."""
    present = None
    if is_there(place):
        check_plain_file(place)
        present = read_file(place)

    pointers = POINTER.findall(present or b"")
    if pointers:
        if not POINTER.search(former):
            # the configuration has become a dynamic one meanwhile
            return
        former = POINTER.sub(lambda _: pointers[-1], former)
    # an unchanged file is not written, so that the server can start even if the disk is full or read-only now
    if former != present:
        replace(place, former)


def drop_former(kept: str) -> None:
    """Removes the kept files. The index goes first, because nothing is put back without it."""
    if is_folder(kept):
        with contextlib.suppress(FileNotFoundError):
            remove_file(os.path.join(kept, "index"))
        sync_folder(kept)
        discard(kept)


def check_files(places: "List[str]") -> None:
    """Raises `Problem` if a file cannot be replaced or created at one of these paths."""
    for place in places:
        folder = os.path.dirname(place)
        if is_there(place):
            check_plain_file(place)
        elif place.endswith(JAVA_DROP_IN) and not is_there(folder):
            folder = os.path.dirname(folder)
        elif not is_folder(folder):
            raise Problem("unhealthy", f"{folder} is not a folder", "check it on the host")
        if not os.access(folder, os.W_OK):
            raise Problem("unhealthy", f"{folder} cannot be written", "check whether its disk is mounted read-only")


def check_plain_file(place: str) -> os.stat_result:
    """The status of a plain file. Raises `Problem` for anything else, such as a link."""
    status = status_of(place, follow=False)
    if stat.S_ISLNK(status.st_mode):
        raise Problem(
            "unhealthy", f"{place} is a link", "name the folder of the file itself, or replace the link by the file"
        )
    if not stat.S_ISREG(status.st_mode):
        raise Problem("unhealthy", f"{place} is not a file", "check it on the host")
    return status


def replace(place: str, content: bytes) -> None:
    """Writes a file. An existing one keeps its owner and permissions, except the drop-in, which may get a password."""
    if place.endswith(JAVA_DROP_IN):
        write_drop_in(place, content.decode())
    elif is_there(place):
        before = check_plain_file(place)
        write(place, content, before.st_mode & 0o777, before)
    else:
        write(place, content, 0o644 if place.endswith(".service") else 0o600)


def reload_units(places: "Iterable[str]", unit: str) -> None:
    if any(place.endswith((f"/{unit}.service", JAVA_DROP_IN)) for place in places):
        systemctl("daemon-reload")


def mark_disk(
    folders: "List[str]", write: "Callable[[str, bytes], None]" = write, spared: "Tuple[Type[OSError], ...]" = ()
) -> str:
    """The mark of the disk (see `zkprov.model.host.disk_mark`). Writes a new one if there is none, or if the data that
    belonged to it is gone. A disk with data also loses its vote barrier.

    It can be repeated after a crash. `folders`: dataDir and dataLogDir. `write`: writes a whole file. `spared`: errors to ignore when
    `version-2` gets its copy of the mark.
    """
    data_dir = folders[0]
    version_dirs = [os.path.join(folder, "version-2") for folder in dict.fromkeys(folders)]
    mark = mark_in(os.path.join(data_dir, DISK))
    data_was_marked = bool(mark) and mark_in(os.path.join(data_dir, NOTE)) == mark
    has_data = any(holds_data(folder) for folder in folders)

    def data_has_mark() -> bool:
        return has_data and all(mark_in(os.path.join(folder, COPY)) == mark for folder in version_dirs)

    is_wiped = data_was_marked and not data_has_mark()
    if not mark or is_wiped:
        mark = os.urandom(8).hex()
        data_was_marked = False
        write(os.path.join(data_dir, DISK), f"{mark}\n".encode())

    if not data_was_marked and has_data and all(is_folder(folder) for folder in version_dirs):
        with contextlib.suppress(*spared):
            for folder in version_dirs:
                write(os.path.join(folder, COPY), f"{mark}\n".encode())
            write(os.path.join(data_dir, NOTE), f"{mark}\n".encode())
    with contextlib.suppress(*spared):
        drop_needless_barrier(data_dir)
    return mark


def mark_in(path: str) -> str:
    """The mark in a file. Empty for any other text, which may be a secret, because marks are copied and sent to zkprov."""
    text = text_in(path)
    return text if MARK.fullmatch(text) else ""
