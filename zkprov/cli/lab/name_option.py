"""The option `--name`, which selects a lab, and the suggested commands that repeat it."""

from __future__ import annotations

from collections.abc import Callable

import click
from click.core import ParameterSource

from zkprov.cli.common.suggested import F
from zkprov.model.suggestion import Command

_NAME = "zkprov.lab"


_TYPED_NAME = "zkprov.lab.typed"


DEFAULT = "lab"


def name_option(text: str, *, existing: bool = False) -> Callable[[F], F]:
    """`--name`, with this help. `name_words` knows its value.

    It may be typed before or after a subcommand. `existing`: the command needs a lab that exists. Without `--name`
    it then uses the only lab, whatever its name is.
    """

    def keep(ctx: click.Context, option: click.Parameter, value: str) -> str:
        if ctx.get_parameter_source(str(option.name)) is not ParameterSource.DEFAULT:
            ctx.meta[_TYPED_NAME] = value
        elif _TYPED_NAME in ctx.meta:
            value = ctx.meta[_TYPED_NAME]
        elif existing and not ctx.resilient_parsing:
            value = _only_lab() or value
        ctx.meta[_NAME] = value
        return value

    if existing:
        return click.option("--name", default=DEFAULT, callback=keep, help=f"{text} [default: your only lab]")
    return click.option("--name", default=DEFAULT, show_default=True, callback=keep, help=text)


def _only_lab() -> str:
    """The name of the only lab; empty if there are none or several."""
    from zkprov.lab.lab import Lab

    names = [lab.name for lab in Lab.list()]
    return names[0] if len(names) == 1 else ""


def for_this_lab(command: Command) -> Command:
    """The command with the typed `--name`, unless that is the default one."""
    name = str(click.get_current_context().meta.get(_NAME, DEFAULT))
    return command.with_options(name=None if name == DEFAULT else name)


existing_lab_option = name_option("Name of the lab.", existing=True)
