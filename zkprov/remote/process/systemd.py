"""Asks and commands the systemd of this host."""

# Each survey of a host imports this, and the import of subprocess takes too long. So it comes late.

import os
import re

from ..problem import Problem

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Sequence


RUNNING_SYSTEMD = "/run/systemd/system"
SHOW_S = 25.0
STATE_PROPERTIES = (
    "LoadState",
    "ActiveState",
    "SubState",
    "UnitFileState",
    "FragmentPath",
    "SourcePath",
    "Result",
    "NeedDaemonReload",
    "ExecStop",
    "SuccessExitStatus",
    "BoundBy",
    "TasksCurrent",
)


def runs_systemd() -> bool:
    return os.path.isdir(RUNNING_SYSTEMD)


def systemctl(*arguments: str, timeout_s: float = 90.0) -> str:
    """The output of the command. Raises `Problem` if it fails."""
    from .programs import run_program

    command = ["systemctl", *arguments]
    done = run_program(command, timeout_s)
    if done.returncode != 0:
        errors = done.stderr.decode(errors="replace").strip().splitlines()
        reason = errors[-1][:200] if errors else done.returncode
        shown = command[:2] if arguments[0] == "show" else command
        raise Problem("unhealthy", "{}: {}".format(" ".join(shown), reason), "run it manually to see why")
    return done.stdout.decode(errors="replace")


def show_arguments(units: "Sequence[str]", names: "Sequence[str]") -> "List[str]":
    """The arguments with which `systemctl` prints these properties. `units`: each with its suffix."""
    return ["show", "--property=" + ",".join(names), "--", *units]


def parse_properties(output: str) -> "Dict[str, str]":
    """Name → value, from what `systemctl` has printed for one unit. The values of a repeated name are joined."""
    values = {}  # type: Dict[str, List[str]]
    for name, equals, value in (line.partition("=") for line in output.splitlines()):
        if equals:
            values.setdefault(name, []).append(value)
    return {name: " ".join(parts) for name, parts in values.items()}


def show_units(units: "Sequence[str]", names: "Sequence[str]", timeout_s: float = SHOW_S) -> "List[Dict[str, str]]":
    """The properties of each unit, without those that this systemd does not know. They are empty without systemd.

    Raises `Problem` or `TimeoutExpired` if systemd gives no answer, because an empty state would pass for a stopped unit.
    """
    try:
        output = systemctl(*show_arguments(units, names), timeout_s=timeout_s) if units else ""
    except (OSError, Problem):
        if runs_systemd():
            raise
        output = ""
    # a value may have an empty line too
    parts = output.split("\n\n") if len(units) > 1 else [output]
    return [parse_properties(part) for part in parts]


def show_unit(unit: str, names: "Sequence[str]", timeout_s: float = SHOW_S) -> "Dict[str, str]":
    return show_units([unit], names, timeout_s)[0]


def unit_state(unit: str) -> "Dict[str, str]":
    """The `STATE_PROPERTIES` of a service, as from `show_units`; empty for a server without a unit."""
    return show_unit(unit + ".service", STATE_PROPERTIES) if unit else {}


def systemd_version() -> int:
    """Such as 252; 0 if it is unknown."""
    from subprocess import TimeoutExpired

    try:
        match = re.match(r"systemd (\d+)", systemctl("--version", timeout_s=SHOW_S))
    except (OSError, Problem, TimeoutExpired):
        return 0
    return int(match.group(1)) if match else 0
