"""Undoes the steps of a joiner that has no vote (R11): removes it from the configuration, stops it, moves its data aside."""

from __future__ import annotations

from zkprov.engine.handler import UndoCause
from zkprov.engine.journal.event_kinds import Answered, Undoing
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.engine.steps.undo import config_line_of
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.model.cluster.members import Members
from zkprov.model.errors import InterruptedRun, NotHealthyError, UnreachableError
from zkprov.model.suggestion import ABORT, RESUME, Suggestion
from zkprov.plan.step import Step, StepKind

TRIES = 3
"""How often the removal of a joiner is requested."""


def undo_joiner(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Returns what was undone, in words; None if the joiner is a voter."""
    if not _remove_unless_voter(run, step):
        return None

    host = run.ensemble.host(step.host)
    try:
        has_our_fence = host.fence.held_by() == run.plan.id
    except UnreachableError as error:
        if cause is not UndoCause.ABORT:
            raise
        # the host may never answer again, and the operator has asked to end the run
        run.report_not_undone(f"{step.host} remains as it is: {error.problem}")
        return f"{step.host} could not be reached: its server may still run, without a vote"

    may_have_joined = step.kind is not StepKind.START or run.attempt > 0
    undone = f"{step.host} is not a member" if may_have_joined else NOTHING_CHANGED
    if has_our_fence:
        return _clear_host(run, host, step) or undone
    if may_have_joined and run.ensemble.probes.ask(step.host).up:
        return f"{undone}; the server on {step.host} keeps running, because this run did not start it"
    return undone


def _remove_unless_voter(run: ActiveRun, step: Step) -> bool:
    """Removes the joiner from the configuration. Returns False if it is a voter, which stays."""
    start = run.plan.first_step(step).number
    # one more round than requests, to read the result of the last one
    for requests in range(TRIES + 1):
        # After this write, every earlier request of the session is decided, and the session reads the final configuration.
        # A survey may not: servers that lag behind can miss a new voter.
        run.fence(step.number)
        live = run.ledger.live()
        present = config_line_of(run.plan, live, step.server)
        if present is not None and present.votes:
            return False

        # if this is interrupted, `resume` begins with the start of the joiner
        run.journal.advance(run.plan.id, start)
        run.fence(start)
        if present is None:
            return True
        if requests < TRIES:
            _request_removal(run, step.server, live)
    raise NotHealthyError(f"{step.host} is still a member", remedy=RESUME)


def _request_removal(run: ActiveRun, server_id: int, live: Members) -> None:
    request = f"reconfig leaving {server_id} from config {live.version_hex}"
    run.events.emit(Undoing(what=request, from_config=live.version_hex))
    outcome = run.reconfigurer.leave(server_id, live)
    run.events.emit(Answered(answer=str(outcome.answer), why=outcome.why))
    if run.stop.is_set():
        raise InterruptedRun("stopped by a signal", remedy=(ABORT, Suggestion("zkprov resume", "continues it instead")))


def _clear_host(run: ActiveRun, host: Host, step: Step) -> str:
    """Stops the joiner, moves its data aside, and removes the fence. Returns that in words; empty if there were no files."""
    host.fence.take(run.holder)
    undone = ""
    if host.data.has_folders():
        start = run.plan.first_step(step).number
        run.fence(start)
        host.service.stop(STOP_S)
        run.fence(start)
        suffix = f"-{run.attempt}.u" if run.attempt else ""
        folder = host.data.set_aside(f"set-aside-{run.plan.id}{suffix}")
        undone = f"{step.host} is stopped; its data was moved to {folder}"
        run.events.emit(Undoing(what=undone))
    host.fence.release(run.holder)
    return undone
