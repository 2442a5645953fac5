"""Runs the canary during a run, reports its write pauses, and adds its account of the writes to the result."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import msgspec

from zkprov.checks.verdict import Verdict
from zkprov.engine.journal.event_kinds import WritesPaused
from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.result import Result
from zkprov.engine.run.active_run import ActiveRun
from zkprov.ensemble.canary.numbered_writes import BRIEF_S
from zkprov.ensemble.servers.protocol import RunCanary
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Verb

PATIENCE_S = 12.0
"""How long the canary waits for a member that does not answer, before the result is unknown."""


@contextlib.contextmanager
def writing(canary: RunCanary) -> Iterator[RunCanary]:
    """The canary writes within this block."""
    canary.start()
    try:
        yield canary
    finally:
        canary.finish(BRIEF_S)


def emit_write_pauses(run: ActiveRun) -> float:
    """Emits the write pauses since the last call. Returns the longest in seconds, or 0."""
    pauses = run.canary.take_pauses() if run.canary else ()
    wall_clock_offset_s = run.clock.now() - run.clock.monotonic()
    for began, lasted_s in pauses:
        time_of_day = rfc3339(began + wall_clock_offset_s)
        run.events.try_emit(WritesPaused(began=time_of_day, lasted_s=round(lasted_s, 3)))
    return max((pause.lasted_s for pause in pauses), default=0.0)


def with_canary_stats(canary: RunCanary, result: Result) -> Result:
    """The result with the account of the canary's writes. If a write was lost or duplicated, it is no success."""
    account = canary.finish(BRIEF_S if result.exit_code else PATIENCE_S)
    if account is None:
        return result
    result = msgspec.structs.replace(result, writes=account)
    if account.verdict is not Verdict.FAIL:
        return result
    return msgspec.structs.replace(
        result,
        exit_code=result.exit_code or ExitCode.UNSAFE,
        evidence=(*result.evidence, *account.reasons),
        next=(Verb.CHECK.suggest(trees=True), *result.next),
    )
