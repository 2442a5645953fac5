"""Finds the dynamic configurations that ZooKeeper has written. They remain if another program overwrites zoo.cfg."""

import os

from .safe_files import list_folder

HEX_DIGITS = "0123456789abcdef"


def paths_beside(zoo_cfg: str) -> "list[str]":
    """All entries of its folder; none if that cannot be listed."""
    folder = os.path.dirname(zoo_cfg)
    try:
        return [os.path.join(folder, name) for name in list_folder(folder)]
    except (OSError, ValueError):
        return []


def newest_dynamic_file(paths: "list[str]", zoo_cfgs: "list[str]") -> str:
    """Of the `paths` that belong to one of these files, that with the highest version; empty if there is none."""
    newest = (0, "")
    for path in paths:
        zoo_cfg, _, version = path.rpartition(".dynamic.")
        if zoo_cfg in zoo_cfgs and 0 < len(version) < 16 and not version.strip(HEX_DIGITS):
            newest = max(newest, (int(version, 16), path))
    return newest[1] if newest[0] else ""
