"""The exit codes of zkprov. Scripts depend on their numbers."""

from __future__ import annotations

from enum import IntEnum


class ExitCode(IntEnum):
    DONE = 0
    """The command has succeeded, or the ensemble is safe."""
    FAILED = 1
    WRONG_USAGE = 2
    """An argument or a file is invalid. Nothing was changed."""
    UNSAFE = 3
    """A safety rule refuses the change, or the ensemble is in danger."""
    NOT_HEALTHY = 4
    """A gate has failed or is unknown, or the time has run out."""
    BUSY = 5
    """Another run is at work, or changes are paused."""
    STALE_PLAN = 6
    INTERRUPTED = 7
    """The run is unfinished, and `zkprov resume` continues it."""


HAS_CHANGES = 10
"""The exit code of `--detailed-exitcode` if there is something to change. It is no failure."""
