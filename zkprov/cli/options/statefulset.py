"""`--statefulset` and `--context`, which select an ensemble on Kubernetes. A command's function does not get their values."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.arguments import command_path
from zkprov.cli.common.suggested import remember
from zkprov.kubernetes.commands import COMMANDS, instead_of
from zkprov.model.errors import BadInput

if TYPE_CHECKING:
    from zkprov.model.inventory.statefulset_source import StatefulSetName

_VALUES = "zkprov.statefulset"
_LOGIN_OPTIONS = ("--ca-file", "--cert-file", "--key-file", "--sasl-user", "--sasl-password-file", "--kerberos-service")
_HELP = {
    "--statefulset": ("NAMESPACE/NAME", "The StatefulSet of an ensemble on Kubernetes, in place of an inventory."),
    "--context": ("NAME", "With --statefulset: the context of the kubeconfig. [default: the current one]"),
}


def add_statefulset_options(command: click.Command, path: tuple[str, ...]) -> None:
    """Gives the command both options. `path`: its words after `zkprov`; empty for `zkprov` itself.

    A command that does not work with a StatefulSet hides them, and says so if they are typed.
    """
    is_supported = not path or " ".join(path) in COMMANDS
    # it may share its list with another command
    command.params = [param for param in command.params if param.opts[0] not in _HELP]
    for name, (metavar, text) in _HELP.items():
        option = click.Option(
            [name],
            metavar=metavar,
            expose_value=False,
            hidden=not is_supported,
            is_eager=not is_supported,
            callback=_store if is_supported or isinstance(command, click.Group) else _refuse,
            help=text,
        )
        command.params.append(option)
    if " ".join(path) in COMMANDS:
        _add_login_options(command)


def _add_login_options(command: click.Command) -> None:
    """The options of `--connect` for TLS and SASL. A command without `--connect` gets them hidden."""
    present = {param.opts[0] for param in command.params}
    for name in _LOGIN_OPTIONS:
        if name not in present:
            command.params.append(click.Option([name], expose_value=False, hidden=True, callback=_store))


def typed_values() -> dict[str, Any]:
    """The values of the command's options, with those that its function does not get."""
    ctx = click.get_current_context()
    return {**ctx.params, **ctx.meta.get(_VALUES, {})}


def _store(ctx: click.Context, param: click.Parameter, value: str | None) -> None:
    if value:
        ctx.meta.setdefault(_VALUES, {})[param.name] = remember(ctx, param, value)


def _refuse(ctx: click.Context, param: click.Parameter, value: str | None) -> None:
    """Raises `BadInput` if the option stands before the command or after it."""
    _store(ctx, param, value)
    values = ctx.meta.get(_VALUES, {})
    if ctx.resilient_parsing or "statefulset" not in values or ctx.command.name in ("help", "version"):
        return
    words = " ".join(command_path(ctx))
    instead = instead_of(words.removeprefix("plan ").partition(" ")[0])
    raise BadInput(f"{words} does not work with a StatefulSet", place="--statefulset", remedy=instead)


def selected_statefulset() -> StatefulSetName | None:
    """The StatefulSet that was typed; None if there is none. Raises `BadInput` and `UsageError`."""
    ctx = click.get_current_context(silent=True)
    values = ctx.meta.get(_VALUES, {}) if ctx else {}
    if not values:
        return None
    from zkprov.model.inventory.statefulset_source import StatefulSetName

    if "statefulset" not in values:
        name, value = next(iter(values.items()))
        raise click.UsageError(f"--{name.replace('_', '-')} {shlex.quote(value)} needs --statefulset")
    return StatefulSetName.parse(values["statefulset"], values.get("context", ""))


def refuse_beside_statefulset(others: str, *, is_typed: bool) -> None:
    """Raises `UsageError` if both a StatefulSet and `others` are typed."""
    if selected_statefulset() and is_typed:
        raise click.UsageError(f"--statefulset selects the ensemble: leave {others} out")


def ensemble_in_journal(typed: str | None) -> str | None:
    """The name of the ensemble whose runs are meant. `typed`: the value of `-E`."""
    refuse_beside_statefulset("-E", is_typed=bool(typed))
    statefulset = selected_statefulset()
    return str(statefulset) if statefulset else typed
