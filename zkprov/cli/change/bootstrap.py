"""The command `bootstrap`, which creates an ensemble on empty hosts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.confirm import ask_to_apply
from zkprov.cli.common.options import founding_options
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.running.founding_command import show_and_found
from zkprov.cli.running.run_command import open_journal, run_with_journal
from zkprov.cli.running.unfinished_run import check_journal, open_run_of
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.operations.bootstrap.plan import BootstrapPlan


@click.command()
@target_options()
@founding_options("0s")
@click.pass_context
def bootstrap(ctx: click.Context, /, **given: Any) -> None:
    """Create an ensemble on empty hosts.

    zkprov uses the hosts of the inventory group. They must not run ZooKeeper, and must not hold ZooKeeper data.

    It starts one server, then adds the others one at a time. If it is interrupted, run the same command again.
    """
    from zkprov.live.line import working
    from zkprov.operations.bootstrap.request import look
    from zkprov.operations.bootstrap.steps import bootstrap as carry_out
    from zkprov.operations.local_archives import check_new_hosts
    from zkprov.plan.plan import Refusal

    with ensemble_of(given) as ensemble:
        check_journal(ctx, ensemble)
        run = _run_before_second_voter(ctx, ensemble)
        with working("checking the hosts"):
            made = look(ensemble, patient=run is None)
        if isinstance(made, Refusal) and run is not None:
            click.echo(f"Bootstrap of {ensemble.inventory.ensemble}")
            click.echo(f"  resume run {run}, which was interrupted while it added the second voter")
            click.echo("  then add the other servers")
            if given["dry_run"]:
                ctx.exit(0)
            ask_to_apply(given["yes"])
            if code := run_with_journal(ctx, ensemble, lambda runner: runner.resume(), given):
                ctx.exit(code)
            made, given["yes"] = look(ensemble), True
        if made is not None and not isinstance(made, Refusal):
            made = check_new_hosts(ensemble, (made.host, *made.others)) or made
        nothing = "every host is a member; nothing to do"
        show_and_found(ctx, ensemble, given, made, nothing=nothing, show=_show, carry_out=carry_out)


def _run_before_second_voter(ctx: click.Context, ensemble: Ensemble) -> str | None:
    """The id of an unfinished run from this machine that was adding the second voter; None if there is none.

    While no server serves clients, the files on the hosts look like those of another ensemble.
    """
    from zkprov.engine.resume.second_voter import adds_second_voter

    with open_journal(ctx) as journal:
        found = journal.step_in_hand(ensemble.inventory.ensemble)
    return found[0].id if found and adds_second_voter(found[1]) else None


def _show(made: BootstrapPlan, ensemble: Ensemble) -> None:
    from zkprov.model.cluster.server import Role
    from zkprov.operations.bootstrap.plan import Stage

    say(f"Bootstrap of {made.ensemble}")
    before = {
        Stage.BEGUN: " (again, because this was interrupted)",
        Stage.LAID: " (again, because it has stopped)",
        Stage.LEADS: " (it already runs)",
    }
    if made.stage is Stage.FOUNDED:
        say(f"  {made.host} already runs as the first server")
        if unfinished := open_run_of(click.get_current_context(), ensemble):
            say(f"  {unfinished}: resume it")
    else:
        say(f"  start {made.host} as the first server{before.get(made.stage, '')}")
    for name in made.others:
        observer = ensemble.inventory_host(name).role is Role.OBSERVER
        say(f"  then add {name}" + (" as an observer" if observer else ""))
    say("  one server at a time; after each step there must be a single quorum")
