"""Gives every command what all commands have in common, when it is loaded. A new command needs no code for that."""

from __future__ import annotations

from collections.abc import Iterator
from weakref import WeakSet

import click

from zkprov.cli.common.other_words import add_json_flag
from zkprov.cli.options.details import add_details_option
from zkprov.cli.options.statefulset import add_statefulset_options
from zkprov.cli.options.verbose import add_verbose_option

HELP_OPTIONS = ["-h", "--help"]
_prepared: WeakSet[click.Command] = WeakSet()


class HelpContext(click.Context):
    def get_help(self) -> str:
        """Click calls this for `--help`. The layout and the examples are loaded only then."""
        from zkprov.cli.help.layout import help_text

        return help_text(self)


def prepare(command: click.Command, path: tuple[str, ...]) -> click.Command:
    """Prepare the command and all commands below it, each only once. `path`: its words after `zkprov`."""
    for words, below in with_subcommands(command, path):
        if below not in _prepared:
            _prepared.add(below)
            _prepare_one(below, words)
    return command


def with_subcommands(command: click.Command, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    """The command and all commands below it, each with its words after `zkprov`.

    A group that makes commands on demand must call `prepare` itself: making them all here would slow each start.
    """
    yield path, command
    if isinstance(command, click.Group):
        for name, below in command.commands.items():
            yield from with_subcommands(below, (*path, name))


def _prepare_one(command: click.Command, path: tuple[str, ...]) -> None:
    """The place for everything that each command gets."""
    command.context_class = HelpContext
    # Click keeps the help option of a command's first context, and one without a parent would lack `-h`.
    command.get_help_option(click.Context(command, help_option_names=HELP_OPTIONS))
    add_statefulset_options(command, path)
    add_json_flag(command)
    add_details_option(command)
    add_verbose_option(command)
