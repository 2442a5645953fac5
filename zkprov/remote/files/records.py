"""Reads and writes the small files in which zkprov keeps its records on a host."""

import os

from .file_changes import write_file
from .safe_files import entries, open_file, read_whole, status_of
from .start_paths import PLAIN_FOLDERS, plain_folder

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Optional

OURS = "Written by zkprov"
"""Marks a unit or a configuration file that zkprov wrote."""


def text_in(path: str) -> str:
    """The text of a small file; empty if it does not exist."""
    try:
        with open_file(path) as file:
            return file.read(65536).decode(errors="replace").strip()
    except (FileNotFoundError, NotADirectoryError):
        return ""


def record_in(path: str) -> "Dict[str, Any]":
    """The JSON object in a file of zkprov; empty if there is none."""
    try:
        with open_file(path) as file:
            import json  # most programs need no record, and this takes as long as all they do

            return dict(json.loads(read_whole(file).decode()))
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return {}


def write(path: str, content: bytes, mode: int = 0o600, owner: "Optional[os.stat_result]" = None) -> None:
    """Like `write_file`. The file belongs to the owner of `owner`, otherwise to that of its folder."""
    status = owner or status_of(os.path.dirname(path))
    write_file(path, content, mode, (status.st_uid, status.st_gid))


def layout_record(control: str) -> "Dict[str, Any]":
    """What `layout.py` has recorded about the former start of the server; empty if nothing."""
    return record_in(os.path.join(control, "layout"))


def plain_record(unit: str) -> "Dict[str, Any]":
    """What `zkprov leave` has kept of `layout_record`, with the release that the plain drop-in starts; empty if nothing."""
    return record_in(plain_folder(unit) + "/about.json")


def own_zoo_cfg(control: str, zoo_cfg: str) -> str:
    """The file itself, if zkprov has moved it to a folder of its own and left a link; otherwise `zoo_cfg`."""
    if not os.path.islink(zoo_cfg):
        return zoo_cfg
    layout = layout_record(control)
    records = [layout, layout.get("previous", {}), *map(plain_record, entries(PLAIN_FOLDERS))]
    moved = [record["folder"] + "/zoo.cfg" for record in records if record.get("folder")]
    target = os.readlink(zoo_cfg)
    return target if target in moved else zoo_cfg
