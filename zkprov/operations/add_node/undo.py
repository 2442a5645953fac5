"""Takes a joiner back if it has no vote (R11): removes it from the configuration, stops it, moves its data aside."""

from __future__ import annotations

from zkprov.engine.handler import UndoCause
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.engine.steps.undo import config_line_of
from zkprov.ensemble.write import reconfig
from zkprov.hosts.host import STOP_S
from zkprov.model.errors import InterruptedRun, NotHealthyError, UnreachableError
from zkprov.plan.step import Step, StepKind

TRIES = 3
"""How often the removal of a joiner is requested."""


def undo_joiner(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Returns what was undone, in words; None if the joiner is a voter."""
    admitted = step.kind is not StepKind.START or run.attempt > 0
    head = run.plan.first_step(step).number
    for requested in range(TRIES + 1):
        # After this write, every earlier request of the session is decided, and the session reads the final configuration.
        # A survey may not: servers that lag behind can miss a new voter.
        run.fence(step.number)
        live = run.ledger.live()
        present = config_line_of(run.plan, live, step.server)
        if present is not None and present.votes:
            return None
        # if this is interrupted, `resume` begins with the start of the joiner
        run.journal.advance(run.plan.id, head)
        run.fence(head)
        if present is None:
            break
        if requested == TRIES:
            raise NotHealthyError(f"{step.host} is still a member", remedy="zkprov resume")
        what = f"reconfig leaving {step.server} from config {live.version_hex}"
        run.events.emit("undo", what=what, from_config=live.version_hex)
        outcome = reconfig.leave(run.client, step.server, live, stop=run.stop, clock=run.clock)
        run.events.emit("answer", answer=str(outcome.answer), why=outcome.why)
        if run.stop.is_set():
            raise InterruptedRun("stopped by a signal", remedy="zkprov abort\nzkprov resume    continues it instead")
    return _release_host(run, step, admitted=admitted, head=head, asked=cause is UndoCause.ABORT)


def _release_host(run: ActiveRun, step: Step, *, admitted: bool, head: int, asked: bool) -> str:
    """Stop the joiner, which is no member any more, and move its data aside. Returns what was done, in words."""
    out = f"{step.host} is not a member" if admitted else NOTHING_CHANGED
    host = run.ensemble.host(step.host)
    try:
        mine = host.fenced_by() == run.plan.id
    except UnreachableError as problem:
        if not asked:
            raise
        # the host may never answer again, and the operator has asked to end the run
        run.report_not_undone(f"{step.host} remains as it is: {problem.problem}")
        return f"{step.host} could not be reached: its server may still run, without a vote"
    if mine:
        host.fence(run.plan.id, run.attempt)
        if host.exists():
            run.fence(head)
            host.stop(STOP_S)
            run.fence(head)
            where = host.set_aside(f"set-aside-{run.plan.id}" + (f"-{run.attempt}.u" if run.attempt else ""))
            out = f"{step.host} is stopped; its data was moved to {where}"
            run.events.emit("undo", what=out)
        host.unfence(run.plan.id, run.attempt)
    elif admitted and run.ensemble.quick_look(step.host).up:
        out = f"{out}; the server on {step.host} keeps running, because this run did not start it"
    return out
