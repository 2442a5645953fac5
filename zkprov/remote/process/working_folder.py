"""Decides where the relative paths of a server begin.

ZooKeeper gives each path of zoo.cfg and of its flags to Java as it is. So they begin in the working folder of the process,
and never in the folder of zoo.cfg.
"""

import os

from .proc import working_folder_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Mapping

PATHS = ("dataDir", "dataLogDir", "dynamicConfigFile")
"""The settings that decide on a server's data and members."""


def working_folder(
    pid: int, of_start: str = "", settings: "Mapping[str, str] | None" = None, data_dir: str = ""
) -> str:
    """The folder of the process `pid` (0 if none runs), or else `of_start`, which its unit names. Empty if it is unknown.

    A script may change the folder. So the last source is `data_dir` of the inventory, if it ends with the dataDir of `settings`.
    """
    try:
        found = working_folder_of(pid)
    except OSError:
        found = of_start if of_start.startswith("/") else ""
    ending = "/" + os.path.normpath((settings or {}).get("dataDir") or "/")
    if not data_dir.endswith(ending):
        return found
    implied = data_dir[: -len(ending)] or "/"
    # the inventory may name the same folder by a link
    return implied if not found or os.path.realpath(implied) == os.path.realpath(found) else found


def has_relative_path(settings: "Mapping[str, str]") -> bool:
    return any(not settings[key].startswith("/") for key in PATHS if settings.get(key))


def with_full_paths(settings: "Mapping[str, str]", folder: str) -> "dict[str, str]":
    """The settings, in which each relative path of `PATHS` begins in `folder`."""
    relative = [key for key in PATHS if settings.get(key) and not settings[key].startswith("/")]
    return {**settings, **{key: os.path.normpath(os.path.join(folder, settings[key])) for key in relative}}
