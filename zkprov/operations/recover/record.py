"""Records a recovery in the journal as a run without steps, so that `history` and `report` show it."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

from zkprov import __version__
from zkprov.engine.journal.event_kinds import Acting, RunEnded, RunResumed
from zkprov.engine.journal.events import Events
from zkprov.engine.runner import Runner
from zkprov.model.errors import ZkprovError
from zkprov.model.repair.recovery import UNFINISHED, Recovery
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Options, Plan, Restarted
from zkprov.plan.run_state import State


@contextlib.contextmanager
def recorded(runner: Runner, run: str, recovery: Recovery, options: Options) -> Iterator[Callable[[str], None]]:
    """Records one attempt at the recovery under the id `run`. Yields a function that records an action."""
    before = runner.journal.get_run(run)
    plan = before.plan if before else _as_plan(runner, run, recovery, options)
    attempt = before.attempt + 1 if before else 0
    runner.begin(plan, 1, attempt)
    events = Events(run, runner.clock.now, [runner.journal.record])
    if before:
        events.emit(RunResumed(head=1, attempt=attempt, first_by=plan.made_by))
    else:
        about = {"who": runner.who, "ensemble": plan.ensemble, "base": plan.base.version_hex}
        events.emit("run.begun", plan=run, kind_of=plan.kind, steps=0, titles=[], **about)

    def end(state: State, code: int, headline: str = "") -> None:
        with contextlib.suppress(ZkprovError):
            runner.journal.finish(run, state, runner.clock.now())
        following = [recovery.command] if code else []
        events.try_emit(RunEnded(state=str(state), exit_code=code, headline=headline, next=following))

    try:
        yield lambda what: events.emit(Acting(what=what))
    except ZkprovError as problem:
        can_continue = bool(runner.journal.documents(UNFINISHED, recovery.ensemble))
        end(State.STOPPED if can_continue else State.ABORTED, problem.exit_code, str(problem))
        raise
    end(State.DONE, 0)


def _as_plan(runner: Runner, run: str, recovery: Recovery, options: Options) -> Plan:
    """Its notes have what the operator has confirmed, and what was lost."""
    return Plan(
        id=run,
        kind=PlanKind.RESTORE.value if recovery.restore else PlanKind.RECOVER.value,
        ensemble=recovery.ensemble,
        made_at=runner.clock.now(),
        made_by=runner.who,
        zkprov=__version__,
        base=recovery.base,
        leader=-1,
        history="",
        joiners=(),
        steps=(),
        options=options,
        notes=(*map(str, recovery.gone), *recovery.notes),
        restarted=(Restarted(recovery.host, recovery.founder, False),),
    )
