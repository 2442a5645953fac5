"""The commands `plan set-address` and `set-address`."""

from __future__ import annotations

import click

from zkprov.cli.common import completion
from zkprov.cli.running.change_command import Made, TypedChange, plan_and_run_commands


def _make_plan(change: TypedChange) -> Made:
    from zkprov.operations.set_address.request import request_set_address

    ensemble, given = change
    return request_set_address(ensemble, given["server"], change.options(), given["made_by"])


plan_set_address, set_address = plan_and_run_commands(
    "set-address",
    _make_plan,
    click.argument("server", metavar="SERVER", shell_complete=completion.hosts),
    plan="Plan to change a member's ports or host name.",
    run=(
        "Write the new values into the inventory first. SERVER is a host name or an id. zkprov shows the plan, asks for "
        "confirmation and runs it.\n\n"
        "The server is not restarted, and keeps its data and its vote. A member that is down is started at its new "
        "address. To move a member to another machine, use `zkprov replace-node`."
    ),
)
