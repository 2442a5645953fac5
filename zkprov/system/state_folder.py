"""The folder on this machine in which zkprov keeps its journal and the logs of its plays."""

from __future__ import annotations

import os
from pathlib import Path

from zkprov.model.errors import BadInput


def default_path() -> Path:
    """`$ZKPROV_JOURNAL`, else `zkprov/journal.db` under the state folder of the XDG rules. Raises `BadInput`."""
    named = os.environ.get("ZKPROV_JOURNAL")
    if named:
        return Path(named)
    state = os.environ.get("XDG_STATE_HOME") or str(_home() / ".local" / "state")
    return Path(state) / "zkprov" / "journal.db"


def _home() -> Path:
    try:
        return Path.home()
    except RuntimeError:
        problem = "the journal has no place, because this user has no home folder"
        raise BadInput(problem, remedy="set ZKPROV_JOURNAL or XDG_STATE_HOME") from None
