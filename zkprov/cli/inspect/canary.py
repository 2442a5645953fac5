"""The command `canary`."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.journal import journal_path
from zkprov.cli.common.output import exit_with, print_json
from zkprov.cli.common.suggested import completed
from zkprov.cli.options.duration_types import Duration
from zkprov.cli.options.general import output_option
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.target import TargetOptions, target_options
from zkprov.model.exit_codes import ExitCode

if TYPE_CHECKING:
    from zkprov.operations.canary.run import Watched
    from zkprov.reports.canary import CanaryDocument

_EXIT_CODES = {"pass": ExitCode.DONE, "fail": ExitCode.UNSAFE, "unknown": ExitCode.NOT_HEALTHY}


class CanaryArguments(NamedTuple):
    target: TargetOptions
    for_s: float | None
    output: str


@click.command()
@target_options(connect=True)
@click.option(
    "--for", "for_s", type=Duration(), metavar="DURATION", help="Stop after this time, e.g. 10m. [default: at Ctrl-C]"
)
@output_option
@pass_arguments(CanaryArguments)
def canary(args: CanaryArguments) -> None:
    """Check during maintenance that no write is lost.

    Start it before the maintenance, and end it with Ctrl-C afterwards. It writes small znodes below /zkprov/canary through each
    member. At the end it verifies that every acknowledged write exists exactly once on every member, and deletes them.

    It writes every second, and repeats a write that fails, which then counts as delayed. Writes with an unknown outcome stay
    in the folder `canary` next to the journal. After a crash, the next canary on this machine settles them.

    Exit codes: 0 nothing lost or duplicated, 3 lost or duplicated, 4 unknown.
    """
    from zkprov.operations.canary.run import watch_writes
    from zkprov.reports.canary import CanaryProgress, canary_lines
    from zkprov.reports.text import lines

    with ensemble_of(args.target) as ensemble:
        name = ensemble.inventory.ensemble
        folder = journal_path().parent / "canary"
        with CanaryProgress(args.for_s) as progress:

            def show_progress(so_far: Watched) -> None:
                progress(_document(name, so_far))

            watched = watch_writes(ensemble, folder, args.for_s, show_progress, timeout_s=args.target.timeout_s)

    document = _document(name, watched)
    if args.output == "json":
        print_json(document)
    else:
        lines(canary_lines(document, complete=completed))
    exit_with(_EXIT_CODES[str(document.writes.verdict)])


def _document(ensemble_name: str, watched: Watched) -> CanaryDocument:
    from zkprov.reports.canary import CanaryDocument

    pause_s = round(watched.longest_pause_s, 3)
    took_s = round(watched.took_s, 1)
    return CanaryDocument(ensemble_name, watched.account, pause_s, took_s)
