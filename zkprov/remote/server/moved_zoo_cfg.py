"""Moves zoo.cfg to a folder in which the server can write, and back. A link leads there meanwhile.

The former folder keeps its permissions, because root may run programs from it.
"""

import contextlib
import os
import re
import stat

from ..files.file_changes import make_folders, own_folder, remove_file, replace_link, write_file
from ..files.records import own_zoo_cfg, text_in, write
from ..files.safe_files import is_same_place, is_there, read_file, status_of
from ..files.zoo_cfg import settings_in
from .server_files import POINTER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Tuple


DYNAMIC_NAME = re.compile(r"zoo\.cfg\.dynamic\.[0-9a-f]{1,16}")
PROPOSED = "/zoo.cfg.dynamic.next"
POINTER_VALUE = re.compile(rb"(?m)^[ \t]*dynamicConfigFile[ \t]*[=:](.*)$")
STATIC_LINE = re.compile(rb"(?m)^[ \t]*((server|group|weight)\.\d+|reconfigEnabled)[ \t]*[=:].*\n?")
FOR_STATUS = """\
# Only the server's user may read zoo.cfg, because it has a secret. For other users, `zkServer.sh status` reads this file.
clientPort=%d
clientPortAddress=%s
if [ "$1" = status ] && [ ! -r "$ZOOCFGDIR/zoo.cfg" ]; then
    ZOOCFG=%s ZOOPIDFILE=/dev/null ZOO_DATADIR_AUTOCREATE_DISABLE=
fi
"""
SOURCED = {"zookeeper-env.sh": "zookeeper-env.sh", "java.env": "$ZOOCFGDIR/java.env"}
"""The files that Apache's zkEnv.sh reads, each with the value of ZOOCFG that names it there."""


def keep_status_usable(zoo_cfg: str, port: int) -> None:
    """Writes `FOR_STATUS` if other users cannot read zoo.cfg. Debian's script reads only `environment`, which is the package's."""
    folder, name = os.path.split(zoo_cfg)
    real = os.path.realpath(zoo_cfg)
    address = settings_in(real).get("clientPortAddress", "localhost")
    # root runs this file, and the server's user can write zoo.cfg
    is_plain = re.fullmatch(r"[\w.:-]+", address)
    is_needed = status_of(folder).st_mode & stat.S_IXOTH and not status_of(real).st_mode & stat.S_IROTH
    if name != "zoo.cfg" or is_there(folder + "/environment") or not is_needed or not is_plain:
        return
    for file, value in SOURCED.items():
        path = folder + "/" + file
        if not is_there(path):
            write(path, (FOR_STATUS % (port, address, value)).encode(), 0o644)
        if text_in(path).startswith(FOR_STATUS[:50]):
            return


def drop_status_file(zoo_cfg: str) -> None:
    """Removes `FOR_STATUS` if other users can read zoo.cfg again, unless the operator has added lines to it."""
    folder, name = os.path.split(zoo_cfg)
    for path in (folder + "/" + file for file in SOURCED if name == "zoo.cfg"):
        with contextlib.suppress(OSError):  # the file does no harm
            text = text_in(path)
            is_ours = text.startswith(FOR_STATUS[:50]) and len(text.splitlines()) == len(FOR_STATUS.splitlines())
            if is_ours and os.stat(zoo_cfg).st_mode & stat.S_IROTH:
                remove_file(path)


def move_zoo_cfg(control: str, zoo_cfg: str, folder: str, owner: "List[int]") -> None:
    """Moves the file to `folder`, where the server can write, and makes a link to it."""
    target = folder + "/zoo.cfg"
    if os.path.islink(zoo_cfg):
        present = own_zoo_cfg(control, zoo_cfg)
        if present not in (zoo_cfg, target):
            copy_configuration(os.path.dirname(present), folder, owner)
            replace_link(zoo_cfg, target)
        return
    content = read_file(zoo_cfg)
    write(os.path.join(control, "zoo.cfg"), content)
    if is_there(target):
        # another program has replaced the link
        write(os.path.join(control, "zoo.cfg.replaced"), read_file(target))

    uid, gid = owner
    make_folders(folder, 0o750, (uid, gid))
    own_folder(folder, 0o750, (uid, gid))
    write_file(target, content, 0o640, (uid, gid))
    replace_link(zoo_cfg, target)


def copy_configuration(source: str, folder: str, owner: "List[int]") -> None:
    """Copies zoo.cfg, its dynamic configuration and a proposed one from the folder `source`."""
    uid, gid = owner
    make_folders(folder, 0o750, (uid, gid))
    own_folder(folder, 0o750, (uid, gid))
    if is_there(source + PROPOSED):
        write_file(folder + PROPOSED, read_file(source + PROPOSED), 0o640, (uid, gid))
    elif is_there(folder + PROPOSED):
        remove_file(folder + PROPOSED)
    copy_with_dynamic_file(source, folder + "/zoo.cfg", (uid, gid))


def copy_with_dynamic_file(folder: str, target: str, owner: "Tuple[int, int]") -> None:
    """Copies zoo.cfg of `folder` to `target`, and next to it the dynamic file that it names."""
    content = read_file(folder + "/zoo.cfg")
    pointer = POINTER_VALUE.search(content)
    named = os.fsdecode(pointer.group(1).strip(b" \t")) if pointer else ""
    if is_dynamic_file_in(folder, named):
        place = os.path.join(os.path.dirname(target), os.path.basename(named))
        write_file(place, read_file(named), 0o640, owner)
        content = POINTER.sub(lambda _: b"dynamicConfigFile=" + os.fsencode(place), content)
    write_file(target, content, 0o640, owner)


def return_zoo_cfg(control: str, zoo_cfg: str, record: "Dict[str, Any]", live: str = "", version: str = "") -> None:
    """Replaces the link by the file, and copies the dynamic file that it names. Other users cannot read it: it may have a secret now.

    If the ensemble is still static, it is the file from before the move, because `reconfigEnabled` would keep a server from starting there.

    `live`, `version`: the dynamic configuration of the other members; empty if it is static
    """
    if not os.path.islink(zoo_cfg):
        return
    folder = record["folder"]
    former_uid, former_gid, former_mode = record["rights"]
    _server_uid, server_gid = record["owner"]
    owner = (former_uid, server_gid)
    content = read_file(folder + "/zoo.cfg")

    if POINTER_VALUE.search(content):
        copy_with_dynamic_file(folder, zoo_cfg, owner)
    elif live:
        # it was down when the others got this configuration, and could not join them with the former file
        place = os.path.join(os.path.dirname(zoo_cfg), "zoo.cfg.dynamic." + version)
        write_file(place, live.encode(), 0o640, owner)
        content = STATIC_LINE.sub(b"", content).rstrip(b"\n")
        content += b"\nreconfigEnabled=true\ndynamicConfigFile=" + os.fsencode(place) + b"\n"
        write_file(zoo_cfg, content, 0o640, owner)
    else:
        write_file(zoo_cfg, read_file(os.path.join(control, "zoo.cfg")), former_mode, (former_uid, former_gid))
        drop_status_file(zoo_cfg)


def is_dynamic_file_in(folder: str, path: str) -> bool:
    """The server's user can write zoo.cfg, and must not choose another name in a folder from which root may run programs."""
    return bool(DYNAMIC_NAME.fullmatch(os.path.basename(path))) and is_same_place(os.path.dirname(path), folder)


def undo_second_move(control: str, zoo_cfg: str, record: "Dict[str, Any]") -> None:
    """Restores both files as they were before `move_zoo_cfg` took the file that another program had put in the place of the link."""
    if not os.path.islink(zoo_cfg):
        return
    replaced = os.path.join(control, "zoo.cfg.replaced")
    if is_there(replaced):
        server_uid, server_gid = record["owner"]
        write_file(record["folder"] + "/zoo.cfg", read_file(replaced), 0o640, (server_uid, server_gid))
    former_uid, former_gid, former_mode = record["rights"]
    write_file(zoo_cfg, read_file(os.path.join(control, "zoo.cfg")), former_mode, (former_uid, former_gid))
