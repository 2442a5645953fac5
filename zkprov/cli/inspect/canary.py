"""The command `canary`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.duration_types import Duration
from zkprov.cli.common.options import output_option
from zkprov.cli.common.output import print_json
from zkprov.cli.common.suggested import completed
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.running.run_command import journal_path

if TYPE_CHECKING:
    from zkprov.operations.canary.run import Watched


@click.command()
@target_options(connect=True)
@click.option(
    "--for", "for_s", type=Duration(), metavar="DURATION", help="Stop after this time, e.g. 10m. [default: at Ctrl-C]"
)
@output_option
@click.pass_context
def canary(ctx: click.Context, /, output: str, for_s: float | None, **given: Any) -> None:
    """Check during maintenance that no write is lost.

    Start it before the maintenance, and end it with Ctrl-C afterwards. It writes small znodes below /zkprov/canary through each
    member. At the end it verifies that every acknowledged write exists exactly once on every member, and deletes them.

    Exit codes: 0 nothing lost or duplicated, 3 lost or duplicated, 4 unknown.
    """
    from zkprov.operations.canary.run import watch_writes
    from zkprov.reports.canary import CanaryDocument, CanaryProgress, canary_lines
    from zkprov.reports.text import lines

    with ensemble_of(given) as ensemble:

        def document(found: Watched) -> CanaryDocument:
            pause_s = round(found.longest_pause_s, 3)
            took_s = round(found.took_s, 1)
            return CanaryDocument(ensemble.inventory.ensemble, found.account, pause_s, took_s)

        folder = journal_path(ctx).parent / "canary"
        with CanaryProgress(for_s) as progress:
            found = watch_writes(
                ensemble, folder, for_s, lambda now: progress(document(now)), timeout_s=given["timeout_s"]
            )
        ended = document(found)
    if output == "json":
        print_json(ended)
    else:
        lines([completed(line) if line.startswith("next") else line for line in canary_lines(ended)])
    ctx.exit({"pass": 0, "fail": 3, "unknown": 4}[str(ended.writes.verdict)])
