"""The commands `help` and `version`."""

from __future__ import annotations

import click

from zkprov import __version__


@click.command("help")
@click.argument("words", nargs=-1, metavar="[COMMAND]…")
@click.pass_context
def help_(ctx: click.Context, words: tuple[str, ...]) -> None:
    """Show the help of zkprov, or of a command.

    `zkprov help backup create` is the same as `zkprov backup create --help`.
    """
    shown = ctx.find_root()
    for word in words:
        group = shown.command
        if not isinstance(group, click.Group):
            break  # the other words are arguments, as in `zkprov help add-node zk4`
        _, command, _ = group.resolve_command(shown, [word])
        assert command is not None  # noqa: S101 — an unknown name has raised an error
        shown = command.context_class(command, parent=shown, info_name=word, **command.context_settings)
    click.echo(shown.get_help())


@click.command()
def version() -> None:
    """Show the version of zkprov."""
    click.echo(f"zkprov, version {__version__}")
