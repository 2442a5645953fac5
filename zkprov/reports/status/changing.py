"""Decides whether a screen says that the ensemble is being changed, in place of its verdict."""

from __future__ import annotations

from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.reports.status.document import StatusDocument


def change_in_progress(document: StatusDocument) -> str | None:
    """Such as `add zk4, step 2 of 4: add zk4 as an observer`. None unless a process is at work on a run."""
    run = document.open_run
    if run is None or not run.running:
        return None
    if not 1 <= run.step <= len(run.steps):
        return f"run {run.run}, step {run.step}"
    return f"{run.what}, step {run.step} of {len(run.steps)}: {run.steps[run.step - 1]}"


def explained_by_change(document: StatusDocument) -> bool:
    """Whether a run is in progress, and its step explains every gate that is a problem. It explains no danger."""
    run = document.open_run
    if run is None or not run.running or document.incidents or document.ensemble.quorum is not QuorumState.HELD:
        return False
    return all(gate.gate in run.explains for gate in document.gates if gate.is_problem)
