"""`--all` and `--limit`, which select several ensembles of one inventory."""

from __future__ import annotations

import time
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, cast

import click

from zkprov.cli.common.ci_reports import account
from zkprov.cli.common.output import print_document
from zkprov.cli.common.repeated_options import only_value
from zkprov.cli.common.suggested import F
from zkprov.cli.common.target_options import inventory_path, named_inventory, naming_origin

if TYPE_CHECKING:
    from zkprov.inventory.fleet import Fleet


def which_options(command: F) -> F:
    command = click.option(
        "--limit",
        "fleet_limit",
        metavar="PATTERN",
        multiple=True,
        callback=only_value,
        help="Only ensembles that match this Ansible pattern, such as kafka_*:!kafka_test.",
    )(command)
    return click.option("--all", "fleet_all", is_flag=True, help="Every ensemble of the inventory, or every lab.")(
        command
    )


def fleet_look(command: F) -> F:
    """Add `--all` and `--limit` to `status` or `check`, which then looks at all selected ensembles."""

    @wraps(command)
    def either(*args: Any, fleet_all: bool, fleet_limit: str | None, **given: Any) -> Any:
        if not fleet_all and fleet_limit is None:
            return command(*args, **given)
        ctx = click.get_current_context()
        # without --watch, ZKPROV_NOTIFY has no effect
        notifies = given.get("notify") and ctx.get_parameter_source("notify") is click.core.ParameterSource.COMMANDLINE
        if given.get("output") == "nagios" or given.get("metrics_file") or notifies or given.get("trees"):
            one = "--output nagios, --metrics-file, --notify and --trees"
            raise click.UsageError(f"{one} work with one ensemble only: select it with -E")
        if given.get("watch"):
            again = "watch -n 5 zkprov status --all"
            raise click.UsageError(f"--watch works with one ensemble only; for several, run: {again}")
        fleet = requested_fleet(ctx, given, fleet_limit)
        return _look(ctx, fleet, float(given["timeout_s"]), str(given["output"]))

    return which_options(cast(F, either))


def requested_fleet(ctx: click.Context, given: dict[str, Any], limit: str | None) -> Fleet:
    """The selected ensembles. Raises `BadInput`, or `UsageError` for options that work with one ensemble only."""
    from zkprov.inventory.fleet import read_fleet
    from zkprov.lab.fleet import labs_in, own_labs, read_labs

    root = ctx.find_root().obj or {}
    one = given.get("ensemble") or root.get("ensemble")
    if one:
        raise click.UsageError(f"--all and --limit select several ensembles, but -E {one} selects one: leave one out")
    if given.get("connect"):
        raise click.UsageError("--all and --limit need an inventory: leave --connect out")
    named = named_inventory(given["inventory"])
    if labs := labs_in(named) if named else own_labs():
        return read_labs(labs, limit, named=named)
    with naming_origin(given["inventory"]):
        return read_fleet(inventory_path(given["inventory"]), limit)


def _look(ctx: click.Context, fleet: Fleet, timeout_s: float, output: str) -> None:
    from zkprov.live.line import working
    from zkprov.operations.fleet.status import look_at
    from zkprov.reports.documents import status_document
    from zkprov.reports.fleet import fleet_document, seen_row, show_seen, wrong_row

    began = time.monotonic()
    rows = []
    with working("asking the servers"):
        answers = list(look_at(fleet.ensembles, timeout_s))
    for seen in answers:
        if seen.health is not None:
            rows.append(seen_row(status_document(seen.health), strict=ctx.command.name == "check"))
        elif seen.wrong is not None:
            rows.append(wrong_row(seen.name, seen.wrong))
    document = fleet_document(fleet.path, rows, fleet.left_out, time.monotonic() - began)
    if (known := account()) is not None:
        known.fleet(fleet.path, [(r.ensemble, r.exit_code, f"{r.verdict}: {r.headline}", tuple(r.next)) for r in rows])
    print_document(document, output, partial(show_seen, own_labs=fleet.own_labs))
    ctx.exit(document.exit_code)
