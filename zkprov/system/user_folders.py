"""zkprov's folders in the home of its user, by the XDG base directory specification."""

from __future__ import annotations

import os
from pathlib import Path


def cache_home() -> Path:
    """`$XDG_CACHE_HOME/zkprov`, by default `~/.cache/zkprov`: what zkprov can get again, such as the downloads of labs."""
    return xdg_folder("XDG_CACHE_HOME", ".cache")


def xdg_folder(variable: str, default: str) -> Path:
    # The XDG base directory specification says that a relative path in the variable is to be ignored.
    base = Path(os.environ.get(variable, ""))
    if not base.is_absolute():
        base = Path.home() / default
    return base / "zkprov"
