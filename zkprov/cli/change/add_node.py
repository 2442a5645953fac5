"""The commands `plan add-node` and `add-node`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options import completion
from zkprov.cli.options.general import was_typed, with_options
from zkprov.cli.options.steps import season_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

_options = with_options(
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
)


class AddNodeArguments(NamedTuple):
    hosts: tuple[str, ...]
    all_missing: bool
    role: str | None
    # --season and --wait are in `StepOptions`, because other commands have them too


def _make_plan(args: AddNodeArguments, change: ChangeInput) -> PlanningOutcome:
    # imported late, like all modules that `--help` does not need
    from zkprov.model.cluster.server import Role
    from zkprov.operations.add_node.request import HostsToAdd, request_add_node

    if args.hosts and args.all_missing:
        raise click.UsageError("name the hosts to add, or use --all-missing, not both")
    if not args.hosts and not args.all_missing:
        raise click.UsageError("name the hosts to add, or use --all-missing")

    wanted = HostsToAdd(args.hosts, Role(args.role) if args.role else None, has_settle=was_typed("settle_s"))
    return request_add_node(change.ensemble, wanted, change.options(), change.made_by)


_definition = ChangeDefinition(
    name="add-node",
    own_options=_options,
    own_arguments=AddNodeArguments,
    make_plan=_make_plan,
    unchanged="no host is missing; nothing to do",
    plan_help="Plan to add servers, one at a time.",
    run_help=(
        "HOST is a host of the inventory, or a service in the members' Compose project. "
        "zkprov shows the plan, asks for confirmation and runs it.\n\n"
        "Each server first joins as an observer and gets its vote when it is in sync. zkprov checks the ensemble before "
        "each step. If a server fails before it has its vote, zkprov removes it again.\n\n"
        "If containers have their members from a variable, add the server there. zkprov then starts it, and restarts the others."
    ),
)
plan_add_node = _definition.build_plan_command()
add_node = _definition.build_run_command()
