"""Adds the options that a scenario need not write."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache

import click

from tests.simulation.support.outcome import from_command_on
from zkprov.cli import zkprov

USUAL = {"--yes": (), "--settle": ("1s",)}
"""Option → its value. The samples and time limits keep their defaults, because they belong to the gates."""


def with_usual_options(words: Sequence[str]) -> tuple[str, ...]:
    """The words, with each of `USUAL` that the command has and that is not typed."""
    typed = {word.partition("=")[0] for word in words}
    completed = list(words)
    for names in _options_of(from_command_on(words)[:2]):
        usual = next((name for name in names if name in USUAL), None)
        if usual and typed.isdisjoint(names):
            completed += [usual, *USUAL[usual]]
    return tuple(completed)


@cache
def _options_of(words: tuple[str, ...]) -> tuple[list[str], ...]:
    """The names of each option of the command that begins with these words."""
    command: click.Command | None = zkprov
    for word in words:
        if isinstance(command, click.Group):
            command = command.get_command(click.Context(command), word)
    return tuple(param.opts for param in command.params) if command else ()
