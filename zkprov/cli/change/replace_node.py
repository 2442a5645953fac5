"""The commands `plan replace-node` and `replace-node`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options import completion
from zkprov.cli.options.general import with_options
from zkprov.cli.options.steps import drain_option, no_backup_option, season_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

_options = with_options(
    click.argument("old", metavar="OLD", shell_complete=completion.hosts),
    click.argument("new", metavar="[NEW]", required=False, shell_complete=completion.hosts),
    click.option(
        "--same-host", is_flag=True, help="OLD itself returns; its disk is empty or its data damaged. Give no NEW."
    ),
    season_option("NEW"),
    drain_option("OLD"),
    no_backup_option,
)


class ReplaceNodeArguments(NamedTuple):
    old: str
    new: str | None
    same_host: bool
    drain_s: float
    no_backup: bool


def _make_plan(args: ReplaceNodeArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.operations.replace_node.request import request_new_disk, request_replace

    options = change.options(drain_s=args.drain_s, backup=not args.no_backup)
    if args.new is not None and not args.same_host:
        return request_replace(change.ensemble, args.old, args.new, options, change.made_by)
    if args.new is None and args.same_host:
        return request_new_disk(change.ensemble, args.old, options, change.made_by)
    raise click.UsageError("name NEW, or use --same-host if OLD itself has a new disk")


_definition = ChangeDefinition(
    name="replace-node",
    own_options=_options,
    own_arguments=ReplaceNodeArguments,
    make_plan=_make_plan,
    risks=("stranded-clients",),
    plan_help="Plan to replace a server, or its disk.",
    run_help=(
        "OLD is a member: its host name, its id, or the host in its server line. NEW is a host of the inventory. zkprov shows "
        "the plan, asks for confirmation and runs it.\n\n"
        "NEW is added first, and then OLD is removed. zkprov waits between the two only if newcomers would be a quorum "
        "without OLD. If OLD is down, it is removed first.\n\n"
        "With --same-host, OLD keeps its id and gets the data of the leader, also in a static ensemble. OLD must be down, "
        "with an empty disk or with damaged data, which is moved aside. It is a newcomer again, and "
        "cannot vote until it is in sync (`db.autocreate=false`, ZooKeeper 3.6 or later)."
    ),
)
plan_replace_node = _definition.build_plan_command()
replace_node = _definition.build_run_command()
