"""The commands `plan restart` and `restart`."""

from __future__ import annotations

import click
from click.core import ParameterSource

from zkprov.cli.common import completion
from zkprov.cli.common.options import duration_option, no_handover_option
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    from zkprov.operations.restart.request import request_restart

    ensemble, given = change
    named = (*given["servers"], *given["only"])
    servers = [server for one in named for server in one.split(",") if server]
    if named and not servers:
        raise click.BadParameter("it names no server", param_hint="--only" if given["only"] else "SERVER")
    limited = click.get_current_context().get_parameter_source("reboot_timeout_s") is ParameterSource.COMMANDLINE
    if limited and not given["reboot"]:
        raise click.BadParameter("it has no effect without --reboot", param_hint="--reboot-timeout")
    return request_restart(ensemble, servers, change.options(), given["made_by"])


plan_restart, restart = plan_and_run_commands(
    "restart",
    _make_plan,
    click.argument("servers", nargs=-1, metavar="[SERVER]…", shell_complete=completion.hosts),
    click.option(
        "--only",
        multiple=True,
        metavar="SERVER",
        shell_complete=completion.hosts,
        help="The same as naming SERVER: as zk1,zk2 or one option each.",
    ),
    click.option(
        "--config",
        "configure",
        is_flag=True,
        help="Write the changes that `plan configure` shows, and restart the members that need it.",
    ),
    click.option(
        "--reboot", is_flag=True, help="Reboot each host while its server is stopped, after the hook `before-reboot`."
    ),
    duration_option("--reboot-timeout", "10m", "Time for the hook, and for a host to return from its reboot."),
    no_handover_option,
    settle="0s",
    risks=("other-release", "older-data"),
    fleet=True,
    plan="Plan a rolling restart, the leader last.",
    run=(
        "SERVER is a member's host name or id. Without SERVER, zkprov restarts all members.\n\n"
        "zkprov shows the plan, asks for confirmation and runs it. It stops a server only while the others are a quorum, "
        "and only if the server would start again with the release that it runs.\n\n"
        "Servers that are down come first, then observers, then followers. The leader hands over leadership before it stops.\n\n"
        "Without a quorum, zkprov restarts no server. If you name servers, it starts those that are down, the newest data first.\n\n"
        "To patch operating systems, use --reboot. While its server is stopped, each host runs your hook before-reboot (see "
        "--playbooks) and reboots. The next host follows when the server is in sync again."
    ),
)
