"""Sorts the options and the subcommands of a command under headings, for its help, the manual page and the documentation."""

from __future__ import annotations

import copy
from typing import NamedTuple

import click

from zkprov.cli import SECTIONS

OWN = "Options"
"""The first heading. It has every option that `HEADINGS` does not name."""

HEADINGS = {
    OWN: ("dry_run", "yes"),
    "Selecting the ensemble": (
        "inventory",
        "ensemble",
        "statefulset",
        "context",
        "connect",
        "fleet_all",
        "fleet_limit",
    ),
    "Changing several ensembles": ("canaries", "parallel", "max_fail"),
    "Pace and time limits": (
        "settle_s",
        "soak_s",
        "season_s",
        "drain_s",
        "samples",
        "sample_interval_s",
        "step_timeout_s",
        "reboot_timeout_s",
        "lock_timeout_s",
        "finish_by",
    ),
    "Accepting risks": ("accepted", "overrides", "outside_window", "no_backup", "no_handover", "reason"),
    "Reaching servers and hosts": (
        "timeout_s",
        "ask_become_pass",
        "ca_file",
        "cert_file",
        "key_file",
        "sasl_user",
        "sasl_password_file",
        "kerberos_service",
    ),
    "Your own templates and playbooks": ("templates", "playbooks"),
    "Output and CI": ("output", "details", "detailed_exitcode", "events", "junit", "made_by", "verbose", "help"),
}
"""Heading → the options below it, in the order of the help.

An option is named by its Python parameter, because one flag can have two meanings: `status --all`, `lab down --all`.
"""

FEW = 9
"""A command with at most this many options has only the first heading."""

_ORDER = [name for names in HEADINGS.values() for name in names]
_HEADING_OF = {name: heading for heading, names in HEADINGS.items() for name in names}


class OptionGroup(NamedTuple):
    """`options`: each option as it is written, and its help. A line break in the help begins an item of a list."""

    heading: str
    options: tuple[tuple[str, str], ...]


def option_groups(ctx: click.Context) -> tuple[OptionGroup, ...]:
    """The visible options of the command, its own first. A heading that would have only one option is left out."""
    options = _visible_options(ctx)
    headings = [_heading_of(option) for option in options]
    groups: dict[str, list[tuple[str, str]]] = {heading: [] for heading in HEADINGS}
    for option, heading in zip(options, headings, strict=True):
        needs_heading = len(options) > FEW and headings.count(heading) > 1
        groups[heading if needs_heading else OWN].append(_described(option, ctx))
    return tuple(OptionGroup(heading, tuple(rows)) for heading, rows in groups.items() if rows)


def own_options(ctx: click.Context) -> OptionGroup:
    """The visible options without those that many commands share. A required option counts as the command's own."""
    options = [option for option in _visible_options(ctx) if option.required or _heading_of(option) == OWN]
    return OptionGroup(OWN, tuple(_described(option, ctx) for option in options))


def command_groups(ctx: click.Context) -> tuple[OptionGroup, ...]:
    """The visible commands below the context's command, each with its summary. The overview imports none of them."""
    group = ctx.command
    if not isinstance(group, click.Group):
        return ()
    if ctx.parent is None and group.name == "zkprov":
        return tuple(
            OptionGroup(heading, tuple((name, text) for name, (_, text) in section.items()))
            for heading, section in SECTIONS.items()
        )
    below = {name: group.get_command(ctx, name) for name in group.list_commands(ctx)}
    rows = [
        (name, command.get_short_help_str(200)) for name, command in below.items() if command and not command.hidden
    ]
    return (OptionGroup("Commands", tuple(rows)),)


def _visible_options(ctx: click.Context) -> list[click.Option]:
    options = [param for param in ctx.command.get_params(ctx) if isinstance(param, click.Option) and not param.hidden]
    return sorted(options, key=_position)


def _heading_of(option: click.Option) -> str:
    return _HEADING_OF.get(parameter_name(option), OWN)


def parameter_name(option: click.Option) -> str:
    """Its name in `HEADINGS`. Click's name for the parameter of `--help` depends on its version."""
    return "help" if "--help" in option.opts else option.name or ""


def _position(option: click.Option) -> int:
    name = parameter_name(option)
    return _ORDER.index(name) if name in _ORDER and not option.required else -1


def _described(option: click.Option, ctx: click.Context) -> tuple[str, str]:
    """The option as it is written, and its help. A range of numbers is left out: the error for a wrong number has it."""
    shown = copy.copy(option)
    shown.metavar = option.metavar or _placeholder(option)
    if isinstance(option.type, click.IntRange | click.FloatRange):
        shown.type = click.STRING
    written, text = shown.get_help_record(ctx) or ("", "")
    return written, text.replace("  [", " [").replace("[env var:", "[env:")


def _placeholder(option: click.Option) -> str | None:
    """The word for the value, where click would name a type such as `INTEGER RANGE` or `TEXT`."""
    if isinstance(option.type, click.types.IntParamType):
        return "N"
    if option.type is click.STRING or isinstance(option.type, click.types.FloatParamType):
        return max(option.opts, key=len).lstrip("-").upper()
    return None
