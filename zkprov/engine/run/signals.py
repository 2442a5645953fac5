"""The error with which a run ends after a signal."""

from __future__ import annotations

from zkprov.model.errors import InterruptedRun
from zkprov.model.suggestion import RESUME, Remedy


def signal_error(remedy: Remedy = RESUME) -> InterruptedRun:
    """For a run that has begun. `remedy`: what continues or ends it."""
    return InterruptedRun("stopped by a signal", remedy=remedy)


def early_signal_error() -> InterruptedRun:
    """For a run that has not begun, so there is nothing to continue."""
    return InterruptedRun("stopped by a signal before the run began")
