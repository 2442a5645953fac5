"""What every run needs to change an ensemble: a session that can write, and the lock."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple, Protocol

from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.checks.gates.configuration import unchangeable_config
from zkprov.checks.topology.topology import topology_of
from zkprov.engine.journal.event_kinds import Fixing, WaitingForLock
from zkprov.engine.journal.events import Events
from zkprov.engine.run.active_run import RunContext
from zkprov.engine.run.texts import paused_text
from zkprov.ensemble import lock
from zkprov.ensemble.ledger.requests import PATIENCE_S
from zkprov.ensemble.ledger.store import LOCK, Ledger
from zkprov.ensemble.servers.protocol import SESSION_S
from zkprov.ensemble.write.write_session import acting_session
from zkprov.model.errors import BusyError
from zkprov.model.suggestion import Verb
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import lock_holder_name
from zkprov.model.survey.server_settings import shortest_session_s
from zkprov.plan.run_state import OPEN_STATES

if TYPE_CHECKING:
    from kazoo.client import KazooClient


WAIT_S = SESSION_S * 2
"""How long the lock of a killed run may last, unless the servers prolong sessions."""
LONGEST_WAIT_S = 600.0
"""A longer wait for the lock needs `--lock-timeout`."""
MOST_ZNODES = 5
"""How many znodes a message names."""


class _Locking(RunContext, Protocol):
    lock_timeout_s: float

    def share_runs(self, access: WriteAccess) -> None: ...


class WriteAccess(NamedTuple):
    """A session that can change the ensemble."""

    client: KazooClient
    ledger: Ledger
    survey: Survey
    """The survey by which the session has found the members."""


@contextlib.contextmanager
def open_write_access(context: RunContext, survey: Survey) -> Iterator[WriteAccess]:
    """Opens a session for this block. Raises `NotHealthyError` if no member serves."""
    with acting_session(context.ensemble, survey, context.stop) as client:
        static_config = unchangeable_config(topology_of(survey))
        ledger = Ledger.of(context.ensemble, client, context.stop, static_config)
        # after a change of leader, no write succeeds until a quorum has the data
        with ledger.patient_for(PATIENCE_S + time_for_data_s(context.ensemble.surveys.data_size())):
            yield WriteAccess(client, ledger, survey)


@contextlib.contextmanager
def locked(
    runner: _Locking, access: WriteAccess, run: str, *, begins: bool = False, ignore_pause: bool = False
) -> Iterator[None]:
    """Takes the lock. If another run has it, this waits until a dead run would have lost it, or for `--lock-timeout`.

    `begins`: this is a new run. Without `--lock-timeout`, it does not wait for an unfinished run. It waits only for a run that
    begins now, or that was killed before it began and whose lock ends with its session.
    `ignore_pause`: continue to wait although changes are paused
    """
    # the journal gets no event, because nothing has begun
    events = Events(run, runner.clock.now, runner.display_readers)
    ledger = access.ledger
    killed_run_s = _killed_runs_lock_s(access.survey)
    limit_s = max(killed_run_s, runner.lock_timeout_s)
    if begins and runner.lock_timeout_s:
        limit_s = runner.lock_timeout_s

    def while_waiting(holder: str, left_s: float) -> None:
        if not ignore_pause:
            check_not_paused(ledger)
        if begins and not runner.lock_timeout_s:
            last_run = ledger.read_run()
            if last_run is not None and last_run.state in OPEN_STATES:
                raise lock.busy_with(holder, LOCK)
        events.emit(WaitingForLock(holder=holder, left_s=round(left_s, 1), of_s=limit_s))

    ledger.lock(lock_holder_name(runner.who, run), limit_s, runner.stop, while_waiting)
    try:
        if corrected := ledger.restrict_acls(runner.ensemble.credentials.identities):
            events.emit(Fixing(what=_corrected_acls_text(corrected)))
        yield
    finally:
        runner.share_runs(access)
        ledger.unlock()


def _corrected_acls_text(znodes: Sequence[str]) -> str:
    names = ", ".join(znodes[:MOST_ZNODES])
    if len(znodes) > MOST_ZNODES:
        names += ", …"
    return f"closed {names} to other clients, which could write there until now"


def _killed_runs_lock_s(survey: Survey) -> float:
    """How long the lock of a killed run may last. Servers prolong its session to their `minSessionTimeout`."""
    # a session expires up to one tick late, and a tick is usually half of that timeout
    return min(max(WAIT_S, 2 * shortest_session_s(survey)), LONGEST_WAIT_S)


def check_not_paused(ledger: Ledger) -> None:
    """Raises `BusyError` while the ensemble is paused."""
    reason = ledger.paused()
    if reason is not None:
        raise paused_error(reason)


def paused_error(reason: str) -> BusyError:
    """The error for a change of an ensemble that is paused."""
    unpause = Verb.UNPAUSE.suggest(purpose="when the reason no longer applies")
    return BusyError(paused_text(reason), remedy=unpause)
