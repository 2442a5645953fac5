"""Undoes the steps of a joiner that has no vote (R11): removes it from the configuration, stops it, moves its data aside."""

from __future__ import annotations

from zkprov.engine.handler import UndoCause
from zkprov.engine.journal.event_kinds import Undoing
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.doors.reconfig import Change, UndoWithoutVote
from zkprov.engine.run.doors.stop import NoMember, stop_server
from zkprov.engine.run.undo_result import NOTHING_CHANGED, ONLY_INSTALLED, Remains, Undone
from zkprov.engine.step_helpers.foreign_server import foreign_server_in_undo
from zkprov.engine.step_helpers.reconfiguration import request_in_undo
from zkprov.engine.step_helpers.undo import planned_server_in_config
from zkprov.hosts.host import Host
from zkprov.model.cluster.members import Members
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.suggestion import RESUME
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

MAX_REMOVAL_REQUESTS = 3
"""How often the removal of a joiner is requested."""


class _NotStopped(NotHealthyError):
    """The joiner's host answers and has taken the fence, but its server still runs after the stop."""


def undo_joiner(run: ActiveRun, step: Step, cause: UndoCause) -> Undone | Remains:
    """Removes the joiner and clears its host. A joiner that is a voter remains."""
    live = _remove_unless_voter(run, step)
    if step.server in live.voters:
        return Remains()

    host = run.ensemble.host(step.host)
    try:
        if host.fence.held_by() != run.plan.id:
            return _leave_foreign_host(run, step)
        return _clear_host(run, host, step, live)
    except NotHealthyError as error:
        if cause is not UndoCause.ABORT or isinstance(error, _NotStopped):
            raise
        # the host may be off or broken for good, and the operator has asked to end the run
        run.uncleared_hosts.add(step.host)
        run.report_not_undone(f"{step.host} remains as it is: {error.problem}")
        return Undone(f"{step.host} is not a member; its server may still run, without a vote")


def _leave_foreign_host(run: ActiveRun, step: Step) -> Undone:
    """What was undone if the host does not have this run's fence, and so is left as it is."""
    undone = _undone_membership(run, step)
    if _may_have_joined(run, step) and run.ensemble.probes.ask(step.host).up:
        return Undone(f"{undone.text}; the server on {step.host} keeps running, because this run did not start it")
    return undone


def _undone_membership(run: ActiveRun, step: Step) -> Undone:
    return Undone(f"{step.host} is not a member") if _may_have_joined(run, step) else NOTHING_CHANGED


def _may_have_joined(run: ActiveRun, step: Step) -> bool:
    """Whether this attempt or an earlier one may have added the joiner to the configuration."""
    return step.kind is not StepKind.START or run.is_retry


def _remove_unless_voter(run: ActiveRun, step: Step) -> Members:
    """Removes the joiner from the configuration, and rewinds the run. A voter stays. Returns the configuration."""
    start_step = run.plan.start_step_for(step)
    # one more round than requests, to read the result of the last one
    for requests_sent in range(MAX_REMOVAL_REQUESTS + 1):
        # After the flush, every earlier request of the session is decided, and the session reads the final configuration.
        # A survey is not enough, because servers that lag behind can miss a new voter.
        run.flush_session(step)
        live = run.ledger.live()
        present = planned_server_in_config(run.plan, live, step.server)
        if present is not None and present.votes:
            return live

        # if the undo is interrupted from here on, `resume` begins with the start of the joiner
        run.rewind_to(start_step)
        if present is None:
            return live
        if requests_sent < MAX_REMOVAL_REQUESTS:
            request_in_undo(run, Change(live, present, leaves=True), UndoWithoutVote())
    raise NotHealthyError(f"{step.host} is still a member", remedy=RESUME)


def _clear_host(run: ActiveRun, host: Host, step: Step, live: Members) -> Undone:
    """Stops the joiner, moves its data aside, and removes the fence."""
    host.fence.take(run.holder)
    undone = foreign_server_in_undo(run, step)
    if not undone and host.data.has_folders():
        start_step = run.plan.start_step_for(step)
        run.confirm_ownership(start_step)
        try:
            stop_server(host, because=NoMember(live.ids, step.server))
            run.confirm_ownership(start_step)
            # `.u` stands for undo. The name must differ from the one that `_clear_earlier_attempt` uses in the same attempt.
            folder = host.data.set_aside(run.set_aside_label + (".u" if run.is_retry else ""))
        except NotHealthyError as error:
            if isinstance(error, UnreachableError) or not host.service.is_active():
                raise
            raise _NotStopped(error.problem, place=error.place, remedy=error.next) from error
        undone = f"{step.host} is stopped; its data was moved to {folder}"
        run.events.emit(Undoing(what=undone))
    host.fence.release(run.holder)
    if not undone and not _may_have_joined(run, step) and host.host.installs_releases:
        return ONLY_INSTALLED
    return Undone(undone) if undone else _undone_membership(run, step)
