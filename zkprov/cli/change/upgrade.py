"""The commands `upgrade` and `downgrade`, and `plan upgrade` and `plan downgrade`."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.options.general import duration_option, with_options
from zkprov.cli.options.steps import no_backup_option, no_handover_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

if TYPE_CHECKING:
    from zkprov.plan.plan import Options


_options = with_options(
    click.option(
        "--to",
        "target",
        required=True,
        metavar="RELEASE",
        help="ZooKeeper release to run on all members, such as 3.9.7.",
    ),
    duration_option("--soak", "60s", "Run a release on the first server for this long before the others get it."),
    no_handover_option,
    no_backup_option,
)


class ReleaseArguments(NamedTuple):
    target: str
    soak_s: float
    no_handover: bool
    no_backup: bool


def _plan_upgrade(args: ReleaseArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.operations.upgrade.request import request_upgrade

    return request_upgrade(change.ensemble, args.target, _plan_options(args, change), change.made_by)


def _plan_downgrade(args: ReleaseArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.operations.upgrade.request import request_downgrade

    return request_downgrade(change.ensemble, args.target, _plan_options(args, change), change.made_by)


def _plan_options(args: ReleaseArguments, change: ChangeInput) -> Options:
    return change.options(soak_s=args.soak_s, handover=not args.no_handover, backup=not args.no_backup)


_upgrade = ChangeDefinition(
    name="upgrade",
    own_options=_options,
    own_arguments=ReleaseArguments,
    make_plan=_plan_upgrade,
    settle="0s",
    supports_fleet=True,
    plan_help="Plan an upgrade of ZooKeeper, one member at a time.",
    run_help=(
        "zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "First it installs the release on all hosts, with any release needed in between. One server that is not the leader "
        "runs it alone for --soak. Then the others follow, the leader last. A server that does not start returns to its "
        "former release."
    ),
)
plan_upgrade = _upgrade.build_plan_command()
upgrade = _upgrade.build_run_command()

_downgrade = ChangeDefinition(
    name="downgrade",
    own_options=_options,
    own_arguments=ReleaseArguments,
    make_plan=_plan_downgrade,
    settle="0s",
    supports_fleet=True,
    plan_help="Plan the return to an older ZooKeeper release.",
    run_help=(
        "Needs --reason. zkprov shows the plan, asks for confirmation and runs it, one member at a time as in an upgrade.\n\n"
        "Only releases that can read the data of the newer one are accepted."
    ),
)
plan_downgrade = _downgrade.build_plan_command()
downgrade = _downgrade.build_run_command()
