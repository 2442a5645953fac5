"""The command `salvage`: saves stranded writes (acknowledged on the losing side of a split only) to a file, and replays them."""

from __future__ import annotations

import click

from zkprov.cli.options.details import DETAILS
from zkprov.cli.options.verbose import is_verbose_option
from zkprov.cli.repair.salvage.find import compare, from_
from zkprov.cli.repair.salvage.replay import apply, show

DEFAULT = "from"


class _SalvageGroup(click.Group):
    """Reads `zkprov salvage FROM…` as `zkprov salvage from FROM…`."""

    default = DEFAULT

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        first = next((word for word in args if not is_verbose_option(word) and word != DETAILS), None)
        if first is not None and first not in (*self.commands, *ctx.help_option_names):
            args = [DEFAULT, *args]
        return super().parse_args(ctx, args)


@click.group(cls=_SalvageGroup)
def salvage() -> None:
    """Find and replay writes that only the losing side has.

    After `zkprov heal`, use `zkprov salvage from last` to save these stranded writes to a file. Read them with `show`, and
    write them to the ensemble with `apply`.

    The word `from` may be left out.
    """


salvage.add_command(from_)
salvage.add_command(compare)
salvage.add_command(show)
salvage.add_command(apply)
