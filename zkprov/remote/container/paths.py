"""Translates paths between a container and its host. zkprov itself uses the host's paths wherever a mount leads there."""

import os
import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict, List, Optional, Sequence

    Mounts = Sequence[Sequence[str]]

PATH_KEY = re.compile(r"dataDir|dataLogDir|dynamicConfigFile|oraclePath|[\w.]+Store\.(?:location|passwordPath)")
"""The settings of zoo.cfg that name a file or a folder."""
PATH_LINE = re.compile(r"(?m)^([ \t]*(?:%s)(?:[ \t]*[=:][ \t]*|[ \t]+))(/(?:[^\r\n]*\S)?)" % PATH_KEY.pattern)


def mounts_of(inspected: "Dict[str, Any]") -> "List[List[str]]":
    """[path in the container, path on the host] of each mount. The latter is empty if the host has none, as for a tmpfs."""
    mounts = [[mount["Destination"], mount.get("Source") or ""] for mount in inspected.get("Mounts") or ()]
    in_memory = (inspected.get("HostConfig") or {}).get("Tmpfs") or {}
    return mounts + [[target, ""] for target in in_memory]


def is_within(path: str, folder: str) -> bool:
    return (path + "/").startswith(folder.rstrip("/") + "/")


def moved(path: str, old: str, new: str) -> str:
    return os.path.normpath(os.path.join(new, os.path.relpath(path, old)))


def path_on_host(path: str, mounts: "Mounts") -> "Optional[str]":
    """Where the host has `path` of the container; None if no mount leads there."""
    path = os.path.normpath(path)
    containing = [mount for mount in mounts if is_within(path, mount[0])]
    if not containing:
        return None
    target, source = max(containing, key=lambda mount: len(mount[0]))
    return moved(path, target, source) if source else None


def path_in_container(path: str, mounts: "Mounts") -> "Optional[str]":
    """Where the container has `path` of the host; None if it does not see it."""
    path = os.path.normpath(path)
    for target, source in sorted(mounts, key=lambda mount: -len(mount[1])):
        if source and is_within(path, source):
            inside = moved(path, source, target)
            # another mount may cover it
            if path_on_host(inside, mounts) == path:
                return inside
    return None


def with_host_paths(zoo_cfg: str, mounts: "Mounts") -> str:
    """The text of a container's zoo.cfg, with the paths of the host. Paths outside the mounts stay."""
    return with_paths(zoo_cfg, lambda path: path_on_host(path, mounts))


def with_container_paths(zoo_cfg: str, mounts: "Mounts") -> str:
    """The reverse of `with_host_paths`, for a text that is written into a mount."""
    return with_paths(zoo_cfg, lambda path: path_in_container(path, mounts))


def with_paths(zoo_cfg: str, translate: "Callable[[str], Optional[str]]") -> str:
    return PATH_LINE.sub(lambda line: line.group(1) + (translate(line.group(2)) or line.group(2)), zoo_cfg)
