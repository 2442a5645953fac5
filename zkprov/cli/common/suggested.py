"""Completes suggested commands with the options that select the ensemble, so that they work when pasted.

An operator who typed `zkprov -i hosts.yml add-node zk4` needs `zkprov status -i hosts.yml`. What comes from the
environment is not repeated, because the next command gets it too.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import click

from zkprov.cli.common.arguments import arguments_from, command_path
from zkprov.kubernetes.commands import possible_with_statefulset
from zkprov.model.inventory.sources import joined_sources, selecting, sources_of
from zkprov.model.suggestion import Advice, Command, Option, Suggestion, Suggestions, options_text

if TYPE_CHECKING:
    from zkprov.checks.blocker import Blocker
    from zkprov.engine.journal.result import Result
    from zkprov.reports.status.document import StatusDocument

F = TypeVar("F", bound=Callable[..., Any])
T = TypeVar("T")
_TYPED = "zkprov.target"
_SOURCES = {"playbooks", "templates"}
_WITHOUT_INVENTORY = {"statefulset", "connect"}
_ANY_INVENTORY: dict[str, Option] = {"i": "INVENTORY"}
"""After `--connect`, for a command that needs hosts. Without it, that command would take a lab or the configured inventory."""
_PACE = {
    "settle_s", "samples", "sample_interval_s", "step_timeout_s", "soak_s", "drain_s", "no_handover", "no_backup",
}  # fmt: skip
"""The options that say how a change is made, and that fit every form of their command."""
_STEPS = _PACE | {"season_s", "wait", "reason", "accepted"}
_TARGETS = (
    "i", "E", "statefulset", "connect", "ca_file", "cert_file", "key_file", "sasl_user", "sasl_password_file", "kerberos_service",
)  # fmt: skip


def _keyword(param: click.Parameter) -> str:
    """The name of the option in a `Command`."""
    return param.opts[0].lstrip("-").replace("-", "_")


def remember(ctx: click.Context, param: click.Parameter, value: T) -> T:
    """The callback of each option that selects the ensemble. An option after the command overrides one before it."""
    if value:
        ctx.meta.setdefault(_TYPED, {})[_keyword(param)] = value is True or str(value)
    return value


def remember_source(ctx: click.Context, param: click.Parameter, value: T) -> T:
    """The callback of `--playbooks` and `--templates`. A change that is repeated without them would skip its hooks."""
    if ctx.get_parameter_source(param.name or "") is click.core.ParameterSource.DEFAULT_MAP:
        return value
    return remember(ctx, param, value)


def target_option(*names: str, help: str, **more: Any) -> Callable[[F], F]:
    return click.option(*names, callback=remember, help=help, **more)


def sources_option(help: str) -> Callable[[F], F]:
    """`-i`, which may be repeated, also before and after the command. Its value is one text for all sources, or None."""

    def remember_all(ctx: click.Context, param: click.Parameter, paths: tuple[str, ...]) -> str | None:
        if not paths:
            return None
        path = joined_sources(paths)
        ctx.meta.setdefault(_TYPED, {}).setdefault("i", []).extend(sources_of(path))
        return path

    return click.option("-i", "--inventory", metavar="FILE", multiple=True, callback=remember_all, help=help)


def remember_joined(ctx: click.Context, param: click.Parameter, values: tuple[str, ...]) -> str | None:
    """Like `remember`, for a repeatable option whose value is a list with commas."""
    return remember(ctx, param, ",".join(values) or None)


def remember_ensemble(path: str, ensemble: str) -> None:
    """For a command that shows a run of the journal: its suggestions are about the ensemble of that run."""
    click.get_current_context().meta[_TYPED] = selecting(path, ensemble)


def add_to_target(options: dict[str, Option]) -> None:
    """Let suggestions have these options, as if they were typed."""
    click.get_current_context().meta.setdefault(_TYPED, {}).update(options)


def _typed() -> dict[str, Option]:
    """The options that select the ensemble, as they were typed."""
    ctx = click.get_current_context(silent=True)
    typed: dict[str, Option] = ctx.meta.get(_TYPED, {}) if ctx is not None else {}
    return typed


def with_typed_target(command: Command) -> Command:
    """The command with `-i` and `-E`, or the StatefulSet with the login, as they were typed."""
    return command.with_options(**(_ANY_INVENTORY if "connect" in _typed() else _typed_selection()))


def typed_target() -> str:
    """The same options as text, for a command line that repeats the operator's own words."""
    return options_text(_typed_selection())


def _typed_selection() -> dict[str, Option]:
    typed = _typed()
    if typed.keys() & _WITHOUT_INVENTORY:
        return {keyword: value for keyword, value in typed.items() if keyword not in _SOURCES}
    return {keyword: typed.get(keyword) for keyword in ("i", "E")}


def lasting_target(path: str, ensemble: str) -> str:
    """The options that select the ensemble of this inventory in another folder and environment, as an alert needs them."""
    if _typed().keys() & _WITHOUT_INVENTORY:
        return options_text(_typed_selection())
    return options_text(selecting(absolute_sources(path) if path else "", ensemble))


def absolute_sources(path: str) -> str:
    """Links are not followed, because each deployment may give them another target."""
    return joined_sources(map(os.path.abspath, sources_of(path)))


def completed(suggestions: Iterable[Suggestion], ensemble: str = "") -> Suggestions:
    """The suggestions, with the typed options that each of their commands has. `ensemble`: theirs, in a fleet."""
    typed = _typed() | selecting("", ensemble)
    if "statefulset" in typed:
        suggestions = possible_with_statefulset(suggestions)
    return tuple(step.changed(partial(_with_missing, typed)) for step in suggestions)


def _with_missing(typed: dict[str, Option], command: Command) -> Command:
    """The command with those of the typed options that it lacks. It is unchanged if it selects an ensemble already."""
    if not typed or command.has(*_TARGETS):
        return command
    absent = {keyword for keyword in _keywords_of(_find_command(command)) if not command.has(keyword)}
    if "connect" in typed and "connect" not in absent and "i" in absent:
        return command.with_options(**_ANY_INVENTORY)
    return command.with_options(**{keyword: value for keyword, value in typed.items() if keyword in absent})


def _keywords_of(command: click.Command | None) -> set[str]:
    return {_keyword(param) for param in command.params if isinstance(param, click.Option)} if command else set()


def _find_command(suggested: Command) -> click.Command | None:
    """None if its words name only a group."""
    ctx = click.get_current_context()
    command: click.Command | None = ctx.find_root().command
    words = iter(suggested.words)
    while isinstance(command, click.Group):
        word = next(words, None)
        if word is None:
            return None
        # `zkprov salvage DIR` means `zkprov salvage from DIR`
        command = command.get_command(ctx, word) or command.commands.get(getattr(command, "default", ""))
    return command


class _PreviewOptions(NamedTuple):
    """The options of a command that only shows or saves its plan. `plan_flag`: `heal --plan`."""

    dry_run: bool = False
    plan_flag: bool = False
    out: object = None


def as_preview(command: Command) -> Command:
    """The command with the typed `plan` and `--out`, or `--dry-run`, if it repeats the typed change.

    Otherwise an operator who asked only for a plan would paste a command that makes the change.
    """
    ctx = click.get_current_context(silent=True)
    if ctx is None or not _repeats_change(ctx, command) or command.has("dry_run", "plan"):
        return command
    options = arguments_from(_PreviewOptions, ctx.params)
    is_plan = command_path(ctx)[:1] == ("plan",)
    if is_plan and {keyword for keyword, _ in command.options} <= _keywords_of(ctx.command):
        return command.as_plan().with_options(out=str(options.out) if options.out else None)
    return command.with_options(dry_run=is_plan or options.dry_run or options.plan_flag)


def _repeats_change(ctx: click.Context, command: Command) -> bool:
    path = command_path(ctx)
    change = path[1:] if path[:1] == ("plan",) else path
    return command.words[: len(change)] == change


def repeats_typed_change(step: Suggestion) -> bool:
    """A manual step counts too, because it may add an option to the typed command."""
    return not isinstance(step.command, Command) or _repeats_change(click.get_current_context(), step.command)


def _with_typed_pace(command: Command) -> Command:
    """The command with the typed options of `_PACE`, if it repeats the typed change with `--accept`."""
    return _with_typed(_PACE, command) if command.has("accept") else command


def with_typed_steps(suggestions: Iterable[Suggestion]) -> Suggestions:
    """For a run without a plan, which its own command continues: that command gets the typed options for its steps."""
    return tuple(step.changed(partial(_with_typed, _STEPS)) for step in suggestions)


def _with_typed(names: set[str], command: Command) -> Command:
    ctx = click.get_current_context(silent=True)
    if ctx is None or not _repeats_change(ctx, command):
        return command
    typed: dict[str, Option] = {}
    for param in ctx.command.params:
        if param.name in names and ctx.get_parameter_source(param.name) is click.core.ParameterSource.COMMANDLINE:
            value = ctx.params[param.name]
            value = list(value) if isinstance(value, tuple) else value
            typed[_keyword(param)] = f"{value:g}s" if isinstance(value, float) else value
    return _with_missing(typed, command)


def completed_blocker(blocker: Blocker) -> Blocker:
    """The blocker, with suggestions that work when pasted."""
    suggestions = completed(step.changed(_with_typed_pace) for step in blocker.next)
    return blocker._replace(next=tuple(step.changed(as_preview) for step in suggestions))


def completed_result(result: Result) -> Result:
    import msgspec

    return msgspec.structs.replace(result, next=completed(result.next))


def completed_status(document: StatusDocument, ensemble: str = "") -> StatusDocument:
    """The document, with commands that work when pasted. `ensemble`: its name, in a fleet."""
    from msgspec.structs import replace

    gates = [replace(gate, remedy=Advice(completed(gate.remedy.steps, ensemble))) for gate in document.gates]
    incidents = [replace(row, next=completed(row.next, ensemble)) for row in document.incidents]
    return replace(document, gates=gates, incidents=incidents, next=completed(document.next, ensemble))
