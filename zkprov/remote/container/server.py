"""The ZooKeeper process in a container."""

import os

from ..files.zoo_cfg import properties
from ..process.proc import proc_path
from ..process.server_processes import ServerCommand, full_path, list_server_commands
from ..process.started_by import lineage_of
from .paths import mounts_of
from .runtime import is_running
from .view import ContainerView

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Optional


def pid_of(inspected: "Optional[Dict[str, Any]]") -> int:
    """The container's first process, as the host numbers it; 0 if it has none."""
    if inspected is None or not is_running(inspected):
        return 0
    return int(inspected["State"].get("Pid") or 0)


def is_in(command: ServerCommand, inspected: "Optional[Dict[str, Any]]") -> bool:
    return pid_of(inspected) in lineage_of(command.pid)


def server_in(inspected: "Optional[Dict[str, Any]]") -> "Optional[ServerCommand]":
    """None if the container runs no server, or not yet."""
    return next((command for command in list_server_commands() if is_in(command, inspected)), None)


def view_of(runtime: str, inspected: "Dict[str, Any]") -> ContainerView:
    pid = pid_of(inspected)
    # only root may look into the process of another user
    if pid and os.access(proc_path(pid, "root/"), os.X_OK):
        return ContainerView(mounts_of(inspected), pid)
    from .copies import Copies

    return ContainerView(mounts_of(inspected), copies=Copies(runtime, inspected).entry)


def zoo_cfg_of(command: ServerCommand) -> str:
    """The path of the server's zoo.cfg, as the server sees it."""
    return os.fsdecode(full_path(command.pid, command.argument))


def has_data_in(command: ServerCommand, folder: str) -> bool:
    """Whether this folder of the host is the dataDir of a server, in whichever container that runs."""
    view = ContainerView([], command.pid)
    data_dir = properties(view.text(zoo_cfg_of(command)) or "").get("dataDir")
    try:
        status = os.stat(folder)
        return bool(data_dir) and view.entry(data_dir or "").identity == (status.st_dev, status.st_ino)
    except OSError:
        return False
