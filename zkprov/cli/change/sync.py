"""The commands `plan sync` and `sync`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options.general import duration_option, with_options
from zkprov.cli.options.steps import drain_option, no_backup_option, no_handover_option, season_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

_options = with_options(
    click.option(
        "--allow-downgrade", is_flag=True, help="Accept an older release than the one that runs. Needs --reason."
    ),
    click.option(
        "--dead",
        multiple=True,
        metavar="HOST=WHY",
        help="Remove this member (id, or host in its server line), which the inventory lacks. WHY says how you know that "
        "its disk is destroyed.",
    ),
    season_option(),
    duration_option("--soak", "60s", "Run a new release on the first server for this long before the others get it."),
    drain_option("a removed server"),
    no_handover_option,
    no_backup_option,
)


class SyncArguments(NamedTuple):
    allow_downgrade: bool
    dead: tuple[str, ...]
    soak_s: float
    drain_s: float
    no_handover: bool
    no_backup: bool
    # --season is in `StepOptions`


def _make_plan(args: SyncArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.cli.repair.rebuild import reasons_by_host
    from zkprov.operations.sync.request import request_sync

    options = change.options(
        soak_s=args.soak_s, drain_s=args.drain_s, handover=not args.no_handover, backup=not args.no_backup
    )
    if args.allow_downgrade and not options.reason.strip():
        raise click.BadParameter('a downgrade needs a reason: add --reason "…"', param_hint="--allow-downgrade")

    dead = reasons_by_host("--dead", args.dead)
    return request_sync(change.ensemble, options, change.made_by, allows_downgrade=args.allow_downgrade, dead=dead)


_definition = ChangeDefinition(
    name="sync",
    own_options=_options,
    own_arguments=SyncArguments,
    make_plan=_make_plan,
    risks=("stranded-clients",),
    supports_fleet=True,
    finds_drift=True,
    unchanged="in sync",
    plan_help="Plan to make the ensemble match the inventory.",
    run_help=(
        "zkprov compares members, roles, addresses, release, settings and TLS mode with the inventory. It shows one plan "
        "for all differences, asks for confirmation and runs it. On empty hosts, it creates the ensemble.\n\n"
        "Servers are added before others are removed, and one restart gives a member its new release and settings.\n\n"
        "To remove a member, keep its host in the inventory, and set zkprov_state: absent. A member that is only missing "
        "from the inventory is never removed, unless --dead names it."
    ),
)
plan_sync = _definition.build_plan_command()
sync = _definition.build_run_command()
