"""Completes suggested commands with the options that select the ensemble, so that they work when pasted.

An operator who typed `zkprov -i hosts.yml add-node zk4` needs `zkprov status -i hosts.yml`. What comes from the
environment is not repeated, because the next command gets it too.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

import click

from zkprov.model.inventory.sources import inventory_options, joined_sources

if TYPE_CHECKING:
    from zkprov.engine.journal.result import Result
    from zkprov.plan.plan import Refusal

F = TypeVar("F", bound=Callable[..., Any])
T = TypeVar("T")
_TYPED = "zkprov.target"
_TARGETS = {"inventory", "ensemble", "connect", "ca_file", "cert_file", "key_file", "sasl_user", "sasl_password_file"}
# A command is the whole text, or its end after a colon; a variable may stand before it. Two blanks separate it from its purpose.
_COMMAND = re.compile(r"(?:^|(?<=: ))(?:[A-Z_]+=\S+ )?zkprov((?: [^\s;]*[^\s,;:])+)$")


def remember(ctx: click.Context, param: click.Parameter, value: T) -> T:
    """The callback of each option that selects the ensemble. An option after the command overrides one before it."""
    if value:
        argument = "" if value is True else f" {shlex.quote(str(value))}"
        ctx.meta.setdefault(_TYPED, {})[param.name] = f" {param.opts[0]}{argument}"
    return value


def target_option(*names: str, help: str, **more: Any) -> Callable[[F], F]:
    """An option that selects the ensemble."""
    return click.option(*names, callback=remember, help=help, **more)


def sources_option(help: str) -> Callable[[F], F]:
    """`-i`, which may be repeated, also before and after the command. Its value is one text for all sources, or None."""

    def remember_all(ctx: click.Context, param: click.Parameter, paths: tuple[str, ...]) -> str | None:
        if not paths:
            return None
        path = joined_sources(paths)
        typed = ctx.meta.setdefault(_TYPED, {})
        typed[param.name] = f"{typed.get(param.name, '')} {inventory_options(path)}"
        return path

    return click.option("-i", "--inventory", metavar="FILE", multiple=True, callback=remember_all, help=help)


def remember_joined(ctx: click.Context, param: click.Parameter, values: tuple[str, ...]) -> str | None:
    """Like `remember`, for a repeatable option whose value is a list with commas."""
    return remember(ctx, param, ",".join(values) or None)


def _typed() -> dict[str, str]:
    """Name of an option that selects the ensemble → the words for a command, with a blank before them."""
    ctx = click.get_current_context(silent=True)
    found: dict[str, str] = ctx.meta.get(_TYPED, {}) if ctx is not None else {}
    return found


def typed_target() -> str:
    """`-i` and `-E` as they were typed, with a blank before each; empty if neither was."""
    typed = _typed()
    return "".join(typed.get(name, "") for name in ("inventory", "ensemble"))


def completed(text: str) -> str:
    """The suggestion, with the typed options that each of its commands has. Text that is not a valid command stays as it is."""
    return "".join(_completed_part(part) for part in re.split(r"( {2,})", text))


def _completed_part(text: str) -> str:
    found = _COMMAND.search(text)
    typed = _typed()
    if not typed or found is None:
        return text
    ctx = click.get_current_context()
    command: click.Command | None = ctx.find_root().command
    try:
        words = shlex.split(found[1])
        while isinstance(command, click.Group) and words:
            below = command.get_command(ctx, words[0])
            default = None if below else getattr(command, "default", None)
            command = command.get_command(ctx, default) if default else below
            words = words if default else words[1:]
        if command is None or isinstance(command, click.Group):
            return text
        given, extra, _ = command.make_parser(click.Context(command)).parse_args(words)
    except (ValueError, click.UsageError):
        return text
    if extra or given.keys() & _TARGETS:
        return text
    known = {param.name for param in command.params}
    return text + "".join(words for name, words in typed.items() if name in known and name not in given)


def as_preview(text: str) -> str:
    """The suggestion with the typed `plan` and `--out`, or `--dry-run`, if it repeats the typed change.

    Otherwise an operator who asked only for a plan would paste a command that makes the change.
    """
    ctx = click.get_current_context(silent=True)
    found = _COMMAND.search(text)
    if ctx is None or found is None:
        return text
    path = _command_path(ctx)
    is_plan = path[:1] == ["plan"]
    change = path[1:] if is_plan else path
    words = found[1].split()
    if not (is_plan or ctx.params.get("dry_run")) or words[: len(change)] != change:
        return text
    if {"--dry-run", "--plan"} & set(words):
        return text
    if not is_plan or not _accepts(ctx.command, " ".join(words[len(change) :])):
        return f"{text} --dry-run"
    out = ctx.params.get("out")
    saving = f" --out {shlex.quote(str(out))}" if out else ""
    return f"{text[: found.start(1)]} plan{found[1]}{saving}"


def _command_path(ctx: click.Context) -> list[str]:
    """The names of the running command and its groups, without `zkprov`."""
    return [*_command_path(ctx.parent), ctx.command.name or ""] if ctx.parent else []


def _accepts(command: click.Command, arguments: str) -> bool:
    """Whether the command has all options among the arguments."""
    try:
        command.make_parser(click.Context(command)).parse_args(shlex.split(arguments))
    except (ValueError, click.UsageError):
        return False
    return True


def completed_refusal(refused: Refusal) -> Refusal:
    import msgspec

    ways = tuple((as_preview(completed(c)), as_preview(completed(what))) for c, what in refused.next)
    return msgspec.structs.replace(refused, next=ways)


def completed_result(ended: Result) -> Result:
    import msgspec

    return msgspec.structs.replace(ended, next=tuple(completed(text) for text in ended.next))
