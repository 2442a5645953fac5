"""The command `apply`, which runs a saved plan."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from zkprov.cli.common.options import (
    check_one_stdout,
    ci_options,
    events_option,
    operator_option,
    output_option,
    yes_option,
)
from zkprov.cli.common.target_options import ensemble_of, source_options, target_options
from zkprov.cli.running.change_command import exit_refused, note_for_ci, show_and_run
from zkprov.cli.running.unfinished_run import check_journal, check_no_open_run


@click.command()
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@target_options()
@yes_option
@source_options("that the plan was made with")
@output_option
@events_option
@operator_option
@ci_options
@click.pass_context
def apply(ctx: click.Context, /, file: Path, **given: Any) -> None:
    """Run a plan that was saved with `zkprov plan … --out FILE`.

    Exit codes: 0 done, also if the plan was already carried out; 6 if the ensemble, the inventory or the templates changed
    since. Then plan again.
    """
    from zkprov.engine.journal.plan_file import load_plan
    from zkprov.operations.capacity import why_outgrown

    check_one_stdout(given["output"], given["events"])
    made = note_for_ci(load_plan(file))
    with ensemble_of(given) as ensemble:
        check_journal(ctx, ensemble)
        ensemble.recent_survey()
        check_no_open_run(ctx, ensemble, made, runs=True)
        if refused := why_outgrown(ensemble, made):
            exit_refused(refused, given["output"])
        show_and_run(ctx, ensemble, made, given)
