"""`--details`, which shows everything that the everyday screens only count."""

from __future__ import annotations

import click

DETAILS = "--details"
_KEY = "zkprov.details"


def add_details_option(command: click.Command) -> None:
    """Gives the command `--details`. Its function does not get the value, but asks `wants_details`.

    Every command accepts it. The help has it only for commands that show a status, a plan or the result of a run.
    """
    names = {param.name for param in command.params}
    if "details" in names:
        return  # it shares the options of another command
    has_effect = bool(names & {"events", "detailed_exitcode"}) or command.name in ("status", "check", "show")
    option = click.Option(
        [DETAILS],
        is_flag=True,
        hidden=not has_effect,
        expose_value=False,
        callback=_remember,
        help="Also show what is fine: every check, the proof, and each changed file.",
    )
    command.params.append(option)


def _remember(ctx: click.Context, _option: click.Parameter, is_typed: bool) -> None:
    if is_typed:
        ctx.meta[_KEY] = True


def wants_details() -> bool:
    """Whether the running command has `--details`, before or after its name."""
    return bool(click.get_current_context().meta.get(_KEY))
