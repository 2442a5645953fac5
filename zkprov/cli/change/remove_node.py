"""The commands `plan remove-node` and `remove-node`."""

from __future__ import annotations

import click

from zkprov.cli.common import completion
from zkprov.cli.common.options import drain_option, no_backup_option
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    """The plan. Prints which servers were removed before."""
    from zkprov.operations.remove_node.request import members_leaving, request_remove, still_there

    (ensemble, given), options = change, change.options()
    names, left = members_leaving(ensemble, given["servers"])
    names += tuple(retired.host for retired in left if still_there(ensemble, retired))
    for retired in (r for r in left if r.host not in names):
        place = f" at {retired.where}" if retired.where else ""
        said = f"{retired.host} (id {retired.id}) was removed before; its disk: {retired.fate}{place}"
        click.echo(f"{ensemble.inventory.ensemble}: {said}", err=True)
    return request_remove(ensemble, names, options, given["made_by"]) if names else None


plan_remove, remove_node = plan_and_run_commands(
    "remove-node",
    _make_plan,
    click.argument("servers", metavar="SERVER…", nargs=-1, required=True, shell_complete=completion.hosts),
    drain_option("a server"),
    no_backup_option,
    plan="Plan to remove servers, one at a time.",
    run=(
        "SERVER is a host name or an id. zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "A leader hands over leadership first. A removed server is stopped and disabled. Its data is moved aside, never "
        "deleted.\n\n"
        "If zkprov cannot reach the host of a removed server, that server may return with its old data. Run the same command "
        "again when the host is back. If its disk is wiped or destroyed, say so with `zkprov retired attest`."
    ),
)
