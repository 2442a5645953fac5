"""Locks between the processes of this machine.

A lock belongs to an open file or folder. It ends when that is closed, so also when its process is killed.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any

OpenFile = int | IO[Any]
"""A descriptor or a file object."""


def try_lock(file: OpenFile, *, shared: bool = False) -> bool:
    """Lock the file without waiting. False if it is locked already. Raises `OSError` if it cannot be locked at all."""
    mode = fcntl.LOCK_SH if shared else fcntl.LOCK_EX
    try:
        fcntl.flock(file, mode | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def wait_for_lock(file: OpenFile) -> None:
    """Lock the file, however long that takes."""
    fcntl.flock(file, fcntl.LOCK_EX)


@contextmanager
def locked_folder(folder: Path) -> Iterator[None]:
    """Wait for the lock of an existing folder, and hold it during the `with` block."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        wait_for_lock(descriptor)
        yield
    finally:
        os.close(descriptor)
