"""The commands `plan add-node` and `add-node`."""

from __future__ import annotations

import click

from zkprov.cli.common import completion
from zkprov.cli.common.options import season_option
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    from zkprov.model.cluster.server import Role
    from zkprov.operations.add_node.request import hosts_to_add, request_add, role_of

    ensemble, given = change
    names = given["hosts"]
    every = given["all_missing"]
    if bool(names) is every:
        raise click.UsageError("name the hosts to add, or use --all-missing" + (", not both" if every else ""))
    if every:
        names = hosts_to_add(ensemble)
        if not names:
            if given["output"] == "json":
                return None
            click.echo(f"{ensemble.inventory.ensemble}: every host is a member; nothing to do")
            raise click.exceptions.Exit(0)
    role = Role(given["role"]) if given["role"] else role_of(ensemble, names)
    return request_add(ensemble, names, change.options(role), given["made_by"])


plan_add, add_node = plan_and_run_commands(
    "add-node",
    _make_plan,
    click.argument("hosts", nargs=-1, metavar="HOST…", shell_complete=completion.hosts),
    click.option("--all-missing", is_flag=True, help="Add every host of the group that is not a member yet."),
    click.option(
        "--role",
        type=click.Choice(["participant", "observer"]),
        help="Role of the new servers; a participant is a voter. [default: their zkprov_role]",
    ),
    season_option(),
    click.option(
        "--wait",
        is_flag=True,
        help="If newcomers of earlier runs would be a quorum with the new server (R2), wait instead of refusing.",
    ),
    plan="Plan to add servers, one at a time.",
    run=(
        "HOST is a host of the inventory. zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "Each server first joins as an observer and gets its vote when it is in sync. zkprov checks the ensemble before "
        "each step. If a server fails before it has its vote, zkprov removes it again."
    ),
)
