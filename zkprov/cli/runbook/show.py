"""Prints runbooks: the steps of a run, the list of runs, and the timeline for each window."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING
from zoneinfo import ZoneInfo

import click

from zkprov.cli.common.suggested import typed_target
from zkprov.model.errors import StaleError
from zkprov.model.text.durations import duration_text
from zkprov.reports.text import console, table, table_of_names
from zkprov.reports.words import counted
from zkprov.runbooks.record import State

if TYPE_CHECKING:
    from zkprov.engine.journal.store import Journal
    from zkprov.runbooks.document import Runbook
    from zkprov.runbooks.preview import PlannedChange
    from zkprov.runbooks.record import RunbookRecord
    from zkprov.runbooks.select_run import Timeline


def record(found: RunbookRecord, book: Runbook, reboots: str = "") -> None:
    used = f", in {found.windows} windows" if found.windows > 1 else ""
    click.echo(f"Runbook {found.runbook} on {found.ensemble} (run {found.id} by {found.who}{used})")
    rows = [
        [str(n), s.name, s.verb, str(s.outcome), duration_text(s.worked_s) if s.began else "", s.said]
        for n, s in enumerate(found.steps, 1)
    ]
    table(console(), ["#", "step", "verb", "outcome", "took", "result"], rows, right=())
    if reboots:
        click.echo(f"rebooted: {reboots}")
    over = sum(s.outcome == "failed" for s in found.steps)
    headline = {
        "done": "done" + (f"; failed steps that were allowed to fail: {over}" if over else ""),
        "resting": f"waiting: {found.why}",
        "stopped": f"stopped: {found.why}",
        "failed": f"failed: {found.why}",
    }.get(str(found.state), str(found.state))
    click.echo(headline)
    if found.outside:
        click.echo(f"run outside its window: {found.outside}")
    sets = [f"--set={name}={value}" for name, value in book.given.items()]
    again = shlex.join(["zkprov", "runbook", "run", book.place, *sets]) + typed_target()
    following = {
        "resting": f"{again}    in the next window",
        "stopped": again,
        "failed": f"fix the cause, then: {again} --retry",
    }.get(str(found.state))
    if found.state is State.FAILED and found.exit_code == StaleError.exit_code:
        click.echo(f"next   restore what has changed since the plan, then: {again} --retry")
        click.echo(f"       or end an unfinished change with zkprov abort, then: {again}")
    elif following:
        click.echo(f"next   {following}")


def reboots_in(found: RunbookRecord, journal: Journal) -> str:
    """The hosts that the steps of a run have rebooted, in words; empty if there are none."""
    from zkprov.reports.run.reboots import reboots_of, reboots_text

    plans = dict.fromkeys(s.plan for s in found.steps if s.plan)
    return reboots_text([reboot for plan in plans for reboot in reboots_of(journal.events(plan))])


def listing(found: Sequence[RunbookRecord], reboots: Mapping[str, str]) -> None:
    """`reboots`: id of a run → the hosts that it rebooted."""
    if not found:
        click.echo("no runbook runs")
        return
    rows = [
        [
            datetime.fromtimestamp(r.began, UTC).strftime("%Y-%m-%d %H:%M"),
            r.runbook,
            r.ensemble,
            str(r.state),
            f"{r.shown_position} of {len(r.steps)}",
            r.who,
            r.id,
        ]
        for r in found
    ]
    head = ["began (UTC)", "runbook", "ensemble", "state", "at step", "by", "run"]
    table_of_names(console(), head, rows, right=())
    for r in found:
        # sentences are too long for the table
        rebooted = f"rebooted: {reboots[r.id]}" if reboots.get(r.id) else ""
        for said in (rebooted, r.why, r.outside and f"run outside its window: {r.outside}"):
            if said:
                click.echo(f"{r.id}  {said}")


def timeline(found: Timeline, book: Runbook) -> None:
    from zkprov.runbooks.select_run import reboots

    click.echo(
        f"{book.name}: {counted(len(book.steps), 'step')}; times in {book.zone}, durations as stated, measured or estimated"
    )
    rebooting = {s.name for s in book.steps if reboots(book, s)}
    shown = found.windows or (None,)
    for number, window in enumerate(shown):
        if window is not None:
            click.echo(
                f"\nwindow {number + 1}: {_local(window.opens, book.zone)} to {_local(window.closes, book.zone)}"
                f" ({duration_text(window.length_s)})"
            )
        for one in found.planned:
            if one.window == number:
                rests = "  … continues in the next window" if one.rests else ""
                takes = duration_text((one.ends - one.begins).total_seconds())
                begins, ends = (
                    at.astimezone(ZoneInfo(book.zone)).strftime("%H:%M:%S") for at in (one.begins, one.ends)
                )
                reboot = "; hosts reboot one at a time" * (one.name in rebooting)
                click.echo(f"  {begins} – {ends}  {one.name}  ({takes}{reboot}){rests}")
    if found.unplaced:
        first, *others = found.unplaced
        click.echo()
        if found.windows:
            click.echo(f"{first}: may not fit (estimate {duration_text(found.unplaced_s)})")
        else:
            click.echo(f"{first}: no window is left")
        if others:
            click.echo(f"  the steps after it then do not run: {', '.join(others)}")


def planned_changes(found: Sequence[PlannedChange], book: Runbook | None = None) -> None:
    """Print what the plan of each change would be now, and each refusal. With `book`, also the hooks."""
    from zkprov.operations.hook_checks import hooks_text
    from zkprov.reports.text import show_refusal

    steps = book.steps if book else ()
    folders = {s.name: Path(str(s.values["playbooks"])) for s in steps if "playbooks" in s.values}
    if found:
        click.echo("\nplans for the present state of the ensemble")
    for change in found:
        if change.refusal is not None:
            click.echo(f"  {change.name}: refused")
        elif change.after:
            click.echo(f"  {change.name}: planned after {change.after}")
        else:
            click.echo(f"  {change.name}: {counted(change.steps, 'step') if change.steps else 'nothing to do'}")
            for number, title in enumerate(change.titles, 1):
                click.echo(f"    {number}  {title}")
        if (folder := folders.get(change.name)) and change.steps:
            click.echo(f"    {hooks_text(folder)}")
    for change in found:
        if change.refusal is not None:
            click.echo(err=True)
            show_refusal(change.refusal)


def _local(at: datetime, zone: str) -> str:
    return at.astimezone(ZoneInfo(zone)).strftime("%a %Y-%m-%d %H:%M %Z")
