"""What every run needs to change an ensemble: a session that can write, and the lock."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple, Protocol

from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.configuration import unchangeable_list
from zkprov.engine.journal.event_kinds import Fixing, WaitingForLock
from zkprov.engine.journal.events import Events
from zkprov.engine.run.active_run import RunContext
from zkprov.engine.run.texts import paused_text
from zkprov.ensemble import lock
from zkprov.ensemble.ledger.requests import PATIENCE_S
from zkprov.ensemble.ledger.store import LOCK, Ledger
from zkprov.ensemble.servers import SESSION_S
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.ensemble.write.write_session import acting_session
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BusyError
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.server_settings import shortest_session_s
from zkprov.plan.run_state import OPEN_STATES

if TYPE_CHECKING:
    from kazoo.client import KazooClient


WAIT_S = SESSION_S * 2
LONGEST_WAIT_S = 600.0
"""A longer wait for the lock needs `--lock-timeout`."""


class _Locking(RunContext, Protocol):
    lock_timeout_s: float


class WriteAccess(NamedTuple):
    """A session that can change the ensemble."""

    client: KazooClient
    ledger: Ledger
    endpoints: tuple[HostPort, ...]
    """Where the members serve clients."""


@contextlib.contextmanager
def acting_on(context: RunContext, survey: Survey) -> Iterator[WriteAccess]:
    """Opens a session for this block. Raises `NotHealthyError` if no member serves."""
    with acting_session(context.ensemble, survey, context.stop) as client:
        fixed = unchangeable_list(topology_of(survey))
        ledger = Ledger.of(context.ensemble, client, context.stop, fixed)
        # after a change of leader, no write succeeds until a quorum has the data
        with ledger.patient_for(PATIENCE_S + time_for_data_s(context.ensemble.size)):
            yield WriteAccess(client, ledger, endpoints_of(survey))


@contextlib.contextmanager
def locked(
    runner: _Locking, ledger: Ledger, run: str, *, begins: bool = False, ignore_pause: bool = False
) -> Iterator[None]:
    """Takes the lock. If another run has it, this waits until a dead run would have lost it, or for `--lock-timeout`.

    `begins`: this is a new run. Without `--lock-timeout`, it does not wait for an unfinished run, only for one that begins now, or that
    was killed before it began and whose lock ends with its session.
    """
    # the journal (the first reader) gets no event, because nothing has begun
    events = Events(run, runner.clock.now, runner.readers[1:])
    wait_s = _killed_runs_lock_s(runner.ensemble.last)
    limit_s = runner.lock_timeout_s or wait_s if begins else max(wait_s, runner.lock_timeout_s)

    def meanwhile(holder: str, left_s: float) -> None:
        if not ignore_pause:
            not_paused(ledger)
        if begins and not runner.lock_timeout_s:
            standing = ledger.read_run()
            if standing is not None and standing.state in OPEN_STATES:
                raise lock.busy_with(holder, LOCK)
        events.emit(WaitingForLock(holder=holder, left_s=round(left_s, 1), of_s=limit_s))

    ledger.lock(f"{runner.who} run {run}", limit_s, runner.stop, meanwhile)
    try:
        if opened := ledger.close_to_others(runner.ensemble.identities):
            what = f"any client could write {', '.join(opened[:5])}{', …' * (len(opened) > 5)}; the ACLs are corrected"
            events.emit(Fixing(what=f"{what}. Check the content: zkprov status, zkprov retired list"))
        yield
    finally:
        runner.ensemble.forget_survey()
        ledger.unlock()


def _killed_runs_lock_s(survey: Survey | None) -> float:
    """How long the lock of a killed run may last. Servers prolong its session to their `minSessionTimeout`."""
    session_s = shortest_session_s(survey) if survey is not None else 0.0
    # a session expires up to one tick late, and a tick is usually half of that timeout
    return min(max(WAIT_S, 2 * session_s), LONGEST_WAIT_S)


def not_paused(ledger: Ledger) -> None:
    """Raises `BusyError` while the ensemble is paused."""
    reason = ledger.paused()
    if reason is not None:
        raise paused(reason)


def paused(reason: str) -> BusyError:
    """The error for a change of an ensemble that is paused."""
    return BusyError(paused_text(reason), remedy="zkprov unpause  when the reason no longer applies")
