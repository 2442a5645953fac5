"""Finds the unfinished run of the ledger, and ends the runs that only this machine's journal still has as unfinished."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from zkprov.engine.handler import Handler
from zkprov.engine.preconditions.open_run import begins_without_quorum
from zkprov.engine.resume.ledger_run import Acceptance
from zkprov.engine.resume.run_origin import journal_version_of
from zkprov.engine.run.active_run import RunContext
from zkprov.ensemble.ledger.store import Ledger, RunDocument
from zkprov.plan.run_state import OPEN_STATES, State


class _Runner(RunContext, Protocol):
    handlers: Mapping[str, Handler]
    acceptance: Acceptance


def reconcile_with_ledger(runner: _Runner, ledger: Ledger) -> RunDocument | None:
    """Brings the journal up to date with the ledger. Returns the run that must be resumed or aborted; None if there is none."""
    last_run = ledger.read_run()
    open_run = None if last_run is None else _run_to_continue(runner, last_run, ledger)

    for record in runner.journal.unfinished(runner.ensemble.inventory.ensemble):
        if open_run is not None and record.id == open_run.run:
            continue
        if open_run is not None and not runner.acceptance.is_known(open_run, ledger):
            # Any client could have written `open_run` over the entry of the journal's run. So that run may not have ended.
            continue

        if last_run is not None and last_run.run == record.id:
            # another machine has ended this run
            runner.journal.finish(record.id, last_run.state, runner.clock.now())
        elif not begins_without_quorum(record.kind, runner.handlers):
            # this run never reached the ledger, or a later run has replaced it there
            runner.journal.finish(record.id, State.ABORTED, runner.clock.now())
    return open_run


def _run_to_continue(runner: _Runner, last_run: RunDocument, ledger: Ledger) -> RunDocument | None:
    """The last run of the ledger, unless it has certainly ended."""
    if last_run.state in OPEN_STATES:
        return last_run
    if last_run.state is State.DONE and not ledger.is_run_trusted(runner.ensemble.credentials.identities):
        # Any client could have written "done". If the journal has the run as unfinished, it continues at the journal's step.
        return journal_version_of(last_run, runner.journal.get_run(last_run.run))
    return None
