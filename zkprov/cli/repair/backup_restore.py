"""The command `backup restore`, which replaces the data of an ensemble with that of a backup."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.options import founding_options, lost_server_options, real_reason, season_option
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.repair.recover import attested_by, begun_here, show_steps
from zkprov.cli.running.founding_command import show_and_found
from zkprov.cli.running.unfinished_run import check_journal
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.repair.recovery import Recovery
    from zkprov.operations.recover.confirmations import Attested
    from zkprov.operations.recover.unfinished import UnfinishedRecovery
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
    "--data-of",
    default="",
    metavar="HOST",
    help="Restore the part of this host, if the backup has the data of several servers.",
)
@lost_server_options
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

    If it is interrupted, run the same command again. Add --dead for a host that has died since. While no server
    serves, a restore of another backup replaces the unfinished one.
    """
    from zkprov.operations.restore.steps import restore as carry_out

    attested = attested_by(given)
    with ensemble_of(given) as ensemble:
        begun = begun_here(ctx, ensemble)
        made: Any
        if begun is None or begun.recovery.restore is None:
            check_journal(ctx, ensemble)
            made = _plan(ensemble, name, fetched, attested, given)
        else:
            made = _continue_or_replace(ensemble, begun, name, fetched, attested, given)
        show = partial(_show, wait=given["wait"])
        show_and_found(ctx, ensemble, given, made, nothing="", show=show, carry_out=carry_out)


def _is_unnamed_yes(name: str | None, given: dict[str, Any]) -> bool:
    """Whether the command would replace the data without a question, and without the operator's choice of a backup."""
    return name is None and given["yes"] and not given["dry_run"]


def _continue_or_replace(
    ensemble: Ensemble,
    begun: UnfinishedRecovery,
    name: str | None,
    fetched: Path | None,
    attested: Attested,
    given: dict[str, Any],
) -> UnfinishedRecovery | Recovery | Refusal:
    """Another backup, or another first server, needs a new plan."""
    from zkprov.live.line import working
    from zkprov.operations.restore.plan import why_name_needed
    from zkprov.operations.restore.progress import is_first_dead, without_dead
    from zkprov.operations.restore.source import is_other_source

    recovery = begun.recovery
    restore = begun.recovery.restored_from
    if is_other_source(recovery, name, fetched, given["data_of"]):
        return _plan(ensemble, name or restore.backup.name, fetched, attested, given, begun)
    if is_first_dead(recovery, attested):
        folder = Path(restore.folder) if restore.folder else None
        same_part = given | {"data_of": restore.backup.host}
        return _plan(ensemble, restore.backup.name, folder, attested, same_part, begun)
    if restore.served and not begun.moving and _is_unnamed_yes(name, given):
        return why_name_needed(recovery.command, recovery)
    if not attested.dead and not attested.wiped:
        return begun
    with working("checking the hosts"):
        return without_dead(begun, ensemble.whole_survey(), attested)


def _plan(
    ensemble: Ensemble,
    name: str | None,
    fetched: Path | None,
    attested: Attested,
    given: dict[str, Any],
    replaces: UnfinishedRecovery | None = None,
) -> Recovery | Refusal:
    from zkprov.live.line import working
    from zkprov.model.repair.recovery import Recovery
    from zkprov.operations.restore.plan import why_name_needed
    from zkprov.operations.restore.request import look
    from zkprov.operations.restore.source import read_backup
    from zkprov.operations.restore.wish import OTHER_HISTORY, RestoreRequest

    with working("checking the backup"):
        content = read_backup(ensemble, name, fetched, given["data_of"])
    request = RestoreRequest(content, attested, OTHER_HISTORY in given["accepted"], given["data_of"], replaces)
    with working("checking the hosts"):
        made = look(ensemble, request)
    if isinstance(made, Recovery) and made.restored_from.served and _is_unnamed_yes(name, given):
        return why_name_needed(request.command, made)
    return made


def _show(made: Recovery | UnfinishedRecovery, ensemble: Ensemble, *, wait: bool) -> None:
    from zkprov.model.repair.recovery import Recovery
    from zkprov.operations.restore.first_host import lacking_notes
    from zkprov.operations.restore.plan import needs_sending

    begun = None if isinstance(made, Recovery) else made
    recovery = made if isinstance(made, Recovery) else made.recovery
    restore = recovery.restored_from
    first = recovery.host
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
        say(f"  lost      {gone}")
    if begun is not None and not begun.restored:
        notes += lacking_notes(ensemble.inventory_host(first), restore.taken)
    for note in notes:
        say(f"  note      {note}")
    steps = []
    if needs_sending(restore, first) and not is_moving:
        steps.append(f"copy the backup to {first}")
    if begun is None or not begun.moved:
        steps.append(f"stop {', '.join(recovery.hosts)}, and move the data aside")
    steps.append(f"start {first} as the only member, with the data of the backup")
    show_steps(steps, recovery, ensemble, wait=wait)
