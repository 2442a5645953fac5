"""zkprov's folders in the home of its user, by the XDG base directory specification."""

from __future__ import annotations

import os
from pathlib import Path

from zkprov.model.errors import BadInput


def state_home() -> Path:
    """Return the folder of the journal, the logs of plays and the labs. Raises `BadInput` if there is none."""
    return _folder("XDG_STATE_HOME", "~/.local/state")


def cache_home() -> Path:
    """Return the folder for what zkprov can get again, such as downloads. Raises `BadInput` if there is none."""
    return _folder("XDG_CACHE_HOME", "~/.cache")


def config_home() -> Path:
    """Return the folder of the user's configuration file. Raises `BadInput` if there is none."""
    return _folder("XDG_CONFIG_HOME", "~/.config")


def default_journal() -> Path:
    """Return `$ZKPROV_JOURNAL`, else `journal.db` in `state_home`. Raises `BadInput`."""
    if path := os.environ.get("ZKPROV_JOURNAL"):
        return Path(path)
    return _folder("XDG_STATE_HOME", "~/.local/state", instead="ZKPROV_JOURNAL") / "journal.db"


def _folder(variable: str, default: str, instead: str = "") -> Path:
    base = Path(os.environ.get(variable, ""))
    if base.is_absolute():  # the specification says that a relative path is to be ignored
        return base / "zkprov"
    try:
        return Path(default).expanduser() / "zkprov"
    except RuntimeError:
        raise BadInput("this user has no home folder", remedy=f"set HOME or {instead or variable}") from None
