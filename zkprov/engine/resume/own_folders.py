"""Finds the operator's playbooks and templates of an unfinished run, so that `resume` and `abort` need no option for them.

Only this machine's journal is asked. A folder from the ledger would let any client choose what runs here.
"""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

from zkprov.engine.journal.event_kinds import RunBegun
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.ensemble import Ensemble


class OwnFolders(NamedTuple):
    playbooks: Path | None = None
    templates: Path | None = None


def folders_of_run(journal: Journal, run_id: str) -> OwnFolders:
    """Those of the last attempt on this machine, if they still exist."""
    for event in reversed(journal.events(run_id, (RunBegun,))):
        if isinstance(begun := event.body, RunBegun):
            return OwnFolders(_existing(begun.playbooks), _existing(begun.templates))
    return OwnFolders()


def _existing(folder: str) -> Path | None:
    return Path(folder) if folder and Path(folder).is_dir() else None


def recall_folders(ensemble: Ensemble, journal: Journal, run_id: str) -> None:
    """Gives the ensemble each folder of the run that the command does not name."""
    former = folders_of_run(journal, run_id)
    ensemble.playbooks = ensemble.playbooks or former.playbooks
    ensemble.templates = ensemble.templates or former.templates
