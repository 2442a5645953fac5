"""The two steps that only wait: until the ensemble is stable, and until a newcomer period is over."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.newcomers import newcomers_in, newcomers_rule
from zkprov.engine.journal.event_kinds import Seasoning, Settling
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import member_name
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.member_records import promoted_recently
from zkprov.ensemble.ledger.members import ensure_ledger, has_unrecorded_voter
from zkprov.model.text.durations import short_duration
from zkprov.plan.step import Step, StepKind

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun


def settle(run: ActiveRun, step: Step) -> str:
    """Waits until the ensemble was healthy for `wait_s` seconds without a break. It may be unhealthy for the step's time limit in all.

    The last check begins after that time is over, so that it covers the end of the wait.
    """
    began = run.clock.monotonic()
    count = 0
    bad_s = 0.0
    limit_s = time_limit(run).seconds
    interval_s = max(1.0, run.plan.options.interval_s)
    while True:
        left = step.wait_s - (run.clock.monotonic() - began)
        run.gates.wait_until_passed(expect=step.after)
        if run.gates.failure is not None:
            bad_s += run.gates.failing_s
            if bad_s > limit_s:
                again = (
                    f"{run.gates.failure.summary}: not healthy for {short_duration(round(bad_s, 1))} "
                    f"of this wait; the limit is {short_duration(limit_s)} (--step-timeout)"
                )
                raise GateFailed(msgspec.structs.replace(run.gates.failure, summary=again))
            began = run.clock.monotonic()
            count = 0
            left = step.wait_s
        count += 1
        run.checkpoint()
        run.events.emit(Settling(left_s=round(max(0.0, left), 1), of_s=step.wait_s, good=count))
        if left <= 0:
            break
        run.gates.pause(min(left, interval_s))
    return f"stable, {count} healthy checks in a row" if count > 1 else "stable, 1 healthy check"


def season(run: ActiveRun, step: Step) -> str:
    """Waits until R2 allows the next promotion, or until the step's server is no newcomer if there is none. Uses the ensemble's clock."""
    promotion = next((s for s in run.plan.steps[step.number :] if s.kind is StepKind.PROMOTE), None)
    while True:
        run.ledger.now_ms()
        health = run.gates.wait_until_passed()
        if has_unrecorded_voter(health.topology):
            # its newcomer period begins with its record, so without one this wait would never end
            ensure_ledger(run.ensemble, run.ledger, run.plan, health.topology.survey)
        new = newcomers_in(health.topology, run.plan.options.season_s)
        young = {n.id for n in new} | promoted_recently(run)
        unseasoned = newcomers_rule(promotion.after, young | {promotion.server}) if promotion is not None else None
        if unseasoned is None and (promotion is not None or step.server not in young):
            return f"newcomers now: {', '.join(member_name(health.topology, n.id) for n in new) or 'none'}"
        left = min((n.left_s for n in new), default=1.0)
        run.events.emit(Seasoning(left_s=round(left, 1), of_s=step.wait_s, newcomers=[str(n.id) for n in new]))
        run.checkpoint()
        run.gates.pause(min(max(left, 0.1), 2.0))
