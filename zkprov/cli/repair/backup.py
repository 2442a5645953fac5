"""The command `backup`. Changes also make a backup before their first step, unless `--no-backup` is given."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.options import duration_option, operator_option, output_option
from zkprov.cli.common.output import print_document
from zkprov.cli.common.suggested import typed_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.common.target_options import ensemble_of, playbooks_option, target_options
from zkprov.cli.repair.backup_restore import restore
from zkprov.cli.running.change_command import exit_refused
from zkprov.cli.running.fleet_change import RememberingCommand, fleet_change
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.reports.backups import BackupDocument

host_option = click.option(
    "--host", "hosts", multiple=True, metavar="HOST", help="Only this host; repeatable.  [default: all]"
)

_say = partial(say, err=True)


@click.group()
def backup() -> None:
    """Create, list, verify, fetch or restore backups.

    A backup has the configuration and epochs of all members and the data of one. It stays on their hosts.
    """


@backup.command(cls=RememberingCommand)
@target_options()
@click.option(
    "--data-of", metavar="SERVER", help="Server whose data is saved (host name or id). [default: a follower in sync]"
)
@playbooks_option()
@operator_option
@output_option
@fleet_change()
@click.pass_context
def create(ctx: click.Context, /, data_of: str | None, made_by: str | None, output: str, **given: Any) -> None:
    """Back up now.

    No server is stopped or changed. Exit codes: 3 if the ensemble is unsafe and --data-of is missing, 4 if a host has too
    little disk space, or if no server serves clients: then configs and epochs are saved, and no data.
    """
    from zkprov.ensemble.operator import operator_name
    from zkprov.ensemble.surveys.watch import Watcher
    from zkprov.operations.backup.manage import create as make
    from zkprov.plan.plan import Refusal
    from zkprov.reports.backups import created
    from zkprov.reports.progress import showing_progress

    with ensemble_of(given) as ensemble, showing_progress("checking the ensemble") as meters:
        health = Watcher(ensemble, clients=False).watch_until_clear()
        ensemble.stop = (
            surroundings()
            .stop_signal(
                again=f"zkprov backup create{typed_target()}    also removes what this one left behind",
                first="removing the copied files",
            )
            .stop
        )
        made = make(ensemble, health, operator_name(made_by), data_of, meters)
    if isinstance(made, Refusal):
        exit_refused(made, output)
    else:
        _print(ctx, created(ensemble.inventory.ensemble, made), output)


@backup.command("list")
@target_options()
@output_option
@click.pass_context
def list_backups(ctx: click.Context, /, output: str, **given: Any) -> None:
    """List the backups on each host, newest first.

    Exit code 4: a host could not be read.
    """
    from zkprov.live.line import working
    from zkprov.operations.backup.manage import find
    from zkprov.reports.backups import listing

    with ensemble_of(given) as ensemble, working("listing the backups"):
        found = find(ensemble)
    _print(ctx, listing(ensemble.inventory.ensemble, found), output)


@backup.command()
@click.argument("name", required=False)
@target_options()
@host_option
@duration_option("--load-timeout", "2m", "Time for ZooKeeper to load the data, plus 1 s for each 5 MB.")
@output_option
@click.pass_context
def verify(
    ctx: click.Context, /, name: str | None, hosts: tuple[str, ...], load_timeout_s: float, output: str, **given: Any
) -> None:
    """Test whether a backup can be loaded.

    Without NAME, zkprov tests the newest backup that has data. Exit code 4: the backup is damaged.

    The host starts a temporary ZooKeeper with a copy of the backup, on loopback only. zkprov compares its last transaction,
    number of znodes and digest with the recorded ones. The test needs disk space and memory for a second server.
    """
    from zkprov.operations.backup.manage import choose_parts, find
    from zkprov.operations.backup.manage import verify as verified_ones
    from zkprov.reports.backups import verified
    from zkprov.reports.progress import showing_progress

    with ensemble_of(given) as ensemble, showing_progress("listing the backups") as meters:
        found = find(ensemble)
        parts = choose_parts(found, ensemble, name, hosts)
        done = verified_ones(ensemble, parts, load_timeout_s, _say, meters)
    _print(ctx, verified(ensemble.inventory.ensemble, done, found.unread), output)


@backup.command()
@click.argument("folder", metavar="DIR", type=click.Path(file_okay=False, path_type=Path))
@click.argument("name", required=False)
@target_options()
@host_option
@output_option
@click.pass_context
def fetch(
    ctx: click.Context, /, folder: Path, name: str | None, hosts: tuple[str, ...], output: str, **given: Any
) -> None:
    """Copy a backup to this machine.

    It is written to DIR/NAME/HOST, readable only by you, and its checksums are verified. Without NAME, zkprov copies the
    newest backup that has data.
    """
    from zkprov.operations.backup.manage import choose_parts, find
    from zkprov.operations.backup.manage import fetch as fetched_ones
    from zkprov.reports.backups import fetched
    from zkprov.reports.progress import showing_progress

    with ensemble_of(given) as ensemble, showing_progress("listing the backups") as meters:
        done = fetched_ones(ensemble, choose_parts(find(ensemble), ensemble, name, hosts), folder, _say, meters)
    _print(ctx, fetched(ensemble.inventory.ensemble, done), output)


backup.add_command(restore)


def _print(ctx: click.Context, document: BackupDocument, output: str) -> None:
    from zkprov.reports.backups import show

    print_document(document, output, partial(show, target=typed_target()))
    ctx.exit(0 if document.ok else 4)
