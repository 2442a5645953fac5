"""Finds the run that must end before another change can begin."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.engine.handler import Handler
from zkprov.engine.journal.store import Journal, Run
from zkprov.model.errors import BadInput, BusyError, ZkprovError
from zkprov.model.suggestion import Verb
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.run_state import State
from zkprov.plan.step_kinds import PASSIVE, RECONFIGURING, StepKind

LEAVE_STARTABLE = RECONFIGURING | PASSIVE | {StepKind.RETURN, StepKind.REFILL}
"""Steps that leave the data and the release of their server as they are, wherever they are interrupted.

The return of a member leaves either the leader's data, or a disk that the rules of a start refuse.
"""


def find_open_run(
    survey: Survey | None, journal: Journal, ensemble: str, handlers: Mapping[str, Handler]
) -> OpenRun | None:
    """The run that `resume` would continue; None if there is none.

    The ledger knows it. This machine's journal counts if no member shows the ledger, or if the run began without a quorum.
    """
    ledger = ledger_of(survey) if survey is not None else None
    record = _last_unfinished(journal, ensemble)
    if record is not None and (ledger is None or begins_without_quorum(record.kind, handlers)):
        is_running = journal.with_actual_state(record).state is State.RUNNING
        return OpenRun(run=record.id, step=record.head, who=record.who, running=is_running)
    return ledger.open_run if ledger is not None else None


def _last_unfinished(journal: Journal, ensemble: str) -> Run | None:
    return next(iter(journal.unfinished(ensemble)), None)


def begins_without_quorum(kind: str, handlers: Mapping[str, Handler]) -> bool:
    """Whether runs of this kind rely on the journal, so that the ledger may not know them."""
    return kind in handlers and handlers[kind].create_quorumless_run is not None


def find_quorumless_run(journal: Journal, ensemble: str, handlers: Mapping[str, Handler]) -> Run | None:
    """The last unfinished run of this machine, if it began without a quorum."""
    record = _last_unfinished(journal, ensemble)
    if record is None or not begins_without_quorum(record.kind, handlers):
        return None
    return record


def names_another_run(requested_id: str, run_id: str) -> bool:
    """Whether the operator has named a run other than `run_id`. `requested_id` is empty if no run was named."""
    return requested_id not in ("", run_id)


def open_run_error(run: OpenRun, place: str = "") -> BusyError:
    """The error for a command that must wait until `run` has ended."""
    return BusyError(str(run), place=place, remedy=run.suggestions)


def not_aborted_error(record: Run, run_id: str) -> ZkprovError:
    """The error for an `abort` that has left this quorumless run alone, because of `--ledger-only` or another id in `run_id`."""
    remedy = (
        Verb.ABORT.suggest(record.id, purpose="ends it, and releases its hosts"),
        Verb.RESUME.suggest(record.id, purpose="continues it instead"),
    )
    run = f"run {record.id} ({record.kind})"
    if names_another_run(run_id, record.id):
        return BusyError(f"run {run_id} is not unfinished, but {run} is", remedy=remedy)
    problem = f"{run} is kept in this machine's journal and on the hosts, so it was not ended"
    return BadInput(problem, place="--ledger-only", remedy=remedy)


def idle_run_on(journal: Journal, holder: str | None, host: str, handlers: Mapping[str, Handler]) -> Run | None:
    """The run `holder`, which has the fence of `host`, if the server there may be started meanwhile; otherwise None.

    That is so if this machine knows that the run has stopped, needs a quorum, and was not working on that server's data or release.
    """
    record = journal.get_run(holder) if holder else None
    if record is None or begins_without_quorum(record.kind, handlers):
        return None
    if not 0 < record.head <= len(record.plan.steps):
        return None

    step = record.plan.steps[record.head - 1]
    is_among_changed = host in step.hosts and step.kind is not StepKind.REVOKE
    is_changing = is_among_changed or (host == step.host and step.kind not in LEAVE_STARTABLE)
    is_stopped = journal.with_actual_state(record).state is State.STOPPED
    return record if is_stopped and not is_changing else None
