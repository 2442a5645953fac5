"""The command `backup restore`, which replaces the data of an ensemble with that of a backup."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.founding_command import show_and_found
from zkprov.cli.options import founding_options, real_reason, season_option
from zkprov.cli.recover import attested_by, begun_here, show_steps
from zkprov.cli.target_options import ensemble_of, target_options
from zkprov.cli.unfinished_run import check_journal
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.recovery import Recovery
    from zkprov.operations.recover.steps import UnfinishedRecovery
    from zkprov.plan.plan import Refusal


@click.command()
@click.argument("name", required=False)
@target_options()
@click.option(
    "--from",
    "fetched",
    metavar="DIR",
    type=click.Path(file_okay=False, path_type=Path),
    help="Take the backup from this folder, which backup fetch has written. [default: from the hosts]",
)
@click.option(
    "--dead",
    multiple=True,
    metavar="HOST=WHY",
    help="HOST (name or id) will never return with its data; WHY says how you know. One option for each host.",
)
@season_option()
@click.option("--wait", is_flag=True, help="Wait for newcomer periods (R2), so that this command adds all members.")
@click.option(
    "--reason", default="", callback=real_reason, help="Reason for a shorter --season, recorded with the run."
)
@founding_options("30s", "other-history")
@click.pass_context
def restore(ctx: click.Context, /, name: str | None, fetched: Path | None, **given: Any) -> None:
    """Replace all data with that of a backup.

    zkprov stops every member and moves its data aside; it deletes nothing. It starts one server with the data of the
    backup, then adds today's other members with empty disks. All writes since the backup are lost.

    Without NAME, zkprov takes the newest backup that has data. While the ensemble serves, --yes needs NAME.

    If it is interrupted, run the same command again.
    """
    from zkprov.operations.restore.steps import restore as carry_out

    dead = attested_by(given).dead
    with ensemble_of(given) as ensemble:
        made: Any = begun_here(ctx, ensemble)
        unfinished = made.recovery.restore if made else None
        if unfinished is None or name not in (None, unfinished.backup.name):
            check_journal(ctx, ensemble)
            made = _plan(ensemble, name, fetched, dict(dead), given)
        elif unfinished.served and not made.moving and _is_unnamed_yes(name, given):
            from zkprov.operations.restore.plan import why_name_needed

            made = why_name_needed(made.recovery.command, made.recovery)
        show = partial(_show, wait=given["wait"])
        show_and_found(ctx, ensemble, given, made, nothing="", show=show, carry_out=carry_out)


def _is_unnamed_yes(name: str | None, given: dict[str, Any]) -> bool:
    """Whether the command would replace the data without a question, and without the operator's choice of a backup."""
    return name is None and given["yes"] and not given["dry_run"]


def _plan(
    ensemble: Ensemble, name: str | None, fetched: Path | None, dead: dict[str, str], given: dict[str, Any]
) -> Recovery | Refusal:
    from zkprov.live.line import working
    from zkprov.model.recovery import Recovery
    from zkprov.operations.restore.plan import OTHER_HISTORY, why_name_needed
    from zkprov.operations.restore.request import look, read_backup

    with working("checking the backup"):
        content = read_backup(ensemble, name, fetched)
    with working("checking the hosts"):
        made, request = look(ensemble, content, dead, other_history=OTHER_HISTORY in given["accepted"])
    if isinstance(made, Recovery) and made.restore and made.restore.served and _is_unnamed_yes(name, given):
        return why_name_needed(request.command, made)
    return made


def _show(made: Recovery | UnfinishedRecovery, ensemble: Ensemble, *, wait: bool) -> None:
    from zkprov.model.recovery import Recovery
    from zkprov.operations.restore.plan import needs_sending
    from zkprov.operations.restore.steps import restore_of

    begun = None if isinstance(made, Recovery) else made
    recovery = made if isinstance(made, Recovery) else made.recovery
    restore, first = restore_of(recovery), recovery.host
    source = restore.folder or restore.backup.host
    is_moving = begun is not None and begun.moving
    say(f"Restore of {recovery.ensemble}" + (f" (continues the restore by {begun.by})" if begun else ""))
    say(f"  backup    {restore.backup.name}, from {source}")
    say(f"  members   {recovery.base}, config {recovery.base.version_hex}")
    if restore.served and not is_moving:
        say(f"  OUTAGE    the ensemble serves; all clients lose it until {first} has started")
    loss, *notes = recovery.notes
    say(f"  LOSS      {loss}")
    for gone in recovery.gone:
        say(f"  dead      {gone}")
    for note in notes:
        say(f"  note      {note}")
    steps = []
    if needs_sending(restore, first) and not is_moving:
        steps.append(f"copy the backup to {first}")
    if begun is None or not begun.moved:
        steps.append(f"stop {', '.join(recovery.hosts)}, and move the data aside")
    steps.append(f"start {first} as the only member, with the data of the backup")
    show_steps(steps, recovery, ensemble, wait=wait)
