"""The commands `plan replace-node` and `replace-node`."""

from __future__ import annotations

import click

from zkprov.cli.common import completion
from zkprov.cli.common.options import drain_option, no_backup_option, season_option
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    from zkprov.operations.replace_node.request import request_new_disk, request_replace

    ensemble, given = change
    options = change.options()
    who = given["made_by"]
    old = given["old"]
    new = given["new"]
    if given["same_host"] is (new is not None):
        raise click.UsageError("name NEW, or use --same-host if OLD itself has a new disk")
    if new is None:
        return request_new_disk(ensemble, old, options, who)
    return request_replace(ensemble, old, new, options, who)


plan_replace, replace_node = plan_and_run_commands(
    "replace-node",
    _make_plan,
    click.argument("old", metavar="OLD", shell_complete=completion.hosts),
    click.argument("new", metavar="[NEW]", required=False, shell_complete=completion.hosts),
    click.option("--same-host", is_flag=True, help="OLD itself returns with a new, empty disk; give no NEW."),
    season_option("NEW"),
    drain_option("OLD"),
    no_backup_option,
    plan="Plan to replace a server, or its disk.",
    run=(
        "OLD is a member (host name or id), NEW a host of the inventory. zkprov shows the plan, asks for confirmation and runs "
        "it.\n\n"
        "NEW is added first. When its newcomer period is over, OLD is removed. If OLD is down, it is removed first.\n\n"
        "With --same-host, OLD returns with an empty disk and its old id. OLD must be down. It is a newcomer again, and "
        "cannot vote until it is in sync (`db.autocreate=false`, ZooKeeper 3.6 or later)."
    ),
)
