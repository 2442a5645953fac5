"""Reads `known.toml`."""

from __future__ import annotations

import tomllib
from pathlib import Path

from tests.mutants.mutant import Mutant, source_of


def known_mutants() -> dict[str, Mutant]:
    """By name. Raises ValueError if the code has changed so that one does not apply any more."""
    found = {}
    for change in tomllib.loads(Path(__file__).with_name("known.toml").read_text())["change"]:
        file = change["file"]
        text = change["text"]
        source = source_of(file)
        if source.count(text) != 1:
            raise ValueError(f"known.toml: {text!r} must occur once in {file}, not {source.count(text)} times")
        start = source.index(text)
        found[change["name"]] = Mutant(file, start, start + len(text), change["replacement"])
    return found
