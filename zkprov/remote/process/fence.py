"""The fence of a host: it names the run, and the attempt at that run, that may change the host.

`control` is the folder with zkprov's own files on the host: /var/lib/zkprov/<host>, or `<config_dir>.zkprov` on this
machine. The fence is the file `run` there.
"""

import contextlib
import os

from ..files.file_changes import make_folders, open_to_append, remove_file, sync_folder
from ..files.locks import await_unlock, lock
from ..files.records import text_in, write
from ..files.safe_files import open_file
from ..problem import Command, Problem

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Iterator, Tuple


def holder(control: str) -> "Tuple[str, int]":
    """The run that may change the host, and the number of its attempt. The name is empty if there is none."""
    run, _, attempt = text_in(os.path.join(control, "run")).partition(" ")
    return run, int(attempt) if attempt.isdigit() else 0


def check_free(control: str, run: str) -> None:
    """Raises `Problem` if another run has the fence."""
    holding_run, _ = holder(control)
    if holding_run and holding_run != run:
        raise unfinished(holding_run)


def unfinished(run: str) -> Problem:
    commands = [Command("resume", "continues it"), Command("abort", "ends it instead")]
    return Problem("busy", f"run {run} is unfinished", commands=commands)


def fence_lost(run: str) -> Problem:
    text = f"run {run} was taken over by another zkprov, so this one stops"
    return Problem("interrupted", text, commands=[Command("history")])


def check_fence(control: str, run: str, attempt: int) -> None:
    """Raises `Problem` unless this attempt has the fence. With an empty `run`: unless no run has it."""
    check_free(control, run)
    if run and holder(control) != (run, attempt):
        raise fence_lost(run)


@contextlib.contextmanager
def control_locked(control: str, name: str = ".lock") -> "Iterator[None]":
    """Locks the control folder against other processes on this host. The lock ends with its process."""
    make_folders(control)
    with open_to_append(os.path.join(control, name)) as file:
        lock(file.fileno())
        yield


@contextlib.contextmanager
def fence_in_use(control: str, run: str, attempt: int) -> "Iterator[None]":
    """For a program that continues if its connection is lost. If its attempt takes the fence again, `fence` waits for its end.

    So a rollback sees all that the program has done. A later attempt does not wait, because the program then loses the fence.
    """
    check_fence(control, run, attempt)
    with open_to_append(os.path.join(control, "run")) as file:
        lock(file.fileno())
        yield


def fence(control: str, run: str, attempt: int) -> bool:
    """Takes the fence for an attempt at a run. Returns whether an attempt at that run had it before."""
    if holder(control) == (run, attempt):
        # this works even if the disk is read-only now
        with open_file(os.path.join(control, "run")) as file:
            await_unlock(file.fileno())
        return True
    with control_locked(control):
        holding_run, holding_attempt = holder(control)
        check_free(control, run)
        if holding_run and holding_attempt > attempt:
            raise fence_lost(run)
        if not holding_run or holding_attempt < attempt:
            write(os.path.join(control, "run"), f"{run} {attempt}".encode())
        return bool(holding_run)


def borrow(control: str, run: str) -> int:
    """Gives the fence to the next attempt at its run, and returns that. The present one may still be alive, and must stop.

    A repetition counts no further, because the run's next `resume` or `abort` must be able to take the fence.
    """
    _, attempt = holder(control)
    note = os.path.join(control, "borrowed")
    if text_in(note) != f"{run} {attempt}":
        attempt += 1
        write(note, f"{run} {attempt}".encode())
    fence(control, run, attempt)
    return attempt


def unfence(control: str, run: str, attempt: int) -> None:
    """Removes the fence, unless a later attempt has it. Raises `Problem` if another run has it."""
    holding_run, _ = holder(control)
    if not holding_run:
        return

    with control_locked(control):
        holding_run, holding_attempt = holder(control)
        check_free(control, run)
        if holding_run and holding_attempt <= attempt:
            remove_file(os.path.join(control, "run"))
            # another attempt at the same plan orders its own reboot
            for note in ("reboot", "borrowed"):
                with contextlib.suppress(FileNotFoundError):
                    remove_file(os.path.join(control, note))
            sync_folder(control)
