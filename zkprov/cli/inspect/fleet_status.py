"""`status` and `check` with `--all` or `--limit`: one line for each ensemble."""

from __future__ import annotations

import time
from functools import partial
from typing import TYPE_CHECKING, NoReturn

from zkprov.cli.common.ci_reports import current_ci_recorder
from zkprov.cli.common.output import exit_with, print_document
from zkprov.cli.common.suggested import completed_status
from zkprov.cli.options.fleet import FleetSelection, selected_fleet
from zkprov.cli.options.target import TargetOptions

if TYPE_CHECKING:
    from zkprov.inventory.fleet import Fleet
    from zkprov.reports.status.fleet import FleetDocument
    from zkprov.reports.status.watch_update import Surveyed


def show_fleet_status(target: TargetOptions, selection: FleetSelection, output: str, *, strict: bool) -> NoReturn:
    """Survey all selected ensembles, and end the command.

    `strict`: as `check` does it. Latent faults are measured too, and a degraded ensemble counts as a failure.
    """
    from zkprov.reports.status.fleet import show_seen
    from zkprov.terminal.line import working

    fleet = selected_fleet(target, selection)
    with working("asking the servers"):
        document, _ = fleet_status(fleet, target.timeout_s, strict=strict)

    if (ci_recorder := current_ci_recorder()) is not None:
        rows = document.ensembles
        results = [(row.ensemble, row.exit_code, f"{row.verdict}: {row.headline}", tuple(row.next)) for row in rows]
        ci_recorder.fleet(fleet.path, results)
    print_document(document, output, partial(show_seen, own_labs=fleet.own_labs))
    exit_with(document.exit_code)


def fleet_status(fleet: Fleet, timeout_s: float, *, strict: bool) -> tuple[FleetDocument, list[Surveyed]]:
    """Survey all ensembles once. Returns the document, and the ensembles that could be surveyed."""
    from zkprov.cli.common.journal import last_members_reader
    from zkprov.operations.fleet.status import survey_fleet
    from zkprov.reports.status.document import status_document
    from zkprov.reports.status.fleet import error_row, fleet_document, seen_row
    from zkprov.reports.status.watch_update import Surveyed

    began = time.monotonic()
    rows = []
    surveyed = []
    for answer in survey_fleet(fleet.ensembles, timeout_s, readiness=strict, read_last_members=last_members_reader()):
        if answer.health is not None:
            status = completed_status(status_document(answer.health), answer.name)
            surveyed.append(Surveyed(answer.health, status))
            rows.append(seen_row(status, strict=strict))
        elif answer.error is not None:
            rows.append(error_row(answer.name, answer.error))
    return fleet_document(fleet.path, rows, fleet.left_out, time.monotonic() - began), surveyed
