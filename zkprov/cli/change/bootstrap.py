"""The command `bootstrap`, which creates an ensemble on empty hosts."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.confirm import ask_to_apply
from zkprov.cli.common.journal import open_journal
from zkprov.cli.common.output import exit_with
from zkprov.cli.options.run import RunOptions
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.target import target_options
from zkprov.cli.runs.founding_command import FoundingArguments, confirm_and_found, founding_options
from zkprov.cli.runs.plan_output import exit_refused
from zkprov.cli.runs.run_command import run_with_journal
from zkprov.cli.runs.unfinished_run import check_journal, check_no_unfinished_run, open_run_of, yield_to_unfinished_run
from zkprov.model.exit_codes import ExitCode
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.survey.facts import Survey
    from zkprov.operations.bootstrap.plan import BootstrapPlan


@click.command()
@target_options()
@founding_options("0s", "older-data")
@pass_arguments(FoundingArguments)
def bootstrap(args: FoundingArguments) -> None:
    """Create an ensemble on empty hosts.

    zkprov uses the hosts of the inventory group. They must not run ZooKeeper, and must not hold ZooKeeper data.
    If they have a backup of this ensemble, or data that a repair has moved aside, add --accept older-data.

    It starts one server, then adds the others one at a time. If it is interrupted, run the same command again.
    """
    from zkprov.checks.blocker import Blocker
    from zkprov.checks.start.commands import OLDER_DATA
    from zkprov.operations.bootstrap.request import request_bootstrap
    from zkprov.operations.bootstrap.steps import bootstrap as carry_out
    from zkprov.operations.local_archives import check_new_hosts
    from zkprov.terminal.line import working

    with ensemble_of(args.target) as ensemble:
        check_journal(ensemble)
        interrupted_run = _run_before_second_voter(ensemble)
        gives_up_data = OLDER_DATA in args.steps.accepted
        with working("checking the hosts"):
            plan, observation = request_bootstrap(
                ensemble, patient=interrupted_run is None, gives_up_data=gives_up_data
            )

        if isinstance(plan, Blocker) and interrupted_run is not None:
            _confirm_and_resume(ensemble, interrupted_run, args.run)
            plan, observation = request_bootstrap(ensemble)
            # the operator has confirmed the remaining servers too
            args = args._replace(run=args.run._replace(yes=True))

        if plan is None:
            check_no_unfinished_run(ensemble, observation.survey)
            inventory = ensemble.inventory
            hosts = "host" if inventory.present_hosts == inventory.hosts else "present host"
            click.echo(f"{inventory.ensemble}: every {hosts} is a member; nothing to do")
            exit_with(ExitCode.DONE)
        if isinstance(plan, Blocker):
            exit_refused(yield_to_unfinished_run(ensemble, observation.survey, plan), "text")
        if refusal := check_new_hosts(ensemble, observation.survey, (plan.host, *plan.others)):
            exit_refused(refusal, "text")
        confirm_and_found(ensemble, args, plan, show=partial(_show, observation.survey), carry_out=carry_out)


def _confirm_and_resume(ensemble: Ensemble, run_id: str, options: RunOptions) -> None:
    """Finish the run that was adding the second voter. Ends the command after a dry run, or if the run fails."""
    click.echo(f"Bootstrap of {ensemble.inventory.ensemble}")
    click.echo(f"  resume run {run_id}, which was interrupted while it added the second voter")
    click.echo("  then add the other servers")
    if options.dry_run:
        exit_with(ExitCode.DONE)
    ask_to_apply(options.yes)
    if exit_code := run_with_journal(ensemble, lambda runner: runner.resume(), options):
        exit_with(exit_code)


def _run_before_second_voter(ensemble: Ensemble) -> str | None:
    """The id of an unfinished run from this machine that was adding the second voter; None if there is none.

    While no server serves clients, the files on the hosts look like those of another ensemble.
    """
    from zkprov.engine.resume.second_voter import adds_second_voter

    with open_journal() as journal:
        in_hand = journal.current_step(ensemble.inventory.ensemble)
    if in_hand is None:
        return None
    run, step = in_hand
    return run.id if adds_second_voter(step) else None


def _show(survey: Survey, plan: BootstrapPlan, ensemble: Ensemble) -> None:
    from zkprov.model.cluster.server import Role
    from zkprov.operations.bootstrap.plan import Stage

    say(f"Bootstrap of {plan.ensemble}")
    remarks = {
        Stage.BEGUN: " (again, because this was interrupted)",
        Stage.LAID: " (again, because it has stopped)",
        Stage.LEADS: " (it already runs)",
    }
    if plan.stage is Stage.FOUNDED:
        say(f"  {plan.host} already runs as the first server")
        if unfinished := open_run_of(ensemble, survey):
            say(f"  {unfinished}: resume it")
    else:
        remark = remarks.get(plan.stage, "")
        say(f"  start {plan.host} as the first server{remark}")
    for name in plan.others:
        if ensemble.inventory_host(name).role is Role.OBSERVER:
            say(f"  then add {name} as an observer")
        else:
            say(f"  then add {name}")
    say("  one server at a time; after each step there must be a single quorum")
