"""The commands `plan set-role` and `set-role`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options import completion
from zkprov.cli.options.general import with_options
from zkprov.cli.options.steps import season_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

_options = with_options(
    click.argument("server", metavar="SERVER", shell_complete=completion.hosts),
    click.argument("role", type=click.Choice(["participant", "observer"])),
    season_option(),
)


class SetRoleArguments(NamedTuple):
    server: str
    role: str


def _make_plan(args: SetRoleArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.model.cluster.server import Role
    from zkprov.operations.set_role.request import request_set_role

    return request_set_role(change.ensemble, args.server, Role(args.role), change.options(), change.made_by)


_definition = ChangeDefinition(
    name="set-role",
    own_options=_options,
    own_arguments=SetRoleArguments,
    make_plan=_make_plan,
    plan_help="Plan to make a member a voter or an observer.",
    run_help=(
        "SERVER is a host name or an id; a participant is a voter. zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "The server keeps running and keeps its data. A leader hands over leadership first. A new voter is a newcomer for the "
        "time of --season."
    ),
)
plan_set_role = _definition.build_plan_command()
set_role = _definition.build_run_command()
