"""Locks an open file against other processes. A lock ends when its file is closed, or its process ends."""

import fcntl


def lock(descriptor: int) -> None:
    """Takes the lock, and waits for it without a limit."""
    fcntl.flock(descriptor, fcntl.LOCK_EX)


def await_unlock(descriptor: int) -> None:
    """Waits until no other process has the lock. The file may be open only for reading."""
    fcntl.flock(descriptor, fcntl.LOCK_SH)


def try_lock(descriptor: int) -> bool:
    """Takes the lock if it is free. Returns whether it was."""
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
