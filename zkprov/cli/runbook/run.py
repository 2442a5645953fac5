"""Starts or continues a runbook, with its record, its lock and its signals."""

from __future__ import annotations

import contextlib
import os
import select
import shlex
import sys
import termios
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import click
import msgspec

from zkprov.cli.common.signal_handler import SignalHandler
from zkprov.cli.runbook.verbs import verbs
from zkprov.cli.running.notified_commands import from_any_folder
from zkprov.cli.running.run_command import open_journal
from zkprov.ensemble.operator import operator_name
from zkprov.live.area import can_redraw
from zkprov.model.errors import BusyError, InterruptedRun, StaleError, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.reports import terminal
from zkprov.reports.runbook_progress import following_change
from zkprov.reports.text import show_error
from zkprov.runbooks import select_run
from zkprov.runbooks.commands import zkprov
from zkprov.runbooks.document import Runbook
from zkprov.runbooks.lock import StillRunning, is_run, locked
from zkprov.runbooks.notify import AlreadyNotified, Scheduled
from zkprov.runbooks.preview import planned_changes
from zkprov.runbooks.record import Records, RunbookRecord, State
from zkprov.runbooks.runner import RunbookRunner
from zkprov.runbooks.select_run import Call, Timeline, UnfinishedChange, choose_run
from zkprov.system.clock import SystemClock
from zkprov.system.environment import for_zkprov
from zkprov.system.subprocesses import ProgramResult
from zkprov.system.subprocesses import run as run_child

say = partial(terminal.say, err=True)


def run_runbook(
    ctx: click.Context, book: Runbook, file: Path, read: Inventory, call: Call, *, who: str | None, quiet: bool
) -> RunbookRecord | None:
    """The record at the end; None if there is nothing to do. `quiet`: ask nothing. Raises `ZkprovError`."""
    name = operator_name(who)
    stopping = SignalHandler(give_up=False)
    with records_of(ctx) as records:
        folder = records.journal.path.parent / "runbooks"
        try:
            with locked(folder, book.name, read.ensemble, read.path, name) as lock:
                runner = RunbookRunner(
                    book, verbs(), records, target=("-i", read.path, "-E", read.ensemble), who=name, clock=SystemClock(),
                    stop=stopping.stop, say=say, folder=folder, locks=(lock,), waits=call.wait, heedless=bool(call.reason),
                    ask=_typed_answer if sys.stdin.isatty() and not (call.scheduled or quiet) else None,
                    follow=following_change if can_redraw(sys.stderr) else None,
                )  # fmt: skip
                record = choose_run(runner, file, read, call)
                return None if record is None else runner.run(record)
        except BusyError as busy:
            if not call.scheduled or isinstance(busy, UnfinishedChange):
                raise
            if isinstance(busy, StillRunning):
                raise AlreadyNotified(busy) from None
            say(f"{busy.problem}; nothing was started")
            return None
        except StaleError as changed:
            if call.scheduled and runner.window() is None:
                raise AlreadyNotified(changed) from None
            raise


@contextlib.contextmanager
def timer_call(ctx: click.Context, file: Path, *, scheduled: bool) -> Iterator[Scheduled]:
    """For a call by a timer: sends stored notifications, and notifies of errors that keep the runbook from running."""
    call = Scheduled(file, SystemClock(), say, from_any_folder)
    if not scheduled:
        yield call
        return
    with contextlib.suppress(ZkprovError), records_of(ctx) as records:
        call.send_unsent(records)
    try:
        yield call
    except click.exceptions.Exit:
        with contextlib.suppress(ZkprovError), records_of(ctx) as records:
            call.note_start(records)
        raise
    except Exception as error:
        problem = error.problem if isinstance(error, AlreadyNotified) else error
        fresh = True
        try:
            with records_of(ctx) as records:
                fresh = call.notify_blocked(records, problem)
        except ZkprovError:
            call.blocked_without_journal(problem)
        if not isinstance(error, AlreadyNotified):
            raise
        if fresh:
            show_error(error.problem)


def _typed_answer(first: bool) -> bool | None:
    """The answer that was typed at the terminal; None if there is none yet.

    This does not wait, so that a signal or an approval from elsewhere is noticed. `first`: discard what was
    typed before the question.
    """
    stdin = sys.stdin.fileno()
    if first:
        termios.tcflush(stdin, termios.TCIFLUSH)
    if os.tcgetpgrp(stdin) != os.getpgrp() or not select.select([stdin], [], [], 0)[0]:
        return None
    said = os.read(stdin, 1024).decode(errors="replace").strip().lower()
    return True if said in ("y", "yes") else False if said in ("n", "no") else None


@contextlib.contextmanager
def records_of(ctx: click.Context) -> Iterator[Records]:
    with open_journal(ctx, create=True) as journal:
        yield Records(journal)


def with_killed_runs_stopped(records: Records, found: list[RunbookRecord]) -> list[RunbookRecord]:
    """The records, with runs shown as stopped if their process was killed, which could not record that itself."""
    folder = records.journal.path.parent / "runbooks"
    killed = {
        r.id for r in found if r.state is State.RUNNING and not is_run(folder, r.runbook, r.ensemble, r.inventory)
    }
    why = "killed; its timer continues it, or zkprov runbook run"
    return [msgspec.structs.replace(r, state=State.STOPPED, why=why) if r.id in killed else r for r in found]


def timeline_of(ctx: click.Context, book: Runbook, read: Inventory | None) -> Timeline:
    """When each step would run, with the durations from this machine's journal, and the plans of its changes."""
    with open_journal(ctx) as journal:
        journal_path = journal.path
        found = select_run.timeline_of(book, verbs(), journal, read, datetime.now(UTC))
    if read is None:
        return found
    stopping = SignalHandler(give_up=False, first="nothing was changed")

    def run(words: list[str]) -> ProgramResult:
        command = zkprov(words, journal_path)
        environment = for_zkprov(os.environ)
        ended = run_child(command, stop=stopping.stop, environment=environment, show=False, zkprov_command=words[0])
        if stopping.stop.is_set():
            again = f"zkprov runbook run --dry-run {shlex.quote(book.place)}"
            raise InterruptedRun("stopped by a signal", remedy=again)
        return ended

    changes = planned_changes(book, verbs(), ("-i", read.path, "-E", read.ensemble), run)
    return msgspec.structs.replace(found, changes=changes)
