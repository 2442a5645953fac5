"""The command `grant`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.confirm import ask_to_apply
from zkprov.cli.common.options import dry_run_option, operator_option, yes_option
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.running.run_command import open_journal
from zkprov.live.line import working
from zkprov.model.errors import NotHealthyError
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.operations.grant.grant import GrantRequest


@click.command()
@target_options()
@click.option(
    "--to",
    metavar="SCHEME:ID",
    help="User to allow, such as sasl:kafka. [default: the user of zkprov in the inventory]",
)
@click.option("--replace", is_flag=True, help="Withdraw the permission from all other users.")
@dry_run_option
@yes_option
@operator_option
@click.pass_context
def grant(ctx: click.Context, /, to: str | None, replace: bool, dry_run: bool, yes: bool, **given: Any) -> None:
    """Allow a user other than the super user to change members.

    Run it once as the super user. It sets the ACLs of /zookeeper/config and of the data that zkprov stores in the ensemble.
    Afterwards no zkprov command needs the super user. Everyone can still read the list of members.
    """
    from zkprov.ensemble.operator import operator_name
    from zkprov.ensemble.write.reconfig import DISABLED
    from zkprov.ensemble.write.write_session import acting_session
    from zkprov.model.security.acls import parse_identity
    from zkprov.operations.grant.grant import GrantRun

    who = parse_identity(to) if to else None
    with ensemble_of(given) as ensemble, acting_session(ensemble) as client:
        granter = GrantRun(ensemble, client)
        made = granter.plan_changes(who, replace=replace)
        if not made.changes:
            click.echo(f"{made.ensemble}: {made.who} is already allowed to change members; nothing to do")
        else:
            _show(made)
            if dry_run:
                ctx.exit(0)
            ask_to_apply(yes)
            with open_journal(ctx, create=True) as journal, working("changing the ACLs"):
                granter.carry_out(made, journal, operator_name(given["made_by"]))
            click.echo(f"{made.ensemble}: {made.who} may now change members")
        if not made.ours:
            return
        why = granter.why_not_granted(made)
        if why:
            remedy = "zkprov adopt" if DISABLED in why else "zkprov status"
            raise NotHealthyError(f"{made.who} still cannot change members: {why}", place=made.ensemble, remedy=remedy)
        click.echo("tested: this works without the super user, whom zkprov no longer needs")


def _show(made: GrantRequest) -> None:
    say(f"Grant on {made.ensemble}: allow {made.who} to change members")
    config = [c for c in made.changes if c.path == "/zookeeper/config"]
    for change in config:
        say(f"  {change.path}")
        say(f"    before   {', '.join(map(str, change.before))}")
        say(f"    after    {', '.join(map(str, change.after))}")
        for right in change.lost:
            say(f"    removed  {right}")
    rest = [c for c in made.changes if c not in config]
    if rest:
        opened = sum(bool(c.lost) for c in rest)
        loss = f"other clients can no longer write {opened} of them" if opened else "no other user loses a permission"
        say(f"  /zkprov: {made.who} may write the {len(rest)} znodes of the ledger")
        say(f"    {loss}")
