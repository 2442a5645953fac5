"""The words that name the running command."""

from __future__ import annotations

import click


def command_path(ctx: click.Context) -> tuple[str, ...]:
    """The words after `zkprov`. A command that was called by an alias has its own name here."""
    if ctx.parent is None:
        return ()
    return (*command_path(ctx.parent), ctx.command.name or "")
