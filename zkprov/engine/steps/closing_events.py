"""Events besides those of single steps: pauses in which clients could not write, and the end of a run."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from zkprov.engine.journal.event_kinds import RunEnded, WritesCounted, WritesPaused
from zkprov.engine.journal.events import rfc3339

if TYPE_CHECKING:
    from zkprov.engine.journal.result import Result
    from zkprov.engine.run.active_run import ActiveRun, PlanRun


def emit_write_pauses(run: ActiveRun) -> None:
    """Emits the write pauses since the last call."""
    if run.canary is None:
        return
    wall_clock_offset_s = run.clock.now() - run.clock.monotonic()
    for began, lasted_s in run.canary.take_pauses():
        time_of_day = rfc3339(began + wall_clock_offset_s)
        run.events.try_emit(WritesPaused(began=time_of_day, lasted_s=round(lasted_s, 3)))


def emit_run_ended(run: PlanRun, result: Result, *, step: int = 0) -> Result:
    """Emits the last events of a run, whose state is already recorded. Returns `result`, with what was not undone."""
    if run.not_undone:
        not_undone = dict.fromkeys(run.not_undone)  # each line once
        result = msgspec.structs.replace(result, evidence=(*result.evidence, *not_undone))

    run.events.step = step
    if result.writes is not None:
        run.events.try_emit(WritesCounted(account=result.writes))
    run.events.try_emit(
        RunEnded(
            state=str(result.state),
            exit_code=result.exit_code,
            headline=result.headline,
            evidence=list(result.evidence),
            undone=result.undone,
            stands=result.stands,
            next=list(result.next),
            warnings=list(result.warnings),
            unchecked=list(result.unchecked),
            longest_pause_s=result.longest_pause_s,
        )
    )
    return result
