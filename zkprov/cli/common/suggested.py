"""Completes suggested commands with the options that select the ensemble, so that they work when pasted.

An operator who typed `zkprov -i hosts.yml add-node zk4` needs `zkprov status -i hosts.yml`. What comes from the
environment is not repeated, because the next command gets it too.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import click

from zkprov.cli.common.arguments import arguments_from, command_path
from zkprov.kubernetes.commands import possible_with_statefulset
from zkprov.model.inventory.sources import ensemble_options, inventory_options, joined_sources, sources_of
from zkprov.model.suggestion import Suggestion, Suggestions, parse_suggestion, suggestion_lines
from zkprov.model.text.shell import option_words

if TYPE_CHECKING:
    from zkprov.engine.journal.result import Result
    from zkprov.plan.refusal import Refusal
    from zkprov.reports.status.document import StatusDocument

F = TypeVar("F", bound=Callable[..., Any])
T = TypeVar("T")
_TYPED = "zkprov.target"
_SOURCES = {"playbooks", "templates"}
_WITHOUT_INVENTORY = {"statefulset", "connect"}
_ANY_INVENTORY = " -i INVENTORY"
"""After `--connect`, for a command that needs hosts. Without it, that command would take a lab or the configured inventory."""
_PACE = {
    "settle_s", "samples", "sample_interval_s", "step_timeout_s", "soak_s", "drain_s", "no_handover", "no_backup",
}  # fmt: skip
"""The options that say how a change is made, and that fit every form of their command."""
_TARGETS = {
    "inventory",
    "ensemble",
    "statefulset",
    "connect",
    "ca_file",
    "cert_file",
    "key_file",
    "sasl_user",
    "sasl_password_file",
    "kerberos_service",
}


def remember(ctx: click.Context, param: click.Parameter, value: T) -> T:
    """The callback of each option that selects the ensemble. An option after the command overrides one before it."""
    if value:
        words = param.opts[:1] if value is True else option_words(param.opts[0], str(value))
        ctx.meta.setdefault(_TYPED, {})[param.name] = f" {shlex.join(words)}"
    return value


def remember_source(ctx: click.Context, param: click.Parameter, value: T) -> T:
    """The callback of `--playbooks` and `--templates`. A change that is repeated without them would skip its hooks."""
    if ctx.get_parameter_source(param.name or "") is click.core.ParameterSource.DEFAULT_MAP:
        return value
    return remember(ctx, param, value)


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


def remember_ensemble(path: str, ensemble: str) -> None:
    """For a command that shows a run of the journal: its suggestions are about the ensemble of that run."""
    from zkprov.model.inventory.statefulset_source import statefulset_of

    if statefulset_of(path):
        options = {"statefulset": inventory_options(path)}
    else:
        options = {"inventory": inventory_options(path), "ensemble": ensemble_options("", ensemble)}
    click.get_current_context().meta[_TYPED] = {name: f" {words}" for name, words in options.items()}


def _typed() -> dict[str, str]:
    """Name of an option that selects the ensemble → the words for a command, with a blank before them."""
    ctx = click.get_current_context(silent=True)
    typed: dict[str, str] = ctx.meta.get(_TYPED, {}) if ctx is not None else {}
    return typed


def typed_target() -> str:
    """`-i` and `-E`, or the StatefulSet with the login, as they were typed, with a blank before each; empty if none was."""
    return _ANY_INVENTORY if "connect" in _typed() else _typed_selection()


def _typed_selection() -> str:
    typed = _typed()
    if typed.keys() & _WITHOUT_INVENTORY:
        return "".join(words for name, words in typed.items() if name not in _SOURCES)
    return "".join(typed.get(name, "") for name in ("inventory", "ensemble"))


def lasting_target(path: str, ensemble: str) -> str:
    """The options that select the ensemble of this inventory in another folder and environment, as an alert needs them."""
    if _typed().keys() & _WITHOUT_INVENTORY:
        return _typed_selection().strip()
    return ensemble_options(absolute_sources(path) if path else "", ensemble)


def absolute_sources(path: str) -> str:
    """Links are not followed, because each deployment may give them another target."""
    return joined_sources(map(os.path.abspath, sources_of(path)))


def completed(suggestions: Iterable[Suggestion], ensemble: str = "") -> Suggestions:
    """The suggestions, with the typed options that each of their commands has. `ensemble`: theirs, in a fleet."""
    typed = _typed()
    if ensemble:
        typed = {**typed, "ensemble": f" {ensemble_options('', ensemble)}"}
    if "statefulset" in typed:
        suggestions = possible_with_statefulset(suggestions)
    return tuple(step._replace(command=step.command + _missing_options(step.arguments, typed)) for step in suggestions)


def completed_lines(lines: Iterable[str], ensemble: str = "") -> tuple[str, ...]:
    """`completed` for the field `next` of a document."""
    return suggestion_lines(completed(map(parse_suggestion, lines), ensemble))


def _missing_options(arguments: list[str], typed: dict[str, str]) -> str:
    """Empty if the arguments are not valid, or select an ensemble already."""
    if not typed:
        return ""
    try:
        command, words = _find_command(arguments)
        if command is None:
            return ""
        present, extra_words, _ = command.make_parser(click.Context(command)).parse_args(words)
    except click.UsageError:
        return ""
    if extra_words or present.keys() & _TARGETS:
        return ""

    absent = {param.name for param in command.params} - present.keys()
    if "connect" in typed and "connect" not in absent and "inventory" in absent:
        return _ANY_INVENTORY
    return "".join(option for name, option in typed.items() if name in absent)


def _find_command(words: list[str]) -> tuple[click.Command | None, list[str]]:
    """The command that the words after `zkprov` name, and its arguments. None if they name only a group, or nothing."""
    ctx = click.get_current_context()
    command: click.Command | None = ctx.find_root().command
    while isinstance(command, click.Group):
        if not words:
            return None, []
        group = command
        command = group.get_command(ctx, words[0])
        # `zkprov salvage DIR` means `zkprov salvage from DIR`
        if command is None and (default := getattr(group, "default", None)):
            command = group.get_command(ctx, default)
        else:
            words = words[1:]
    return command, words


class _PreviewOptions(NamedTuple):
    """The options of a command that only shows or saves its plan. `plan_flag`: `heal --plan`."""

    dry_run: bool = False
    plan_flag: bool = False
    out: object = None


def as_preview(suggestion: Suggestion) -> Suggestion:
    """The suggestion with the typed `plan` and `--out`, or `--dry-run`, if it repeats the typed change.

    Otherwise an operator who asked only for a plan would paste a command that makes the change.
    """
    ctx = click.get_current_context(silent=True)
    words = suggestion.arguments
    if ctx is None or not words:
        return suggestion
    options = arguments_from(_PreviewOptions, ctx.params)
    is_plan = command_path(ctx)[:1] == ("plan",)
    if not (is_plan or options.dry_run or options.plan_flag):
        return suggestion

    if not _repeats_change(ctx, words) or "--dry-run" in words or "--plan" in words:
        return suggestion

    if not is_plan or not _accepts(ctx.command, words[len(_typed_change(ctx)) :]):
        return suggestion._replace(command=f"{suggestion.command} --dry-run")
    saving = f" --out {shlex.quote(str(options.out))}" if options.out else ""
    return suggestion._replace(command=suggestion.command.replace("zkprov ", "zkprov plan ", 1) + saving)


def _typed_change(ctx: click.Context) -> list[str]:
    """The name of the running command, without `plan`."""
    path = list(command_path(ctx))
    return path[1:] if path[:1] == ["plan"] else path


def _repeats_change(ctx: click.Context, words: list[str]) -> bool:
    change = _typed_change(ctx)
    return words[: len(change)] == change


def _with_typed_pace(suggestion: Suggestion) -> Suggestion:
    """The suggestion with the typed options of `_PACE`, if it repeats the typed change with `--accept`."""
    ctx = click.get_current_context(silent=True)
    words = suggestion.arguments
    if ctx is None or "--accept" not in words or not _repeats_change(ctx, words):
        return suggestion
    typed = {}
    for param in ctx.command.params:
        if param.name in _PACE and ctx.get_parameter_source(param.name) is click.core.ParameterSource.COMMANDLINE:
            value = ctx.params[param.name]
            text = f"{value:g}s" if isinstance(value, float) else value
            typed[param.name] = f" {param.opts[0]}" if value is True else f" {param.opts[0]} {text}"
    return suggestion._replace(command=suggestion.command + _missing_options(words, typed))


def _accepts(command: click.Command, arguments: list[str]) -> bool:
    """Whether the command has all options among the arguments."""
    try:
        command.make_parser(click.Context(command)).parse_args(arguments)
    except click.UsageError:
        return False
    return True


def completed_refusal(refusal: Refusal) -> Refusal:
    """The refusal, with suggestions that work when pasted."""
    import msgspec

    suggestions = completed(map(_with_typed_pace, refusal.next))
    return msgspec.structs.replace(refusal, next=tuple(map(as_preview, suggestions)))


def completed_result(result: Result) -> Result:
    import msgspec

    return msgspec.structs.replace(result, next=completed_lines(result.next))


def completed_status(document: StatusDocument, ensemble: str = "") -> StatusDocument:
    """The document, with commands that work when pasted. `ensemble`: its name, in a fleet."""
    from msgspec.structs import replace

    def complete(lines: Iterable[str]) -> list[str]:
        return list(completed_lines(lines, ensemble))

    gates = [replace(gate, remedy="\n".join(complete(gate.remedy.splitlines()))) for gate in document.gates]
    incidents = [replace(row, next=complete(row.next)) for row in document.incidents]
    return replace(document, gates=gates, incidents=incidents, next=complete(document.next))
