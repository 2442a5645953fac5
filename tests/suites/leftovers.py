"""Finds and ends what tests have left running."""

from __future__ import annotations

import contextlib
import os
import signal
import time
from pathlib import Path

MARK = "ZKPROV_TEST_RUN"
"""In the environment of everything that a job starts, so that leftover processes are found whatever they are called."""
ENDING_S = 3.0
"""A server takes a moment to end after its last signal."""


def end_leftovers(folder: Path) -> list[str]:
    """Kills the processes that the jobs in this folder started and did not end, and names them."""
    left = _await_end(folder)
    for pid in left:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    if left:
        _await_end(folder)
    return [f"{pid} {command[:200]}" for pid, command in left.items()]


def _await_end(folder: Path) -> dict[int, str]:
    deadline = time.monotonic() + ENDING_S
    while (left := processes_of(folder)) and time.monotonic() < deadline:
        time.sleep(0.05)
    return left


def processes_of(folder: Path) -> dict[int, str]:
    """Processes with this folder in their mark or in their command line: pid → command line."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            command = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
            marked = f"{MARK}={folder}/".encode() in (process / "environ").read_bytes()
            # A process that has ended and was not waited for has no command line, and holds nothing.
            if command and (marked or f"{folder}/" in command) and int(process.name) != os.getpid():
                found[int(process.name)] = command
    return found
