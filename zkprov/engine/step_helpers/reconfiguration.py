"""Calls `reconfigure` for a step or an undo: records the request, reports it, and waits for its outcome."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.verdict import failed_gate
from zkprov.engine.journal.event_kinds import Acting, Answered, Undoing
from zkprov.engine.run.doors.reconfig import (
    Admitting,
    Change,
    Leaving,
    Moving,
    Promoting,
    ReconfigReason,
    VoteBack,
    reconfigure,
)
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.signals import signal_error
from zkprov.engine.step_helpers.intent import record_intent_and_confirm_survey
from zkprov.engine.step_helpers.uncommitted_reconfig import unblock_if_reconfig_is_stuck
from zkprov.ensemble.write import reconfig
from zkprov.model.cluster.members import Members
from zkprov.model.errors import StaleError
from zkprov.model.suggestion import ABORT, STATUS, Verb
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun


PLAN_AGAIN = Verb.ABORT.suggest(purpose="then plan the change again")


GatedReason = Admitting | Promoting | Leaving | Moving | VoteBack
"""The reasons that rest on a survey which has passed the gates."""


class _SurveyOutdated(Exception):
    """The survey that has allowed a reconfig is too old, and another one does not confirm it."""


def live_of(health: Health) -> Members:
    """The configuration, which is known once all gates have passed."""
    assert health.topology.live is not None  # noqa: S101 - a gate fails without it
    return health.topology.live


def request_in_step(  # noqa: PLR0913 - the step, its act, and two options of the wait
    run: ActiveRun, step: Step, change: Change, because: GatedReason, *, deadline: float, watches_leader: bool = False
) -> reconfig.ReconfigReply | None:
    """Once the rule allows the reconfig, records the intent, and sends it. Pass the reply to `await_reconfig`.

    Returns None if nothing was sent, because the survey in `because` no longer holds. The step then asks its gates again.

    `deadline`: as in `record_intent_and_confirm_survey`
    `watches_leader`: whether the change may cost the ensemble its leader
    """

    def prepare() -> None:
        if not record_intent_and_confirm_survey(run, step, deadline, because.health):
            raise _SurveyOutdated
        if watches_leader:
            run.leader_watch.begin(run.plan.step_numbered(step.number), because.health.topology)
        announce_reconfig(run, change)

    try:
        return reconfigure(run.reconfigurer, change, because=because, prepare=prepare)
    except _SurveyOutdated:
        return None


def announce_reconfig(run: ActiveRun, change: Change) -> None:
    run.events.emit(Acting(what=str(change), from_config=change.live.version_hex))


def request_in_undo(
    run: ActiveRun, change: Change, because: ReconfigReason, prepare: Callable[[], object] = lambda: None
) -> reconfig.ReconfigReply:
    """Sends the reconfig of an undo, which must then read the outcome. Raises `InterruptedRun` after a signal."""

    def announce() -> None:
        prepare()
        run.events.emit(Undoing(what=str(change), from_config=change.live.version_hex))

    reply = reconfigure(run.reconfigurer, change, because=because, prepare=announce)
    run.events.emit(Answered(answer=str(reply.answer), why=reply.why))
    if run.stop.is_set():
        raise signal_error(remedy=(ABORT, Verb.RESUME.suggest(purpose="continues it instead")))
    return reply


def await_reconfig(run: ActiveRun, step: Step, outcome: reconfig.ReconfigReply) -> None:
    """Handles the reply to a reconfig. If the reply was lost, waits until the reconfig is decided.

    Raises `GateFailed` if ZooKeeper refused it.
    """
    run.events.emit(Answered(answer=str(outcome.answer), why=outcome.why))
    run.raise_after_signal()
    if outcome.answer is reconfig.ReconfigAnswer.UNKNOWN:
        unblock_if_reconfig_is_stuck(run, step, run.gates.take_survey())
        # This write is a barrier. ZooKeeper keeps the order of one session, so afterwards the lost request is done, or never will be
        run.record_intent(step)
    if outcome.answer is reconfig.ReconfigAnswer.REFUSED:
        raise GateFailed(failed_gate(Gate.RECONFIG, outcome.why, remedy=STATUS))


def agreement_text(live: Members, absent: int = 0) -> str:
    """`3 servers agree on config 100000074`. `absent`: how many members do not serve now."""
    count = len(live.servers) - absent
    if count > 1:
        return f"{count} servers agree on config {live.version_hex}"
    return f"1 server has config {live.version_hex}"


def members_changed(step: Step, live: Members) -> StaleError:
    """The error to raise if `live` is no configuration that the step begins with or leads to."""
    problem = f"the members are {live} instead of {step.before}: another client changed them"
    return StaleError(problem, remedy=PLAN_AGAIN)
