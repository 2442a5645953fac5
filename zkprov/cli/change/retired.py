"""The command `retired`. Surveys include removed servers until an operator confirms what happened to their disks."""

from __future__ import annotations

from typing import Any

import click

from zkprov.cli.common.options import output_option, real_reason
from zkprov.cli.common.output import print_json
from zkprov.cli.common.suggested import completed, typed_target
from zkprov.cli.common.target_options import ensemble_of, target_options


@click.group()
def retired() -> None:
    """List removed servers; confirm that disks are wiped.

    zkprov keeps checking the address of a removed server until it is cleared, in case the server returns (R7).
    """


@retired.command("list")
@target_options()
@output_option
def list_retired(output: str, **given: Any) -> None:
    """List removed servers, and where their data is."""
    from zkprov.checks.cluster.newcomers import invalid_entries
    from zkprov.checks.cluster.topology import topology_of
    from zkprov.engine.journal.events import rfc3339
    from zkprov.model.survey.ledger_entries import GONE, how_to_clear
    from zkprov.model.text.printable import printable
    from zkprov.reports.text import console, labelled, lines, table
    from zkprov.reports.words import commented

    with ensemble_of(given) as ensemble:
        invalid = invalid_entries(topology_of(ensemble.survey()))
        found = ensemble.retired
    for path in (path for path in invalid if path.startswith("/zkprov/retired/")):
        click.echo(f"warning: {printable(path)} is invalid, and is not used", err=True)
        click.echo(f"next   {commented(completed(how_to_clear(path)))}", err=True)
    if output == "json":
        print_json(found)
        return
    if not found:
        click.echo("no removed servers")
        return
    rows = [[r.id, r.host, rfc3339(r.since_ms / 1000), r.fate] for r in found]
    table(console(), ["id", "host", "since", "fate"], rows)
    more = [f"{r.id}: {'; '.join(filter(None, (r.where, r.reason)))}" for r in found if r.where or r.reason]
    lines(["", *more] if more else [])
    following = []
    if left := next((r for r in found if r.fate not in GONE), None):
        attest = f"zkprov retired attest {left.id} --wiped --reason …{typed_target()}"
        following.append(f"{attest}  after you have deleted its data: then the id can be used again")
    if gone := next((r for r in found if r.fate in GONE), None):
        following.append(f"zkprov retired clear {gone.id}{typed_target()}  removes this entry; no server is changed")
    labelled(console(), [("next", text) for text in following])


@retired.command()
@click.argument("server_id", metavar="ID", type=click.IntRange(0))
@target_options()
def clear(server_id: int, **given: Any) -> None:
    """Forget a removed server, so that its id can be used again.

    ID is the id of the server. First confirm what happened to its disk with `zkprov retired attest`.
    """
    from zkprov.operations.remove_node.attest import clear_retired

    with ensemble_of(given) as ensemble:
        was_valid = clear_retired(ensemble, server_id)
    if was_valid:
        click.echo(f"{ensemble.inventory.ensemble}: server {server_id} is no longer listed; its id can be used again")
    else:
        click.echo(f"{ensemble.inventory.ensemble}: the invalid entry about server {server_id} is deleted")


@retired.command()
@click.argument("server_id", metavar="ID", type=click.IntRange(0))
@target_options()
@click.option("--destroyed", "fate", flag_value="destroyed", help="The disk no longer exists.")
@click.option("--wiped", "fate", flag_value="wiped", help="The disk is empty, and the host may use the id again.")
@click.option("--reason", required=True, callback=real_reason, help="How you know it.")
def attest(server_id: int, fate: str | None, reason: str, **given: Any) -> None:
    """Confirm that the disk of a removed server is gone or wiped.

    ID is the id of the server. zkprov looks for its data, and refuses if the data is still there. If zkprov cannot read
    the host, it accepts your statement.
    """
    from zkprov.operations.remove_node.attest import attest_retired

    if fate is None:
        raise click.UsageError("add --destroyed or --wiped")
    with ensemble_of(given) as ensemble:
        seen = attest_retired(ensemble, server_id, fate, reason)
    click.echo(f"{ensemble.inventory.ensemble}: the disk of server {server_id} is recorded as {fate}\n  {seen}")
    click.echo(f"next   zkprov retired clear {server_id}{typed_target()}  # forgets the server")
