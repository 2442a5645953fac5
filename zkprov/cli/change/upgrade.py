"""The commands `upgrade` and `downgrade`, and `plan upgrade` and `plan downgrade`."""

from __future__ import annotations

import click

from zkprov.cli.common.options import duration_option, no_backup_option, no_handover_option, with_options
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands

options = with_options(
    click.option(
        "--to",
        "target",
        required=True,
        metavar="RELEASE",
        help="ZooKeeper release to run on all members, such as 3.9.5.",
    ),
    duration_option("--soak", "60s", "Run a release on the first server for this long before the others get it."),
    no_handover_option,
    no_backup_option,
)


def _upgrade(change: TypedChange) -> Made:
    from zkprov.operations.upgrade.request import request_upgrade

    ensemble, given = change
    return request_upgrade(ensemble, given["target"], change.options(), given["made_by"])


def _downgrade(change: TypedChange) -> Made:
    from zkprov.operations.upgrade.request import request_downgrade

    ensemble, given = change
    return request_downgrade(ensemble, given["target"], change.options(), given["made_by"])


plan_upgrade, upgrade = plan_and_run_commands(
    "upgrade",
    _upgrade,
    options,
    settle="0s",
    fleet=True,
    plan="Plan an upgrade of ZooKeeper, one member at a time.",
    run=(
        "zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "First it installs the release on all hosts, with any release needed in between. One server that is not the leader "
        "runs it alone for --soak. Then the others follow, the leader last. A server that does not start returns to its "
        "former release."
    ),
)
plan_downgrade, downgrade = plan_and_run_commands(
    "downgrade",
    _downgrade,
    options,
    settle="0s",
    fleet=True,
    plan="Plan the return to an older ZooKeeper release.",
    run=(
        "Needs --reason. zkprov shows the plan, asks for confirmation and runs it, one member at a time as in an upgrade.\n\n"
        "Only releases that can read the data of the newer one are accepted."
    ),
)
