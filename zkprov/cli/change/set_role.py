"""The commands `plan set-role` and `set-role`."""

from __future__ import annotations

import click

from zkprov.cli.common import completion
from zkprov.cli.common.options import season_option
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    from zkprov.model.cluster.server import Role
    from zkprov.operations.set_role.request import request_set_role

    ensemble, given = change
    return request_set_role(ensemble, given["server"], Role(given["role"]), change.options(), given["made_by"])


plan_set_role, set_role = plan_and_run_commands(
    "set-role",
    _make_plan,
    click.argument("server", metavar="SERVER", shell_complete=completion.hosts),
    click.argument("role", type=click.Choice(["participant", "observer"])),
    season_option(),
    plan="Plan to make a member a voter or an observer.",
    run=(
        "SERVER is a host name or an id; a participant is a voter. zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "The server keeps running and keeps its data. A leader hands over leadership first. A new voter is a newcomer for 15 "
        "minutes."
    ),
)
