"""Whether the server of this host runs, according to the processes and to systemd."""

from .server_owner import server_users
from .server_processes import servers_on
from .systemd import unit_state

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Sequence, Tuple


FROM_INVENTORY: "Dict[str, Any]" = {"user": "", "folders": ()}
"""The server's user and data folders in the inventory, as `expect_server` last got them."""


def expect_server(user: str, folders: "Sequence[str]") -> None:
    """Sets users whose processes `servers` counts, in addition to the owner of the data that zoo.cfg names."""
    FROM_INVENTORY.update(user=user, folders=tuple(folder for folder in folders if folder))


def servers(zoo_cfg: str) -> "List[Tuple[int, int]]":
    """pid, and start in clock ticks since boot, of each server that runs on this zoo.cfg. Processes of other users do not count."""
    users = server_users(zoo_cfg, **FROM_INVENTORY)
    return [(server.pid, server.started) for server in servers_on(zoo_cfg, users)]


def is_active(zoo_cfg: str, unit: str) -> bool:
    """Whether a server runs now. A unit that systemd restarts in a moment does not count."""
    if servers(zoo_cfg):
        return True
    state = unit_state(unit)
    if state.get("SubState") == "exited":
        return not has_ended_unnoticed(state)
    is_up = state.get("ActiveState") in ("active", "activating", "deactivating", "reloading")
    return is_up and state.get("SubState") != "auto-restart"


def at_rest(zoo_cfg: str, unit: str) -> bool:
    """Whether no server runs, and systemd is not about to start one."""
    if servers(zoo_cfg):
        return False
    state = unit_state(unit)
    return state.get("ActiveState", "inactive") in ("inactive", "failed") or has_ended_unnoticed(state)


def has_ended_unnoticed(state: "Dict[str, str]") -> bool:
    """Whether an active unit has no process. That of an init script stays active whatever becomes of its server."""
    tasks = state.get("TasksCurrent", "")
    # the largest number means "unknown"
    has_tasks = tasks.isdigit() and 0 < int(tasks) < 2**63
    return state.get("SubState") == "exited" and not has_tasks
