"""Asks and commands the systemd of this host."""

import os
import re
import subprocess

from ..problem import Problem
from .programs import run_program

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, Sequence


RUNNING_SYSTEMD = "/run/systemd/system"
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


def systemctl(*arguments: str) -> str:
    """The output of the command. Raises `Problem` if it fails."""
    command = ["systemctl", *arguments]
    done = run_program(command, timeout_s=90.0)
    if done.returncode != 0:
        raise _failure_of(command, done)
    return done.stdout.decode(errors="replace")


def _failure_of(command: "Sequence[str]", done: "subprocess.CompletedProcess[bytes]") -> Problem:
    errors = done.stderr.decode(errors="replace").strip().splitlines()
    reason = errors[-1][:200] if errors else done.returncode
    return Problem("unhealthy", "{}: {}".format(" ".join(command), reason), "run it manually to see why")


def unit_state(unit: str) -> "Dict[str, str]":
    """The `STATE_PROPERTIES` of a systemd unit; empty without systemd, and for a server without a unit.

    Raises `Problem` if systemd runs and gives no answer, because an empty state would pass for a stopped unit.
    """
    if not unit:
        return {}
    command = ["systemctl", "show", "--property=" + ",".join(STATE_PROPERTIES), unit + ".service"]
    try:
        done = run_program(command, timeout_s=20.0)
    except OSError:
        return {}
    if done.returncode != 0 and os.path.isdir(RUNNING_SYSTEMD):
        raise _failure_of(command[:2], done)
    return parse_properties(done.stdout.decode(errors="replace"))


def parse_properties(output: str) -> "Dict[str, str]":
    """Name → value, from the output of `systemctl show`."""
    lines = (line.partition("=") for line in output.splitlines())
    return {name: value for name, _, value in lines}


def systemd_version() -> int:
    """Such as 252; 0 if it is unknown."""
    try:
        output = subprocess.check_output(["systemctl", "--version"], stdin=subprocess.DEVNULL, timeout=20)
    except (OSError, subprocess.SubprocessError):
        return 0
    match = re.match(rb"systemd (\d+)", output)
    return int(match.group(1)) if match else 0
