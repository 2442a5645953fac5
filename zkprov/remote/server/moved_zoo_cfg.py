"""Moves zoo.cfg to a folder in which the server can write, and back. A link leads there meanwhile.

The former folder keeps its permissions, because root may run programs from it.
"""

import os
import re

from ..files.file_changes import make_folders, own_folder, replace_link, write_file
from ..files.safe_files import is_same_place, is_there, open_file, read_whole
from ..process.host_state import write
from .server_files import POINTER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List


LIST_NAME = re.compile(r"zoo\.cfg\.dynamic\.[0-9a-f]{1,16}")
OF_LIST = re.compile(rb"(?m)^[ \t]*((server|group|weight)\.\d+|reconfigEnabled)[ \t]*[=:].*\n?")


def move_zoo_cfg(control: str, zoo_cfg: str, folder: str, owner: "List[int]") -> None:
    """Moves the file to `folder`, where the server can write, and makes a link to it."""
    target = folder + "/zoo.cfg"
    if os.path.islink(zoo_cfg):
        return
    with open_file(zoo_cfg) as file:
        content = read_whole(file)
    write(os.path.join(control, "zoo.cfg"), content)
    if is_there(target):
        # another program has replaced the link
        with open_file(target) as file:
            write(os.path.join(control, "zoo.cfg.replaced"), read_whole(file))
    make_folders(folder, 0o750, (owner[0], owner[1]))
    own_folder(folder, 0o750, (owner[0], owner[1]))
    write_file(target, content, 0o640, (owner[0], owner[1]))
    replace_link(zoo_cfg, target)


def return_zoo_cfg(control: str, zoo_cfg: str, known: "Dict[str, Any]", live: str = "", version: str = "") -> None:
    """Replaces the link by the file, and copies the member list that it names. Other users cannot read it: it may have a secret now.

    If the ensemble is still static, it is the file from before the move, because `reconfigEnabled` would keep a server from starting there.

    `live`, `version`: the dynamic configuration of the other members; empty if it is static
    """
    if not os.path.islink(zoo_cfg):
        return
    folder = known["folder"]
    rights = known["rights"]
    with open_file(folder + "/zoo.cfg") as file:
        content = read_whole(file)
    owner = (rights[0], known["owner"][1])
    mode = 0o640
    # the server's user can write this file, and must not choose another name in a folder from which root may run programs
    pointer = re.search(rb"(?m)^[ \t]*dynamicConfigFile[ \t]*[=:](.*)$", content)
    named = os.fsdecode(pointer.group(1).strip(b" \t")) if pointer else ""
    if named and LIST_NAME.fullmatch(os.path.basename(named)) and is_same_place(os.path.dirname(named), folder):
        with open_file(named) as file:
            members = read_whole(file)
        place = os.path.join(os.path.dirname(zoo_cfg), os.path.basename(named))
        write_file(place, members, mode, owner)
        content = POINTER.sub(lambda _: b"dynamicConfigFile=" + os.fsencode(place), content)
    elif not pointer and live:
        # it was down when the others got this configuration, and could not join them with the former file
        place = os.path.join(os.path.dirname(zoo_cfg), "zoo.cfg.dynamic." + version)
        write_file(place, live.encode(), mode, owner)
        content = OF_LIST.sub(b"", content).rstrip(b"\n")
        content += b"\nreconfigEnabled=true\ndynamicConfigFile=" + os.fsencode(place) + b"\n"
    elif not pointer:
        with open_file(os.path.join(control, "zoo.cfg")) as file:
            content = read_whole(file)
        owner = (rights[0], rights[1])
        mode = rights[2]
    write_file(zoo_cfg, content, mode, owner)


def undo_second_move(control: str, zoo_cfg: str, known: "Dict[str, Any]") -> None:
    """Restores both files as they were before `move_zoo_cfg` took the file that another program had put in the place of the link."""
    if not os.path.islink(zoo_cfg):
        return
    replaced = os.path.join(control, "zoo.cfg.replaced")
    rights = known["rights"]
    if is_there(replaced):
        with open_file(replaced) as file:
            write_file(known["folder"] + "/zoo.cfg", read_whole(file), 0o640, (known["owner"][0], known["owner"][1]))
    with open_file(os.path.join(control, "zoo.cfg")) as file:
        write_file(zoo_cfg, read_whole(file), rights[2], (rights[0], rights[1]))
