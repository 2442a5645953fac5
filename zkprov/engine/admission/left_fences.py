"""Recognizes the fences of runs that have ended. A run leaves its fence on a host that it cannot reach."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.engine.admission.open_run import begins_without_quorum
from zkprov.engine.handler import Handler
from zkprov.engine.journal.store import Journal
from zkprov.hosts.host import Host
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError
from zkprov.model.repair.recovery import FENCE, RESTORE_FENCE
from zkprov.model.suggestion import Suggestions
from zkprov.model.survey.facts import Survey
from zkprov.model.text.shell import shell_command
from zkprov.plan.run_state import OPEN_STATES


def continuation_without_plan(holder: str, handlers: Mapping[str, Handler]) -> Suggestions:
    """How to continue the run `holder` if it has no plan; otherwise empty. The id of such a run begins with its command."""
    command, dash, _ = holder.partition("-")
    if not dash or command not in handlers:
        return ()
    continuation = handlers[command].continue_command
    return (continuation,) if continuation else ()


def is_rebuild(holder: str) -> bool:
    """Whether the run `holder` is a recovery or a restore. Only the machine where it began knows whether it has ended."""
    return holder.startswith((FENCE, RESTORE_FENCE))


def remedy_of_unknown_run(holder: str, name: str) -> str:
    """What to do about the fence of a run that neither the ledger nor this machine's journal knows."""
    abort = shell_command("zkprov abort {}", holder)
    return (
        f"if run {holder} is unfinished on another machine, continue or abort it there\n"
        f"if it is certainly over, release {name}: {abort}"
    )


def last_attempt_of_ended(
    holder: str, survey: Survey | None, journal: Journal, handlers: Mapping[str, Handler]
) -> int | None:
    """The last attempt of the run `holder`, if that run has certainly ended; otherwise None.

    The ledger knows only its last run. A run that began without a quorum may be unfinished in another machine's journal.
    """
    ledger = ledger_of(survey) if survey is not None else None
    open_run = ledger.open_run if ledger else None
    ended_run = ledger.ended_run if ledger else None
    if continuation_without_plan(holder, handlers):
        return None
    if open_run is not None and open_run.run == holder:
        return None

    attempts = []
    if record := journal.get_run(holder):
        if record.state not in OPEN_STATES:
            attempts.append(record.attempt)
        elif begins_without_quorum(record.kind, handlers):
            return None
    if ended_run is not None and ended_run.run == holder:
        attempts.append(ended_run.attempt)
    return max(attempts, default=None)


def holder_after_release(
    host: Host, survey: Survey | None, journal: Journal, handlers: Mapping[str, Handler]
) -> str | None:
    """Removes the fence of a run that has ended. Returns the run that has the host then.

    If the same plan was applied again meanwhile, its later attempt keeps the fence.
    """
    holder = host.fence.held_by()
    if not holder:
        return holder
    attempt = last_attempt_of_ended(holder, survey, journal, handlers)
    if attempt is None:
        return holder
    with contextlib.suppress(BusyError):
        host.fence.release(FenceHolder(holder, attempt))
    return host.fence.held_by()
