"""Makes the verbs of runbooks from the commands, so that their options have the same names."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cache

import click

from zkprov.cli import SHORT_NAMES, zkprov
from zkprov.cli.options.general import operator_option
from zkprov.cli.options.run import plan_options, run_options
from zkprov.cli.options.target import target_options
from zkprov.cli.runs.fleet_change import fleet_change_options
from zkprov.runbooks.verbs import OWN, Option, StepVerb, VerbKind

READ_ONLY_VERBS = {
    "check": ("check",),
    "ok-to-stop": ("ok-to-stop",),
    "ok-to-remove": ("ok-to-remove",),
    "backup": ("backup", "create"),
    "backup-verify": ("backup", "verify"),
    "backup-fetch": ("backup", "fetch"),
}
"""StepVerb → the path of its command. These verbs do not change the ensemble."""

_NOT_FOR_STEPS = frozenset({"alert-rules", "verbose", "details", "statefulset", "context", "manifest"})
"""Further options that a step does not have. All steps act on the ensemble of the runbook's inventory."""


@click.command()
@target_options(connect=True)
@plan_options
@run_options
@operator_option
@fleet_change_options
def _runbook_wide_options() -> None:
    """Never runs. It only collects the options that apply to a whole runbook, or only to the screen."""


@cache
def verbs() -> dict[str, StepVerb]:
    """Name → verb, in the order of the help."""
    from zkprov.cli.change.plan import plan

    changes = {}
    for command, short_name in SHORT_NAMES.items():
        for name in (command, short_name):
            changes[name] = _verb(name, VerbKind.CHANGE, ("plan", command), plan.commands[command])

    read_only = {}
    for name, command_path in READ_ONLY_VERBS.items():
        read_only[name] = _verb(name, VerbKind.LOOK, command_path, _find_command(command_path))

    planning = StepVerb("plan", VerbKind.OWN, "Plan a change of this kind, for a later `apply`.", (), kinds=changes)
    return {**read_only, **changes, "plan": planning, **OWN}


def _find_command(command_path: Sequence[str]) -> click.Command:
    """The command that `zkprov` runs for a path such as `("backup", "create")`."""
    command: click.Command = zkprov
    for name in command_path:
        assert isinstance(command, click.Group)  # noqa: S101 — the table above is ours
        subcommand = command.get_command(click.Context(command), name)
        assert subcommand is not None  # noqa: S101 — likewise
        command = subcommand
    return command


def _verb(name: str, kind: VerbKind, command_path: tuple[str, ...], command: click.Command) -> StepVerb:
    left_out = {option.name for option in _options(_runbook_wide_options)} | _NOT_FOR_STEPS
    options = tuple(option for option in _options(command) if option.name not in left_out)
    return StepVerb(name, kind, command.get_short_help_str(200), options, command_path, _parser(command))


def _options(command: click.Command) -> Iterator[Option]:
    return filter(None, map(_option, command.params))


def _option(param: click.Parameter) -> Option | None:
    choices = tuple(str(choice) for choice in param.type.choices) if isinstance(param.type, click.Choice) else ()
    if isinstance(param, click.Argument):
        many = param.nargs != 1
        return Option(param.name or "", "", many=many, argument=True, required=param.required, choices=choices)
    assert isinstance(param, click.Option)  # noqa: S101 — click has these two
    long_names = [flag.removeprefix("--") for flag in param.opts if flag.startswith("--")]
    if not long_names or param.hidden:
        return None
    name = long_names[0]
    return Option(
        name, param.help or "", flag=param.is_flag, many=param.multiple, required=param.required, choices=choices
    )


def _parser(command: click.Command) -> Callable[[Sequence[str]], str]:
    def error_message(arguments: Sequence[str]) -> str:
        """Click's error message for these arguments; empty if they are valid. Nothing is run."""
        try:
            command.make_context(command.name or "", list(arguments)).close()
        except click.ClickException as error:
            return error.format_message()
        return ""

    return error_message
