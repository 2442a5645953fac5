"""The command `runbook`."""

from __future__ import annotations

import getpass
import os
import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.config_file import VARIABLE, path_in_use
from zkprov.cli.common.options import operator_option, output_option, real_reason, with_options, yes_option_with
from zkprov.cli.common.output import print_json
from zkprov.cli.common.sudo_option import sudo_option
from zkprov.cli.common.suggested import target_option
from zkprov.cli.common.target_options import NoEnsemble, inventory_of, inventory_option
from zkprov.model.errors import BadInput
from zkprov.model.inventory.sources import joined_sources, sources_of
from zkprov.model.text.shell import shell_command

if TYPE_CHECKING:
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.runbooks.document import Runbook

file_argument = click.argument("file", metavar="FILE", type=click.Path(dir_okay=False, path_type=Path))
set_option = click.option(
    "--set", "values", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the runbook."
)
reason_option = click.option("--reason", default="", callback=real_reason, help="Reason, recorded with the run.")
runbook_target_options = with_options(
    inventory_option,
    target_option(
        "-E",
        "--ensemble",
        metavar="GROUP",
        help="Inventory group of the ensemble. [default: the runbook's, or ZKPROV_ENSEMBLE]",
    ),
    sudo_option,
    set_option,
)


@click.group()
def runbook() -> None:
    """Run maintenance steps in scheduled windows.

    A runbook is a YAML file with steps and maintenance windows. It runs unattended, and continues in the next window.
    """


@runbook.command()
@file_argument
@runbook_target_options
@click.option("--dry-run", is_flag=True, help="Show the timeline and plan the changes; change nothing.")
@click.option("--wait", is_flag=True, help="Wait for this window and the next ones, instead of exit 5 or 7.")
@click.option(
    "--scheduled",
    is_flag=True,
    help="For timers: exit 0 if there is nothing to do now, such as outside a window.",
)
@click.option("--retry", is_flag=True, help="Continue the last run with the step that failed.")
@click.option("--anew", is_flag=True, help="Give up the unfinished run and start with the first step.")
@click.option("--outside-window", is_flag=True, help="Ignore the window and the freeze dates; needs --reason.")
@yes_option_with("Never ask. Only an `approve` step asks; it then waits for `zkprov runbook approve`.")
@reason_option
@operator_option
@output_option
@click.pass_context
def run(
    ctx: click.Context, /, file: Path, values: tuple[str, ...], dry_run: bool, wait: bool, scheduled: bool, retry: bool,
    anew: bool, outside_window: bool, reason: str, made_by: str | None, output: str, **given: Any,
) -> None:  # fmt: skip
    """Run a runbook, or continue it where it stopped.

    Exit codes: 0 done; 5 outside its window, or already running; 6 the file changed since it started; 7 waiting for the next
    window, or interrupted. If a step fails, the exit code is that of the step.
    """
    from zkprov.cli.runbook.run import records_of, run_runbook, timer_call
    from zkprov.cli.runbook.show import reboots_in
    from zkprov.cli.runbook.show import record as shown
    from zkprov.runbooks.notify import receivers_of
    from zkprov.runbooks.select_run import Call

    if outside_window and not reason.strip():
        raise click.UsageError("--outside-window needs --reason")
    if retry and anew:
        raise click.UsageError("use --retry or --anew, not both")
    if scheduled and (retry or wait or outside_window):
        raise click.UsageError("--scheduled is for timers: leave --wait, --retry and --outside-window out")
    with timer_call(ctx, file, scheduled=scheduled and not dry_run) as call:
        call.book = book = book_of(file, values)
        if dry_run:
            _timeline(ctx, book, given, output)
            return
        call.read = read = inventory_for(book, given)
        receivers_of(book)  # a variable that names no receiver is reported before the first step
        how = Call(scheduled, retry, anew, wait, reason if outside_window else "")
        record = run_runbook(ctx, book, file, read, how, who=made_by, quiet=given["yes"] or output == "json")
        if record is None:
            ctx.exit(0)
        if output == "json":
            print_json(record)
        else:
            with records_of(ctx) as records:
                reboots = reboots_in(record, records.journal)
            shown(record, book, reboots)
        # waiting for the next window is normal for a timer; other exit codes need an operator
        ctx.exit(0 if scheduled and record.state == "resting" else record.exit_code or 0)


@runbook.command()
@click.argument("files", metavar="FILE…", nargs=-1, required=True, type=click.Path(dir_okay=False, path_type=Path))
@set_option
@click.pass_context
def validate(ctx: click.Context, files: tuple[Path, ...], values: tuple[str, ...]) -> None:
    """Check runbook files for errors.

    Each error has its file, line, key and remedy. zkprov contacts no server.
    """
    from zkprov.reports.text import show_error
    from zkprov.reports.words import counted

    worst = 0
    for file in files:
        try:
            book = book_of(file, values)
        except BadInput as error:
            show_error(error)
            worst = error.exit_code
        else:
            window = f", window {book.window.recurrence or 'once'} ({book.zone})" if book.window else ""
            click.echo(f"{file}: {book.name}: {counted(len(book.steps), 'step')}{window}: valid")
    ctx.exit(worst)


@runbook.command()
@file_argument
@click.argument("step")
@runbook_target_options
@click.option("--run", "run_id", metavar="ID", help="Answer only for this run. FILE and the inventory are not read.")
@click.option("--refuse", is_flag=True, help="Reject the step, which then fails.")
@reason_option
@operator_option
@click.pass_context
def approve(
    ctx: click.Context, /, file: Path, step: str, values: tuple[str, ...], refuse: bool, reason: str, made_by: str | None,
    run_id: str | None, **given: Any,
) -> None:  # fmt: skip
    """Approve the step for which a runbook waits.

    FILE is the runbook, and STEP is the name of its `approve` step.
    """
    from zkprov.cli.runbook.run import records_of
    from zkprov.ensemble.operator import operator_name
    from zkprov.runbooks.commands import typed
    from zkprov.runbooks.record import Approval

    book = None if run_id else book_of(file, values)
    if book is not None:
        read = inventory_for(book, given)
        asking = [s.name for s in book.steps if s.verb == "approve"]
        if step not in asking:
            known = f"name one of: {', '.join(asking)}" if asking else "this runbook needs no approval"
            raise BadInput(f"{step!r} is not a step that waits for approval", place=str(file), remedy=known)
    with records_of(ctx) as records:
        if book is None:
            runs = tuple(r for r in records.all() if r.id == run_id)
            which = run_id
        else:
            runs = records.of(book.name, read.ensemble, read.path)
            which = f"of {book.name} on {read.ensemble}"
        if not runs or not runs[0].awaits_approval(step):
            remedy = typed(["runbook", "status"], records.journal.path)
            raise BadInput(f"no run {which} waits for {step!r}", place=str(records.journal.path), remedy=remedy)
        last = runs[0]
        records.approve(Approval(last.id, step, operator_name(made_by), time.time(), not refuse, reason))
    planned = "".join(f", {s.name}: {s.said}" for s in last.steps if s.plan and s.verb == "plan")
    click.echo(f"{last.runbook}: {step} {'refused' if refuse else 'approved'} (run {last.id}{planned})")


@runbook.command()
@click.option("-E", "--ensemble", metavar="GROUP", help="Only runs of this ensemble.")
@click.option(
    "--last",
    "--limit",
    "limit",
    type=click.IntRange(1, 1000),
    metavar="N",
    default=10,
    show_default=True,
    help="Show only the newest N runs.",
)
@output_option
@click.pass_context
def status(ctx: click.Context, ensemble: str | None, limit: int, output: str) -> None:
    """List the runbooks that ran on this machine, and their state."""
    from zkprov.cli.runbook.run import records_of, with_killed_runs_stopped
    from zkprov.cli.runbook.show import listing, reboots_in
    from zkprov.runbooks.outbox import unsent

    with records_of(ctx) as records:
        found = with_killed_runs_stopped(records, [r for r in records.all() if ensemble in (None, r.ensemble)][:limit])
        waiting = len(unsent(records.journal))
        reboots = {r.id: reboots_in(r, records.journal) for r in found} if output == "text" else {}
    if output == "json":
        print_json(found)
    else:
        listing(found, reboots)
    if waiting:
        click.echo(f"notifications not delivered yet: {waiting}; the next `zkprov runbook run` sends them", err=True)


@runbook.command()
@file_argument
@runbook_target_options
@click.option("--print", "shown", is_flag=True, required=True, help="Print the files; zkprov does not install them.")
@click.option("--cron", is_flag=True, help="Print a line for /etc/cron.d instead of systemd units.")
@click.option("--user", help="User that runs the runbook. [default: you]")
@click.pass_context
def schedule(
    ctx: click.Context, /, file: Path, values: tuple[str, ...], shown: bool, cron: bool, user: str | None, **given: Any
) -> None:
    """Print a systemd timer that runs a runbook unattended.

    The timer starts zkprov often, and zkprov runs the steps only while a window is open. With --cron, print a line for cron.
    """
    from zkprov.runbooks import schedule as made
    from zkprov.runbooks.schedule import timer_environment
    from zkprov.runbooks.select_run import has_window
    from zkprov.system.environment import chosen, for_zkprov

    book = book_of(file, values)
    has_window(book)
    read = inventory_for(book, given)
    called = (
        [str(Path(sys.argv[0]).absolute())] if Path(sys.argv[0]).name == "zkprov" else [sys.executable, "-m", "zkprov"]
    )
    recorded = (ctx.find_root().obj or {}).get("journal") or chosen(os.environ, "ZKPROV_JOURNAL")
    words = [
        *called,
        # the commands that approve and show the run must find the same journal
        *(["--journal", os.path.abspath(recorded)] if recorded else []),  # noqa: PTH100
        "runbook",
        "run",
        str(file.absolute()),
        "-i",
        read.path,
        "-E",
        read.ensemble,
    ]
    words += [*(f"--set={one}" for one in values), "--scheduled"]
    user = user or getpass.getuser()
    # the timer's user may have another configuration file
    environment = timer_environment(for_zkprov(os.environ) | {VARIABLE: path_in_use(ctx) or os.devnull})
    unit = f"{book.name}-{read.ensemble}"
    if environment.withheld:
        names = ", ".join(environment.withheld)
        click.echo(f"warning: not printed, because they may be secret: {names}", err=True)
        click.echo(f"next   write them into {made.secrets_file(unit)} (mode 0600), as NAME='value' lines", err=True)
    if "SSH_AUTH_SOCK" in environment.plain:
        click.echo("warning: the ssh agent must still run when the timer does, or give ssh a key file", err=True)
    if shown_secrets := sorted(book.secret & book.given.keys()):
        click.echo(f"warning: ps will show the address in --set {', '.join(shown_secrets)}", err=True)
        click.echo("next   write `notify: {env: ZKPROV_NOTIFY}`, and set that variable", err=True)
    if book.notify is None:
        click.echo("warning: the runbook has no `notify`, so failed runs are not reported", err=True)
    if cron:
        folder = os.getcwd()  # noqa: PTH109 — it will run in the present folder
        click.echo(made.cron(words, folder, user, unit, environment), nl=False)
        return
    for name, text in made.systemd(unit, words, os.getcwd(), user, environment).items():  # noqa: PTH109
        click.echo(f"# /etc/systemd/system/{name}\n{text}")
    click.echo("# then: " + shell_command("systemctl enable --now zkprov-{}.timer", unit))


@runbook.command()
def schema() -> None:
    """Print the JSON Schema of runbooks, for editors.

    Editors read it with `# yaml-language-server: $schema=…` in the first line of a runbook.
    """
    from zkprov.cli.runbook.schemas import schemas

    click.echo(schemas()["runbook"], nl=False)


def book_of(file: Path, values: tuple[str, ...]) -> Runbook:
    """The runbook in the file. Raises `BadInput` with all of its errors."""
    from zkprov.cli.runbook.verbs import verbs
    from zkprov.runbooks.document import runbook as book
    from zkprov.runbooks.yaml_reader import read

    parameters = {}
    for one in values:
        name, equals, value = one.partition("=")
        if not equals:
            # the value is not shown, because it may be the address of a receiver
            raise click.UsageError("a value of --set has no name: write NAME=VALUE")
        parameters[name] = value
    return book(read(file), verbs(), datetime.now(UTC), parameters)


def inventory_for(book: Runbook, given: dict[str, Any]) -> Inventory:
    """The ensemble that the runbook runs on, with the absolute path of its inventory, which identifies a run.

    Raises `BadInput` if the runbook is for another ensemble.
    """
    import msgspec

    read = inventory_of({**given, "ensemble": given["ensemble"] or book.ensemble})
    if book.ensemble and read.ensemble != book.ensemble:
        raise BadInput(
            f"the runbook is for {book.ensemble}, not for {read.ensemble}",
            place=book.place,
            remedy=f"use -E {book.ensemble}, or remove `ensemble` from the runbook",
        )
    sources = [os.path.abspath(source) for source in sources_of(read.path)]  # noqa: PTH100 — Path does not take `..` out
    return msgspec.structs.replace(read, path=joined_sources(sources))


def _timeline(ctx: click.Context, book: Runbook, given: dict[str, Any], output: str) -> None:
    from zkprov.cli.runbook.run import timeline_of
    from zkprov.cli.runbook.show import planned_changes
    from zkprov.cli.runbook.show import timeline as shown

    try:
        read: Inventory | None = inventory_for(book, given)
    except NoEnsemble:
        if given["ensemble"]:
            raise
        read = None  # without an ensemble, there are no measured durations
    found = timeline_of(ctx, book, read)
    if output == "json":
        print_json(found)
    else:
        shown(found, book)
        planned_changes(found.changes, book)
    # a refusal is about the present state, not about the window, so it does not count here
    ctx.exit(4 if found.unplaced else 0)
