"""The commands `ok-to-stop` and `ok-to-remove`, for operators and for other tools."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, NamedTuple, NoReturn

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.output import exit_with, print_json
from zkprov.cli.common.suggested import completed
from zkprov.cli.options import completion
from zkprov.cli.options.general import output_option, with_options
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.steps import accept_option
from zkprov.cli.options.target import TargetOptions, target_options
from zkprov.terminal.line import working

if TYPE_CHECKING:
    from zkprov.checks.changes.stop_or_remove import OkToAnswer
    from zkprov.checks.health import Health
    from zkprov.ensemble.ensemble import Ensemble

_options = with_options(
    click.argument("servers", metavar="SERVER…", nargs=-1, required=True, shell_complete=completion.hosts),
    target_options(connect=True),
    output_option,
)


class OkToStopArguments(NamedTuple):
    servers: tuple[str, ...]
    target: TargetOptions
    output: str
    accepted: tuple[str, ...]


@click.command()
@_options
@accept_option("data-loss", "next-start")
@pass_arguments(OkToStopArguments)
def ok_to_stop(args: OkToStopArguments) -> None:
    """Check whether servers can be stopped together. Nothing is changed.

    SERVER is a host name or an id. The other servers must be a quorum that is in sync, keeps pace and can elect a
    leader. Each server that is stopped must be able to start and to join them again.

    Exit codes: 0 yes, 3 no, 4 no because a check gave no result, 5 no because a run is changing the ensemble.
    The hooks of that run get the usual answer.
    """
    from zkprov.checks.changes.ok_to import complete_stop, starts_for_stop
    from zkprov.checks.changes.stop_or_remove import names_in_survey
    from zkprov.checks.stop.rule import quorum_allows_stop
    from zkprov.ensemble.surveys.watch import Watcher

    ensemble = ensemble_of(args.target)
    with Watcher(ensemble, clients=False) as watcher, working("checking the ensemble"):
        health = watcher.watch_until_clear()
        names = names_in_survey(health, args.servers)
        health = watcher.with_readiness(health, starts_for_stop(health.topology, names))
        answer = quorum_allows_stop(health, names)
        answer = complete_stop(answer, health, args.accepted)
    _print_and_exit(ensemble, health, "stop", answer, args.output)


class OkToRemoveArguments(NamedTuple):
    servers: tuple[str, ...]
    target: TargetOptions
    output: str


@click.command()
@_options
@pass_arguments(OkToRemoveArguments)
def ok_to_remove(args: OkToRemoveArguments) -> None:
    """Check whether servers can be removed, one after the other. Nothing is changed.

    SERVER is a host name or an id. Each removal must leave a single quorum. Afterwards the ensemble must tolerate as many
    failures as before, or at least one.

    Exit codes: 0 yes, 3 no, 4 no because a check gave no result, 5 no because a run is changing the ensemble.
    The hooks of that run get the usual answer.
    """
    from zkprov.checks.changes.ok_to import complete_removal, starts_for_removal
    from zkprov.checks.changes.stop_or_remove import names_in_survey
    from zkprov.checks.vote import taking
    from zkprov.ensemble.surveys.brokers import check_removal
    from zkprov.ensemble.surveys.watch import Watcher

    ensemble = ensemble_of(args.target)
    with Watcher(ensemble, clients=False) as watcher, working("checking the ensemble"):
        health = watcher.watch_until_clear()
        names = names_in_survey(health, args.servers)
        health = watcher.with_readiness(health, starts_for_removal(health.topology, names))
        answer = taking.ok_to_remove(health, names)
        answer = check_removal(ensemble, health, complete_removal(answer, health))
    _print_and_exit(ensemble, health, "remove", answer, args.output)


def _print_and_exit(ensemble: Ensemble, health: Health, verb: str, answer: OkToAnswer, output: str) -> NoReturn:
    from zkprov.checks.changes.during_run import with_runs
    from zkprov.cli.runs.unfinished_run import open_run_of
    from zkprov.reports.ok_to import ok_to_document, ok_to_lines
    from zkprov.reports.text import lines
    from zkprov.system.environment import RUN

    open_run = open_run_of(ensemble, health.topology.survey)
    answer = with_runs(answer, health.topology, open_run, own_run=os.environ.get(RUN))
    name = health.topology.survey.ensemble
    if output == "json":
        print_json(ok_to_document(name, verb, answer))
    else:
        lines(ok_to_lines(name, verb, answer, complete=completed))
    exit_with(answer.exit_code)
