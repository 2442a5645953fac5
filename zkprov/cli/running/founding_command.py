"""The common part of `bootstrap`, `recover` and `backup restore`, which start the first server without a plan."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

import click

from zkprov.cli.common.ci_reports import account
from zkprov.cli.common.confirm import accept_unknown, ask_to_apply
from zkprov.cli.common.options import typed_options
from zkprov.cli.running.change_command import exit_refused
from zkprov.cli.running.run_command import run_with_journal

if TYPE_CHECKING:
    from zkprov.engine.journal.result import Result
    from zkprov.engine.runner import Runner
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.plan.plan import Options, Refusal

T = TypeVar("T")


def show_and_found(
    ctx: click.Context,
    ensemble: Ensemble,
    given: dict[str, Any],
    made: T | Refusal | None,
    *,
    nothing: str,
    show: Callable[[T, Ensemble], None],
    carry_out: Callable[[Runner, T, Options, Callable[[str], None]], Result | None],
) -> NoReturn:
    """Show what will be done, ask for confirmation and do it. Ends the command.

    `nothing`: what to print if `made` is None. `carry_out` reports each action as one line, on stderr and for CI.
    """
    from zkprov.ensemble.hosts.host_pythons import check_pythons
    from zkprov.plan.options import check_options
    from zkprov.plan.plan import Refusal
    from zkprov.plan.provenance import unknown_releases
    from zkprov.plan.release_notes import release_notes
    from zkprov.reports import terminal
    from zkprov.reports.text import console, labelled

    hosts = ensemble.inventory.hosts
    if isinstance(made, Refusal):
        exit_refused(made, "text")
    if made is None:
        click.echo(f"{ensemble.inventory.ensemble}: {nothing}")
        ctx.exit(0)
    options = check_options(typed_options(given), ensemble.inventory)
    check_pythons(ensemble, [h.name for h in hosts])
    show(made, ensemble)
    releases = [h.release for h in hosts if h.release]
    labelled(console(), [("note", note) for note in release_notes(used=releases, installed=releases)])
    if given["dry_run"]:
        ctx.exit(0)
    known = account()
    accept_unknown(unknown_releases(releases, options))
    ask_to_apply(given["yes"])

    def say(line: str) -> None:
        terminal.say(line, err=True)
        if known is not None:
            known.say(line)

    ctx.exit(run_with_journal(ctx, ensemble, lambda runner: carry_out(runner, made, options, say), given) or 0)
