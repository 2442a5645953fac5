"""The commands `plan remove-node` and `remove-node`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options import completion
from zkprov.cli.options.general import with_options
from zkprov.cli.options.steps import drain_option, no_backup_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

_options = with_options(
    click.argument("servers", metavar="SERVER…", nargs=-1, required=True, shell_complete=completion.hosts),
    drain_option("a server"),
    no_backup_option,
)


class RemoveNodeArguments(NamedTuple):
    servers: tuple[str, ...]
    drain_s: float
    no_backup: bool


def _make_plan(args: RemoveNodeArguments, change: ChangeInput) -> PlanningOutcome:
    """The plan. Prints which servers were removed before."""
    from zkprov.operations.remove_node.request import request_remove

    ensemble = change.ensemble
    options = change.options(drain_s=args.drain_s, backup=not args.no_backup)

    def tell(message: str) -> None:
        click.echo(f"{ensemble.inventory.ensemble}: {message}", err=True)

    return request_remove(ensemble, args.servers, options, change.made_by, tell)


_definition = ChangeDefinition(
    name="remove-node",
    own_options=_options,
    own_arguments=RemoveNodeArguments,
    make_plan=_make_plan,
    risks=("stranded-clients",),
    plan_help="Plan to remove servers, one at a time.",
    run_help=(
        "SERVER is a host name or an id. zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "A leader hands over leadership first. A removed server is stopped and disabled. Its data is moved aside, never "
        "deleted.\n\n"
        "Before the removal, the server closes its client connections. If a client knows no server that stays, the run "
        "stops, and the server keeps serving it.\n\n"
        "If zkprov cannot reach the host of a removed server, that server may return with its old data. Run the same command "
        "again when the host is back. If its disk is wiped or destroyed, say so with `zkprov retired attest`."
    ),
)
plan_remove_node = _definition.build_plan_command()
remove_node = _definition.build_run_command()
