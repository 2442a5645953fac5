"""The file `disabled` in a host's control folder. While it exists, the server does not start.

Its text says why. It is empty for a server that was removed or fenced.
A repair by `adopt` disables a member only until a run has checked that it may start. So only its marker is ever lifted by a start.
"""

import contextlib
import os

from ..files.file_changes import make_folders, remove_file, sync_folder
from ..files.records import text_in, write
from ..files.start_paths import retired_drop_in_path
from ..problem import Problem
from ..process.systemd import systemctl, unit_state

REPAIR = "repair"
REPAIR_WITH_UNIT = "repair, unit was enabled"
"""The repair has also disabled the unit. Any other disabled unit stays so, because the operator's commands may replace it."""


def marker_in(control: str) -> str:
    return os.path.join(control, "disabled")


def is_disabled(control: str) -> bool:
    return os.path.exists(marker_in(control))


def is_disabled_by_repair(control: str) -> bool:
    return is_disabled(control) and text_in(marker_in(control)) in (REPAIR, REPAIR_WITH_UNIT)


def write_marker(control: str, for_repair: bool) -> bool:
    """Returns whether anything changed. A removal replaces the marker of a repair, but a repair replaces no marker."""
    if is_disabled(control) and (for_repair or not is_disabled_by_repair(control)):
        return False
    make_folders(control)
    write(marker_in(control), REPAIR.encode() if for_repair else b"")
    return True


def note_unit_was_enabled(control: str) -> None:
    """Called before the unit is disabled, so that `enable_after_repair` enables it again."""
    if is_disabled_by_repair(control):
        write(marker_in(control), REPAIR_WITH_UNIT.encode())


def enable(control: str, unit: str) -> bool:
    """Removes any marker. Returns whether there was one."""
    if unit and os.path.exists(retired_drop_in_path(unit)):
        remove_file(retired_drop_in_path(unit))
        systemctl("daemon-reload")
    # the unit comes first, so that this can be repeated after a crash
    if text_in(marker_in(control)) == REPAIR_WITH_UNIT and unit_state(unit).get("UnitFileState") == "disabled":
        systemctl("enable", "--quiet", unit + ".service")
    with contextlib.suppress(FileNotFoundError):
        remove_file(marker_in(control))
        sync_folder(control)
        return True
    return False


def enable_after_repair(control: str, unit: str) -> bool:
    """Like `enable`, but only for the marker of a repair. The caller must have checked that the server may start (R1, R5)."""
    return is_disabled_by_repair(control) and enable(control, unit)


def check_enabled(control: str) -> None:
    """Raises `Problem` if the server must not start."""
    if is_disabled_by_repair(control):
        raise disabled_by_repair()
    if is_disabled(control):
        raise disabled_by_removal()


def disabled_by_repair() -> Problem:
    return Problem(
        "unhealthy",
        "this server was disabled by a repair",
        "complete the repair; then let zkprov start the server",
    )


def disabled_by_removal() -> Problem:
    remedy = "to use this host again, add it as a new server"
    return Problem("unhealthy", "this server was disabled when it was removed", remedy)
