"""The states of a run, as the journal and the ledger keep them."""

from __future__ import annotations

from enum import StrEnum


class State(StrEnum):
    """Of a run. RUNNING, STOPPED: `resume` has something to do."""

    RUNNING = "running"
    STOPPED = "stopped"  # interrupted, or stopped in a step that was not undone
    DONE = "done"
    UNDONE = "undone"  # failed, and what was begun was undone
    ABORTED = "aborted"


OPEN_STATES = (State.RUNNING, State.STOPPED)
"""The states of a run that `resume` continues."""
