"""The command `recover`, which rebuilds an ensemble that lost its quorum for good."""

from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.options import founding_options, is_placeholder, lost_server_options, real_reason, season_option
from zkprov.cli.common.suggested import typed_target
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.running.founding_command import show_and_found
from zkprov.cli.running.run_command import open_journal
from zkprov.cli.running.unfinished_run import check_journal
from zkprov.model.errors import BadInput
from zkprov.model.text.shell import shell_command
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from collections.abc import Sequence

    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.model.repair.recovery import Recovery
    from zkprov.operations.recover.confirmations import Attested
    from zkprov.operations.recover.unfinished import UnfinishedRecovery


@click.command()
@target_options()
@lost_server_options
@season_option()
@click.option(
    "--wait", is_flag=True, help="Wait for newcomer periods (R2), so that this command adds all other servers."
)
@click.option(
    "--reason", default="", callback=real_reason, help="Reason for a shorter --season, recorded with the run."
)
@founding_options("30s")
@click.pass_context
def recover(ctx: click.Context, /, **given: Any) -> None:
    """Rebuild an ensemble that lost its quorum for good.

    Use it only if so many voters lost their data that the others are not a quorum. If their disks still exist, start those
    servers instead.

    zkprov backs up the remaining data and moves it aside; it deletes nothing. It restarts the ensemble from the most recent
    data, then adds the other servers one at a time. Writes that only the lost servers had are lost.

    If it is interrupted, run the same command again.
    """
    from zkprov.live.line import working
    from zkprov.operations.recover.request import look, look_again
    from zkprov.operations.recover.steps import recover as carry_out

    attested = attested_by(given)
    with ensemble_of(given) as ensemble:
        made: Any = begun_here(ctx, ensemble)
        if made is None or made.recovery.restore:
            check_journal(ctx, ensemble)
            with working("checking the hosts"):
                made = look(ensemble, attested)
        else:
            made = look_again(ensemble, made, attested)
        nothing = "a quorum serves; nothing to recover" + (_how_to_add_emptied(ensemble) if made is None else "")
        show = partial(_show, wait=given["wait"])
        show_and_found(ctx, ensemble, given, made, nothing=nothing, show=show, carry_out=carry_out)


def _how_to_add_emptied(ensemble: Ensemble) -> str:
    """A `next` line for the voters that an interrupted recovery has not added again; empty if there are none."""
    from zkprov.operations.recover.progress import emptied_voters

    names = emptied_voters(ensemble.recent_survey(), ensemble.inventory)
    command = shell_command("zkprov add-node {} --wait", names)
    return f"\nnext   {command}{typed_target()}  # adds the hosts whose disks were emptied" if names else ""


def attested_by(given: dict[str, Any]) -> Attested:
    """The operator's statements about lost servers. Raises `BadInput` unless each is HOST=WHY, with different hosts."""
    from zkprov.operations.recover.confirmations import Attested

    found: dict[str, dict[str, str]] = {}
    for kind in ("dead", "wiped"):
        words = found[kind] = {}
        for text in given.get(kind, ()):
            host, equals, why = text.partition("=")
            host = host.strip()
            if not equals or not host or not why.strip() or not text.isprintable() or len(text) > 500:
                remedy = f"write --{kind} zk3='how you know it'"
                raise BadInput(f"not HOST=WHY: {text!r:.80}", place=f"--{kind}", remedy=remedy)
            if is_placeholder(why):
                remedy = f"write how you know that the data of {host} will not come back"
                raise BadInput(f"{why.strip()} is a placeholder, not a reason", place=f"--{kind} {host}", remedy=remedy)
            if host in words:
                raise BadInput(f"{host} is named twice", place=f"--{kind}", remedy="name each host once")
            words[host] = why.strip()
    return Attested(found["dead"], found["wiped"])


def begun_here(ctx: click.Context, ensemble: Ensemble) -> UnfinishedRecovery | None:
    """The recovery or restore that this machine has begun and not ended."""
    from zkprov.operations.recover.steps import unfinished_recovery

    with open_journal(ctx) as journal:
        return unfinished_recovery(journal, ensemble.inventory.ensemble)


def _show(made: Recovery | UnfinishedRecovery, ensemble: Ensemble, *, wait: bool) -> None:
    from zkprov.model.repair.recovery import Recovery

    recovery = made if isinstance(made, Recovery) else made.recovery
    going_on = "" if isinstance(made, Recovery) else f" (continues the recovery by {made.by})"
    say(f"Recovery of {recovery.ensemble}, which lost its quorum{going_on}")
    say(f"  newest configuration found: {recovery.base}, config {recovery.base.version_hex}")
    for survivor in recovery.survivors:
        say(f"  has data  {survivor}")
    for gone in recovery.gone:
        say(f"  lost      {gone}")
    for note in recovery.notes:
        say(f"  note      {note}")
    others = [name for name in recovery.hosts if name != recovery.host]
    steps = [
        f"back up the data of {', '.join(s.host for s in recovery.survivors)} on their hosts",
        f"stop {', '.join((*others, recovery.host))}, and move the data aside",
    ]
    if not isinstance(made, Recovery) and made.restored:
        steps = []
    steps.append(f"start {recovery.host} as the only member, with a copy of its data")
    show_steps(steps, recovery, ensemble, wait=wait)


def unit_notes(names: Sequence[str], inventory: Inventory) -> tuple[str, ...]:
    """What happens to the files of the operator on hosts whose servers systemd starts."""
    hosts = filter(None, map(inventory.host, names))
    with_unit = [host.name for host in hosts if host.connection != "local" and not host.start_command]
    if not with_unit:
        return ()
    return (
        f"on {', '.join(with_unit)}:",
        "  the folder of the configuration is moved aside too, with any java.env",
        "  zkprov's logback.xml replaces yours: warnings go to systemd's journal",
        "  zkprov's unit replaces a unit of your own; adopt --revert cannot undo that",
    )


def show_steps(first_steps: list[str], recovery: Recovery, ensemble: Ensemble, *, wait: bool) -> None:
    """Print the steps up to the start of the first server, those that add the others, and the proof."""
    from zkprov.operations.recover.plan import joins_of

    steps = list(first_steps)
    joins = joins_of(recovery, ensemble.inventory, wait=wait)
    steps += [f"add {name}, with an empty disk" for name in joins.voters]
    steps += [f"add {name} as an observer, with an empty disk" for name in joins.observers]
    for number, step in enumerate(steps, 1):
        say(f"  {number:>2}  {step}")
    if joins.later:
        say(f"  not added: {', '.join(joins.later)}; add --wait, or use zkprov add-node afterwards")
    if joins.voters[1:]:
        say("  before it adds a voter, it waits if newcomers would be a quorum (R2)")
    for line in unit_notes(recovery.hosts, ensemble.inventory):
        say(f"  {line}")
    say("  nothing is deleted; each added server is a newcomer (R2)")
    say(f"  {recovery.proof}")
    sys.stdout.flush()
