"""The commands `plan adopt` and `adopt`."""

from __future__ import annotations

import click

from zkprov.cli.common.options import duration_option, no_backup_option, no_handover_option
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    from zkprov.operations.adopt.request import request_adopt, request_revert

    ensemble, given = change
    if given["revert"]:
        return request_revert(ensemble, change.options(), given["made_by"])
    return request_adopt(ensemble, change.options(), given["made_by"], keep_unit=given["keep_unit"])


plan_adopt, adopt = plan_and_run_commands(
    "adopt",
    _make_plan,
    click.option(
        "--revert",
        is_flag=True,
        help="Start the members with their former units and releases again.",
    ),
    click.option(
        "--keep-unit",
        is_flag=True,
        help="Leave units and releases as they are; `upgrade` may then refuse.",
    ),
    duration_option(
        "--soak",
        "60s",
        "If a newer release is needed, run it on the first server for this long before the others get it.",
    ),
    no_backup_option,
    no_handover_option,
    settle="0s",
    fleet=True,
    plan="Plan the adoption of an existing ensemble.",
    run=(
        "zkprov shows the plan, asks for confirmation and runs it. It adds missing settings to zoo.cfg of every member and "
        "leaves the other lines as they are. Then it restarts the members one at a time, the leader last.\n\n"
        "If the release is too old, or the unit starts a fixed one, zkprov installs a release next to it and lets the unit start "
        "that. `--revert` returns to the former units and releases.\n\n"
        "The members stay the same. A static configuration becomes a dynamic one.\n\n"
        "If another tool has overwritten zoo.cfg since the adoption, this command repairs that first.\n\n"
        "A standalone server becomes an ensemble of one, to which add-node can add servers. Its restart is a short outage.\n\n"
        "Before you start, stop other tools that write zoo.cfg, such as Puppet. Confirm it in the inventory with "
        "`zkprov_foreign_config_manager: stopped`."
    ),
)
