"""Questions to the operator before a change."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from zkprov.cli.common.output import exit_with
from zkprov.cli.common.suggested import with_typed_target
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Verb
from zkprov.terminal.area import AREA
from zkprov.terminal.closed_pipe import is_output_closed

if TYPE_CHECKING:
    from zkprov.ensemble.ledger.store import RunDocument


def require_acceptance_of_unknown(releases: Sequence[str], *, may_ask: bool = True) -> None:
    """Ask whether to continue with releases that zkprov does not know. `--yes` does not answer that, `--accept` does."""
    if not releases:
        return
    problem = f"this version of zkprov does not know ZooKeeper {', '.join(releases)} and its bugs"
    if not may_ask or not sys.stdin.isatty():
        raise click.UsageError(f"{problem}; use a newer zkprov, or add --accept unknown-release when you plan")
    _ask(f"{problem[0].upper()}{problem[1:]}. Continue?")


def ask_to_apply(yes: bool) -> None:
    """Ends the command unless the operator agrees. `yes`: the value of `--yes`. Raises `BadInput` without a terminal."""
    if yes:
        return
    if not sys.stdin.isatty():
        has_dry_run = any(param.name == "dry_run" for param in click.get_current_context().command.params)
        alternative = ", or --dry-run to see the plan" if has_dry_run else ""
        raise BadInput(
            f"nothing was changed, because zkprov cannot ask without a terminal; add --yes to continue{alternative}"
        )
    _ask("Apply?")


def _ask(question: str) -> None:
    """Ends the command unless the operator agrees."""
    if not agrees(question):
        click.echo("nothing was changed", err=True)
        exit_with(ExitCode.DONE)


def agrees(question: str, *, err: bool = False) -> bool:
    """The operator's answer. Raises `BadInput` if the question would not be seen."""
    sys.stdout.flush()
    if is_output_closed() and not sys.stderr.isatty():
        raise BadInput("nothing was changed, because the output was closed before the question")
    # the reader of a pipe may never show the question
    err = err or (sys.stderr.isatty() and not sys.stdout.isatty())
    with AREA.suspended():
        return click.confirm(question, default=False, err=err)


def confirm_run(run: RunDocument, why: str) -> bool:
    """Show a run that any client may have written, and ask whether to continue it."""
    from zkprov.reports.text import show_unconfirmed

    show_unconfirmed(run, why)
    if not agrees("Is this your run?", err=True):
        end = with_typed_target(Verb.ABORT.command(run.run, ledger_only=True))
        click.echo(f"nothing was changed\nnext   {end}  # ends this run", err=True)
        exit_with(ExitCode.DONE)
    return True
