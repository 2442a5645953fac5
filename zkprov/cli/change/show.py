"""The command `show`, which prints a saved plan."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.options.general import plan_output_option
from zkprov.cli.runs.plan_output import print_plan


class ShowArguments(NamedTuple):
    plan: Path
    output: str


@click.command()
@click.argument("plan", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@plan_output_option
@pass_arguments(ShowArguments)
def show(args: ShowArguments) -> None:
    """Show a plan that was saved with `zkprov plan … --out FILE`.

    It needs no inventory, and connects to no server. So it cannot tell whether the plan is out of date: `zkprov apply`
    checks that.

    Exit codes: 0 shown; 2 if the file is not a plan, or was edited.
    """
    from zkprov.engine.journal.plan_file import load_plan
    from zkprov.plan.summary.complete import as_shown
    from zkprov.reports.plan.text import show_origin

    plan = as_shown(load_plan(args.plan))
    if args.output == "text":
        show_origin(plan)
    print_plan(plan, args.output)
