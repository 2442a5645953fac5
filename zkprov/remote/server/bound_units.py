"""Starts the units again that systemd has stopped with a server, because they have `BindsTo=`."""

import contextlib
import os

from ..files.file_changes import make_folders, remove_file
from ..files.records import text_in, write
from ..process.programs import run_program

RUNS = (b"active", b"activating", b"reloading")
BOUND_RECORDS = "/run/zkprov"
"""Empty after a boot, at which systemd starts the units itself."""


def record_bound_units(unit: str, bound: "list[str]") -> None:
    """Records which of the units `bound` run, before the server's unit is stopped."""
    if not bound:
        return
    running = [name for name in bound if is_running(name)]
    make_folders(BOUND_RECORDS)
    write(os.path.join(BOUND_RECORDS, unit), " ".join(running).encode())


def is_running(unit: str) -> bool:
    return run_program(["systemctl", "is-active", "--", unit], 20.0).stdout.strip() in RUNS


def start_bound_units(unit: str) -> None:
    """Starts the recorded units. It does not wait for them, because they may wait until the server serves."""
    record = os.path.join(BOUND_RECORDS, unit)
    # only root has records
    with contextlib.suppress(PermissionError):
        stopped = text_in(record).split()
        if stopped:
            run_program(["systemctl", "start", "--no-block", "--", *stopped], 20.0)
            remove_file(record)
