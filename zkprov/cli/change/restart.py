"""The commands `plan restart` and `restart`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options import completion
from zkprov.cli.options.general import duration_option, split_at_commas, was_typed, with_options
from zkprov.cli.options.slips import refuse_host_as_value
from zkprov.cli.options.statefulset import selected_statefulset
from zkprov.cli.options.steps import no_handover_option, season_option
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome

_options = with_options(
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
    duration_option("--soak", "60s", "If a new image has another release: run it on the first server for this long."),
    season_option("a server that these restarts add to a static configuration"),
)


class RestartArguments(NamedTuple):
    servers: tuple[str, ...]
    only: tuple[str, ...]
    configure: bool
    reboot: bool
    reboot_timeout_s: float
    no_handover: bool
    soak_s: float


def _make_plan(args: RestartArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.operations.restart.request import request_restart

    named = (*args.servers, *args.only)
    servers = split_at_commas(named)
    if named and not servers:
        raise click.BadParameter("it names no server", param_hint="--only" if args.only else "SERVER")
    if not named:
        refuse_host_as_value(lambda value: change.ensemble.inventory.host(value) is not None)
    if was_typed("reboot_timeout_s") and not args.reboot:
        raise click.BadParameter("it has no effect without --reboot", param_hint="--reboot-timeout")

    if (args.configure or args.reboot) and selected_statefulset():
        option = "--config" if args.configure else "--reboot"
        raise click.UsageError(f"{option} does not work with a StatefulSet; restart alone applies its manifest")

    options = change.options(
        soak_s=args.soak_s,
        configure=args.configure,
        reboot=args.reboot,
        reboot_timeout_s=args.reboot_timeout_s,
        handover=not args.no_handover,
    )
    return request_restart(change.ensemble, servers, options, change.made_by)


_definition = ChangeDefinition(
    name="restart",
    own_options=_options,
    own_arguments=RestartArguments,
    make_plan=_make_plan,
    settle="0s",
    risks=("other-release", "older-data", "silent-hosts", "stranded-clients"),
    supports_fleet=True,
    plan_help="Plan a rolling restart, the leader last.",
    run_help=(
        "SERVER is a member's host name or id. Without SERVER, zkprov restarts all members.\n\n"
        "If containers or pods differ from their Compose file, unit or StatefulSet, zkprov replaces only those. "
        "A new image gets the checks of an upgrade. The restarts also finish a change of static members by one server.\n\n"
        "zkprov shows the plan, asks for confirmation and runs it. It stops a server only while the others are a quorum, "
        "and only if the server would start again with the release that it runs.\n\n"
        "Servers that are down come first, then observers, then followers. The leader hands over leadership before it stops.\n\n"
        "Without a quorum, zkprov restarts no server. If you name servers, it starts those that are down, the newest data first.\n\n"
        "To patch operating systems, use --reboot. While its server is stopped, each host runs your hook before-reboot (see "
        "--playbooks) and reboots. The next host follows when the server is in sync again."
    ),
)
plan_restart = _definition.build_plan_command()
restart = _definition.build_run_command()
