"""The XDG folders for labs and downloads. Nothing is kept outside them."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from zkprov.model.errors import BadInput
from zkprov.remote.files.file_changes import make_folders
from zkprov.system.file_locks import wait_for_lock
from zkprov.system.user_folders import state_home

INVENTORY_FILE = "inventory.yml"
RECORD_FILE = "lab.json"


def labs_home() -> Path:
    """The folder that has a folder for each lab.

    Links are resolved, because a server is found by the path of zoo.cfg on its command line.
    """
    return Path(os.path.realpath(state_home())) / "labs"


def folder_of(name: str, home: Path | None) -> Path:
    """The folder for a lab with that name, which need not exist. Raises `BadInput` for an invalid name."""
    # The lab's Ansible group and its folder have this name.
    if not re.fullmatch(r"[a-z][a-z0-9_]{0,30}", name) or name in ("all", "ungrouped"):
        raise BadInput(f"not a name for a lab: {name!r}", place="--name", remedy="use lower-case letters, digits and _")
    parent = Path(os.path.realpath(home)) if home else labs_home()
    return parent / name


@contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Create the folder, and let one process at a time work in it. A missing parent, such as the cache, becomes private."""
    if not folder.parent.exists():
        make_folders(folder.parent)
    folder.mkdir(mode=0o700, exist_ok=True)
    with (folder / ".lock").open("a") as lock:
        wait_for_lock(lock)
        yield


def sha256_of(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
