"""The commands `pause` and `unpause`."""

from __future__ import annotations

from typing import NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.suggested import with_typed_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.options.general import real_reason
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.target import TargetOptions, target_options
from zkprov.model.suggestion import Verb
from zkprov.model.text.durations import utc


class PauseArguments(NamedTuple):
    target: TargetOptions
    reason: str


@click.command()
@target_options()
@click.option(
    "--reason", required=True, callback=real_reason, help="Reason, shown to every operator whose run is blocked."
)
@pass_arguments(PauseArguments)
def pause(args: PauseArguments) -> None:
    """Block all changes by zkprov.

    No run starts, and a running one stops before its next action. `zkprov unpause` allows changes again.
    """
    from zkprov.ensemble.operator import operator_name
    from zkprov.ensemble.write.write_session import ledger_writer

    with ensemble_of(args.target) as ensemble, ledger_writer(ensemble) as ledger:
        now_ms = int(surroundings().clock.now() * 1000)
        ledger.pause(f"{args.reason} (by {operator_name()}, {utc(now_ms)})")
    click.echo(
        f"{ensemble.inventory.ensemble}: paused; zkprov changes nothing\nnext   {with_typed_target(Verb.UNPAUSE.command())}"
    )


class UnpauseArguments(NamedTuple):
    target: TargetOptions


@click.command()
@target_options()
@pass_arguments(UnpauseArguments)
def unpause(args: UnpauseArguments) -> None:
    """Allow changes by zkprov again.

    Continue a run that was stopped by the pause with `zkprov resume`.
    """
    from zkprov.ensemble.write.write_session import ledger_writer

    with ensemble_of(args.target) as ensemble, ledger_writer(ensemble) as ledger:
        was_paused = ledger.unpause()
    if not was_paused:
        click.echo(f"{ensemble.inventory.ensemble}: was not paused")
        return
    click.echo(f"{ensemble.inventory.ensemble}: no longer paused")
    click.echo(f"next   {with_typed_target(Verb.RESUME.command())}  # if the pause stopped a run")
