"""The common part of all commands that run something: signals, journal, progress and result."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.ci_reports import current
from zkprov.cli.common.confirm import confirm_run
from zkprov.cli.common.options import LOCK_TIMEOUT, UNTIL
from zkprov.cli.common.output import print_json, show
from zkprov.cli.common.suggested import completed_result, typed_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.model.errors import BadInput, ZkprovError

if TYPE_CHECKING:
    from zkprov.engine.journal.events import Event
    from zkprov.engine.journal.result import Result
    from zkprov.engine.journal.store import Journal
    from zkprov.engine.runner import Runner
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.plan.plan import Plan


def run_with_journal(
    ctx: click.Context,
    ensemble: Ensemble,
    work: Callable[[Runner], Result | None],
    given: Mapping[str, Any],
    plan: Plan | None = None,
) -> int | None:
    """Call `work` with a runner, and print its result. Returns the exit code; None if there was nothing to do.

    `given`: the typed options, of which `--output`, `--events`, `--yes` and `--as` are used if the command has them.
    """
    from zkprov.engine.runner import Runner
    from zkprov.ensemble.operator import operator_name
    from zkprov.operations.registry import HANDLERS

    around = surroundings()
    reports = current()
    with (
        open_journal(ctx, create=True) as journal,
        event_lines(given.get("events")) as lines,
        around.progress() as progress,
    ):
        stopping = around.stop_signal(again=f"zkprov resume{typed_target()}")
        readers: list[Callable[[Event], None]] = [progress, *([lines] if lines else [])]
        readers += [reports.account] if reports else []
        runner = Runner(
            ensemble,
            journal,
            HANDLERS,
            who=operator_name(given.get("made_by")),
            clock=around.clock,
            stop=stopping.stop,
            readers=readers,
        )
        runner.lock_timeout_s = float(ctx.meta.get(LOCK_TIMEOUT, 0.0))
        # --yes cannot vouch for a run that the operator has not seen, so such a run must be named
        if sys.stdin.isatty() and not given.get("yes"):
            runner.acceptance.confirm = confirm_run
        runner.until = ctx.meta.get(UNTIL)
        stopping.last_acts = [runner.give_up, *([reports.cut_off] if reports else [])]
        try:
            result = _with_clients(work(runner), ensemble, journal)
        finally:
            runner.close()
    if result is None:
        return None
    if reports:
        reports.account.ended(result)
    try:
        _show_result(result, plan, given)
        sys.stdout.flush()
    except BrokenPipeError:
        # the program that read the output has ended; the journal and the exit code have the result
        nowhere = os.open(os.devnull, os.O_WRONLY)
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                os.dup2(nowhere, stream.fileno())
    return result.exit_code


def _show_result(result: Result, plan: Plan | None, given: Mapping[str, Any]) -> None:
    from zkprov.reports.documents import ChangeDocument
    from zkprov.reports.text import show_result

    if given.get("output") == "json":
        print_json(ChangeDocument(plan=plan, result=result))
    elif given.get("events") != "-":
        show(completed_result(result), show_result)


def _with_clients(result: Result | None, ensemble: Ensemble, journal: Journal) -> Result | None:
    """The result, with what it means for clients if a run has finished its change."""
    import msgspec

    from zkprov.operations.connect_string.after_change import clients_after
    from zkprov.plan.run_state import State

    if result is None or result.clients or result.state is not State.DONE or ensemble.stop.is_set():
        return result
    try:
        run = journal.get_run(result.run)
    except ZkprovError:
        return result
    return result if run is None else msgspec.structs.replace(result, clients=clients_after(ensemble, run.plan))


def journal_path(ctx: click.Context) -> Path:
    """The path from `--journal`, otherwise from `$ZKPROV_JOURNAL`, otherwise the default. Raises `BadInput`."""
    from zkprov.system.environment import chosen
    from zkprov.system.state_folder import default_path

    given = (ctx.find_root().obj or {}).get("journal") or chosen(os.environ, "ZKPROV_JOURNAL")
    return Path(given) if given else default_path()


def open_journal(ctx: click.Context, *, create: bool = False) -> contextlib.closing[Journal]:
    """The journal, for `with`. `create`: make the file if there is none."""
    return contextlib.closing(surroundings().journal(journal_path(ctx), create=create))


@contextlib.contextmanager
def event_lines(path: str | None) -> Iterator[Callable[[Event], None] | None]:
    import msgspec

    if path is None:
        yield None
        return
    try:
        stream = sys.stdout.buffer if path == "-" else Path(path).open("ab", buffering=0)  # noqa: SIM115 — closed below, but stdout is not
    except OSError as error:
        raise BadInput(
            f"cannot be written: {error.strerror}", place=path, remedy="name a writable file with --events"
        ) from None

    def write(event: Event) -> None:
        # the file is unbuffered, so that a full disk is reported now, and not again when the file is closed
        stream.write(msgspec.json.encode(event) + b"\n")
        stream.flush()

    try:
        yield write
    finally:
        if path != "-":
            stream.close()
