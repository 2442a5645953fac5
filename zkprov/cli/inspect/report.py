"""The command `report`, which shows one run from this machine's journal, or from its record in the ledger."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.journal import open_journal
from zkprov.cli.common.output import show
from zkprov.cli.common.suggested import completed, remember_ensemble
from zkprov.cli.inspect.team_runs import TeamOptions, read_team_runs, run_in_ledger, team_options
from zkprov.cli.options.general import output_option
from zkprov.cli.options.statefulset import ensemble_in_journal
from zkprov.model.errors import BadInput
from zkprov.system.whole_files import replace_file

if TYPE_CHECKING:
    from zkprov.engine.journal.store import Journal, Run
    from zkprov.reports.run.document import RunReport


class ReportArguments(NamedTuple):
    run: str
    team: TeamOptions
    html: Path | None
    md: bool
    output: str


@click.command()
@click.argument("run")
@team_options("With `last`: the last run of this ensemble.")
@click.option(
    "--html",
    type=click.Path(path_type=Path),
    help="Write a self-contained web page with the timeline.",
)
@click.option("--md", is_flag=True, help="Print Markdown, for a ticket.")
@output_option
@pass_arguments(ReportArguments)
def report(args: ReportArguments) -> None:
    """Show what a run did.

    The report has the steps, leaders, write pauses, gates with their evidence, the operator, and data that was moved aside.

    RUN is an id from `zkprov history`, the beginning of one, or `last` for the last run from this machine. For
    a run from another machine, it shows the ensemble's short record, and where the journal is.
    """
    from msgspec.structs import replace

    from zkprov.reports.documents import as_json
    from zkprov.reports.run.text import markdown
    from zkprov.reports.run.text import show as show_report

    prints_json = args.output == "json"
    if args.md and prints_json:
        raise BadInput("both print to stdout", place="--md, --output json", remedy="use only one of them")
    with open_journal() as journal:
        record, document = _find(journal, args)
    if record.inventory and not prints_json:
        remember_ensemble(record.inventory, record.ensemble)
        attempts = [replace(attempt, next=completed(attempt.next)) for attempt in document.attempts]
        document = replace(document, attempts=attempts)

    if args.html is not None:
        _write_page(args.html, document)
    if args.md:
        click.echo(markdown(document), nl=False)
    elif prints_json:
        show(document, lambda shown: click.echo(as_json(shown.with_nulls())))
    elif args.html is None:
        show(document, show_report)
    if args.html is not None:
        click.echo(f"{args.html}: run {document.run}, {document.state}", err=args.md or prints_json)


def _find(journal: Journal, args: ReportArguments) -> tuple[Run, RunReport]:
    """The ledger is read only if the journal lacks the run, or if another machine may have continued it."""
    from zkprov.engine.journal.search import continued_elsewhere
    from zkprov.plan.run_state import State
    from zkprov.reports.run.build import record_report, run_report

    ensemble = ensemble_in_journal(args.team.ensemble)
    try:
        run = journal.with_actual_state(journal.find_run(args.run, ensemble))
    except BadInput as error:
        other = run_in_ledger(args.run, args.team, error)
        return other, record_report(other)

    document = run_report(run, journal.events(run.id), str(journal.path))
    for in_ledger in read_team_runs(args.team).runs if run.state is not State.DONE else ():
        if in_ledger.id == run.id and (later := continued_elsewhere(journal, in_ledger)):
            document = record_report(later, own=document)
    return run, document


def _write_page(path: Path, document: RunReport) -> None:
    """Write the whole page, or keep the old file. Raises `BadInput`."""
    from zkprov.reports.run.html import page

    text = page(document)
    try:
        replace_file(path, text.encode(errors="replace"))
    except OSError as error:
        remedy = "name a writable file with --html"
        raise BadInput(f"cannot write the page: {error.strerror}", place=str(path), remedy=remedy) from None
