"""The commands `ok-to-stop` and `ok-to-remove`, for operators and for other tools."""

from __future__ import annotations

from typing import Any

import click

from zkprov.cli.common import completion
from zkprov.cli.common.options import accept_option, output_option, with_options
from zkprov.cli.common.output import print_json
from zkprov.cli.common.suggested import completed
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.live.line import working

options = with_options(
    click.argument("servers", metavar="SERVER…", nargs=-1, required=True, shell_complete=completion.hosts),
    target_options(connect=True),
    output_option,
    click.pass_context,
)


@click.command()
@options
@accept_option("next-start")
def ok_to_stop(ctx: click.Context, /, **given: Any) -> None:
    """Check whether servers can be stopped together. Nothing is changed.

    SERVER is a host name or an id. The other servers must be a quorum and in sync, and each server that is stopped
    must be able to start again. Exit codes: 0 yes, 3 no, with the reason.
    """
    _answer(ctx, "stop", given)


@click.command()
@options
def ok_to_remove(ctx: click.Context, /, **given: Any) -> None:
    """Check whether servers can be removed, one after the other. Nothing is changed.

    SERVER is a host name or an id. Each removal must leave a single quorum. Afterwards the ensemble must tolerate as many
    failures as before, or at least one. Exit codes: 0 yes, 3 no, with the reason.
    """
    _answer(ctx, "remove", given)


def _answer(ctx: click.Context, act: str, given: dict[str, Any]) -> None:
    from zkprov.checks.changes.stop_or_remove import names_in_survey, with_next_starts
    from zkprov.checks.changes.stop_or_remove import ok_to_remove as removable
    from zkprov.checks.changes.stop_or_remove import ok_to_stop as stoppable
    from zkprov.ensemble.surveys.brokers import check_removal
    from zkprov.ensemble.surveys.watch import Watcher
    from zkprov.reports.ok_to import leave_document, leave_lines
    from zkprov.reports.text import lines

    ensemble = ensemble_of(given)
    starts = act == "stop" and not given["accepted"]
    with Watcher(ensemble, clients=False, starts=starts) as look, working("checking the ensemble"):
        health = look.watch_until_clear()
        names = names_in_survey(health, given["servers"])
        if act == "remove":
            found = check_removal(ensemble, health, removable(health, names))
        else:
            found = with_next_starts(stoppable(health, names), health.topology)
    about = health.topology.survey.ensemble
    if given["output"] == "json":
        print_json(leave_document(about, act, found))
    else:
        lines([completed(line) if line.startswith("next") else line for line in leave_lines(about, act, found)])
    ctx.exit(0 if found.ok else 3)
