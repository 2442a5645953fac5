"""Finds the run that must end before another change can begin."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.engine.handler import Handler
from zkprov.engine.journal.store import Journal, Run
from zkprov.model.errors import BadInput, BusyError, ZkprovError
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.run_state import State
from zkprov.plan.step import RECONFIGURING, StepKind

LEAVE_STARTABLE = RECONFIGURING | {StepKind.SETTLE, StepKind.SEASON, StepKind.BACKUP}
"""Steps that leave the data and the release of their server as they are, wherever they are interrupted."""


def find_open_run(
    survey: Survey | None, journal: Journal, ensemble: str, handlers: Mapping[str, Handler]
) -> OpenRun | None:
    """The run that `resume` would continue; None if there is none.

    The ledger knows it. This machine's journal counts if no member shows the ledger, or if the run began without a quorum.
    """
    known = ledger_of(survey) if survey is not None else None
    mine = next(iter(journal.unfinished(ensemble)), None)
    if mine is None or (known is not None and not begins_without_quorum(mine.kind, handlers)):
        return known.open_run if known is not None else None
    running = journal.with_killed_stopped(mine).state is State.RUNNING
    return OpenRun(mine.id, mine.head, mine.who, running)


def begins_without_quorum(kind: str, handlers: Mapping[str, Handler]) -> bool:
    """Whether runs of this kind rely on the journal, so that the ledger may not know them."""
    return kind in handlers and handlers[kind].own_run is not None


def find_own_run(journal: Journal, ensemble: str, handlers: Mapping[str, Handler]) -> Run | None:
    """The last unfinished run of this machine, if it began without a quorum."""
    record = next(iter(journal.unfinished(ensemble)), None)
    return record if record is not None and begins_without_quorum(record.kind, handlers) else None


def unfinished(run: OpenRun, place: str = "") -> BusyError:
    """The error for a command that must wait until `run` has ended."""
    return BusyError(str(run), place=place, remedy="\n".join(f"{way}    {what}" for way, what in run.ways))


def not_aborted(own: Run, only: str) -> ZkprovError:
    """The error for an `abort` that has left the run `own` alone, because of `--ledger-only` or another id in `only`."""
    remedy = f"zkprov abort {own.id}    ends it, and releases its hosts\nzkprov resume {own.id}    continues it instead"
    if only not in ("", own.id):
        return BusyError(f"run {only} is not unfinished, but run {own.id} ({own.kind}) is", remedy=remedy)
    what = f"run {own.id} ({own.kind}) is kept in this machine's journal and on the hosts, so it was not ended"
    return BadInput(what, place="--ledger-only", remedy=remedy)


def idle_run_on(journal: Journal, holder: str | None, host: str, handlers: Mapping[str, Handler]) -> Run | None:
    """The run `holder`, which has the fence of `host`, if the server there may be started meanwhile; otherwise None.

    That is so if this machine knows that the run has stopped, needs a quorum, and was not working on that server's data or release.
    """
    record = journal.get_run(holder) if holder else None
    if record is None or begins_without_quorum(record.kind, handlers) or not 0 < record.head <= len(record.plan.steps):
        return None
    step = record.plan.steps[record.head - 1]
    is_changing = host == step.host and step.kind not in LEAVE_STARTABLE
    is_stopped = journal.with_killed_stopped(record).state is State.STOPPED
    return record if is_stopped and not is_changing and host not in step.hosts else None
