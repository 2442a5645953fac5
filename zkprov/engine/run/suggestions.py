"""What a run suggests to the operator after a problem. `suggestion_lines` makes the field `next` of a `Result` from it."""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.engine.run.gates import GateFailed
from zkprov.model.errors import InterruptedRun, UnreachableError, ZkprovError
from zkprov.model.suggestion import (
    ABORT,
    RESUME,
    InventoryEdit,
    Suggestion,
    Suggestions,
    manual_step,
    without,
)

RunError = ZkprovError | GateFailed
"""An error that a step is expected to raise. Any other exception is a crash."""


def suggestions_for(error: RunError) -> Suggestions:
    """What the operator must do about the error; empty if that is unknown."""
    if isinstance(error, GateFailed):
        return error.gate.next
    if isinstance(error, UnreachableError) and not error.next:
        place = error.place or "the host"
        return (manual_step(f"make {place} reachable for zkprov"),)
    return error.next


def suggestions_then(error: RunError, *following: Suggestion) -> Suggestions:
    """The suggestions for the error, and then those of `following` whose command they lack.

    If an interruption has suggestions, nothing follows them, because another process may continue the run.
    """
    first = suggestions_for(error)
    if first and isinstance(error, InterruptedRun):
        return first
    missing = [suggestion for suggestion in following if not has_command(first, suggestion)]
    return (*first, *missing)


def without_refused_resume(suggestions: Suggestions) -> Suggestions:
    """If the inventory must change, the run must end first."""
    needs_edit = any(isinstance(suggestion, InventoryEdit) for suggestion in suggestions)
    if not needs_edit or not has_command(suggestions, RESUME):
        return suggestions
    others = without(suggestions, lambda step: has_command([step], RESUME) or has_command([step], ABORT))
    return Suggestion(ABORT.command, "first, because the run cannot continue with another inventory"), *others


def has_command(suggestions: Iterable[Suggestion], wanted: Suggestion) -> bool:
    """Whether a suggestion has the zkprov command of `wanted`, perhaps with further arguments."""
    words = wanted.arguments
    return bool(words) and any(suggestion.arguments[: len(words)] == words for suggestion in suggestions)
