"""The commands `help` and `version`."""

from __future__ import annotations

import click

from zkprov import __version__
from zkprov.cli import COMMANDS, command_hint
from zkprov.cli.help.manual import contents, page_text
from zkprov.cli.help.pages import CONTENTS, page_named
from zkprov.cli.help.search import found_text, search

NEARLY_THE_SAME = 0.8
"""How like a command's name a word must be, if it may also be a word to search for."""


@click.command("help")
@click.argument("words", nargs=-1, metavar="[COMMAND… | PAGE [SECTION] | WORD…]")
@click.pass_context
def help_(ctx: click.Context, words: tuple[str, ...]) -> None:
    """Explain a command, or read or search the manual.

    `zkprov help backup create` is the same as `zkprov backup create --help`. `zkprov help manual` lists the pages.
    Other words are searched for. Exit code 2: nothing was found.
    """
    if words and words[0] not in COMMANDS:
        click.echo(_from_manual(words, ctx.make_formatter().width))
        return
    shown = ctx.find_root()
    for word in words:
        group = shown.command
        if not isinstance(group, click.Group):
            break  # the other words are arguments, as in `zkprov help add-node zk4`
        _, command, _ = group.resolve_command(shown, [word])
        assert command is not None  # noqa: S101 — an unknown name has raised an error
        shown = command.context_class(command, parent=shown, info_name=word, **command.context_settings)
    click.echo(shown.get_help())


def _from_manual(words: tuple[str, ...], width: int) -> str:
    """The page or section that the words name, otherwise the results of a search. Raises `UsageError` if there are none."""
    query = " ".join(words)
    if query == CONTENTS:
        return contents(width)
    if page := page_named(words[0]):
        try:
            return page_text(page, " ".join(words[1:]), width)
        except click.UsageError:
            # `split brain` begins with the short name of a page, but `repair/split gone` can only mean a section
            if "/" in words[0] or all(one.lacking for one in search(query)):
                raise
    if found := search(query):
        return f"{command_hint(query, NEARLY_THE_SAME)}\n\n{found_text(found, width)}".lstrip()
    hint = command_hint(words[0], NEARLY_THE_SAME) if words[1:] else command_hint(query)
    raise click.UsageError(f"There is no command or page for {query!r:.100}.{hint}")


@click.command()
def version() -> None:
    """Show the version of zkprov."""
    click.echo(f"zkprov, version {__version__}")
