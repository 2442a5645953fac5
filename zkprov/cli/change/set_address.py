"""The commands `plan set-address` and `set-address`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.options import completion
from zkprov.cli.runs.change_command import ChangeDefinition
from zkprov.cli.runs.planning import ChangeInput, PlanningOutcome


class SetAddressArguments(NamedTuple):
    server: str


def _make_plan(args: SetAddressArguments, change: ChangeInput) -> PlanningOutcome:
    from zkprov.operations.set_address.request import request_set_address

    return request_set_address(change.ensemble, args.server, change.options(), change.made_by)


_definition = ChangeDefinition(
    name="set-address",
    own_options=click.argument("server", metavar="SERVER", shell_complete=completion.hosts),
    own_arguments=SetAddressArguments,
    make_plan=_make_plan,
    risks=("stranded-clients",),
    plan_help="Plan to change a member's ports or host name.",
    run_help=(
        "Write the new values into the inventory first. SERVER is a host name or an id. zkprov shows the plan, asks for "
        "confirmation and runs it.\n\n"
        "The server keeps its data and its vote. If its client port changes, it first restarts, and the run stops if a "
        "client knows no other server. A member that is down is started at its new address. To move a member to "
        "another machine, use `zkprov replace-node`."
    ),
)
plan_set_address = _definition.build_plan_command()
set_address = _definition.build_run_command()
