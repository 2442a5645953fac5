"""The two steps that only wait: until the ensemble is stable, and until a newcomer period is over."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.newcomers import Newcomer, lasting_newcomers, newcomers_in, newcomers_rule
from zkprov.checks.gate_names import Gate
from zkprov.checks.silence.unread_hosts import suggest_reaching
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import GateResult, unknown_gate
from zkprov.engine.journal.event_kinds import Seasoning, Settling
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import member_name
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.step_helpers.member_records import promoted_recently
from zkprov.engine.step_helpers.server_start import ExitWatch
from zkprov.ensemble.ledger.members import ensure_ledger, has_unrecorded_voter
from zkprov.model.rules import Rule
from zkprov.model.text.durations import duration_text
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import owning_step
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun

SHORTEST_SETTLE_PAUSE_S = 1.0
SHORTEST_SEASON_PAUSE_S = 0.1
LONGEST_SEASON_PAUSE_S = 2.0


def settle(run: ActiveRun, step: Step) -> str:
    """Waits until the ensemble was healthy for `wait_s` seconds without a break. It may be unhealthy for the step's time limit in all.

    The last check begins after that time is over, so that it covers the end of the wait.
    """
    limit_s = time_limit(run).seconds
    interval_s = max(SHORTEST_SETTLE_PAUSE_S, run.plan.options.interval_s)
    healthy_since = run.clock.monotonic()
    healthy_checks = 0
    unhealthy_s = 0.0
    # a server that fails with its new release is rolled back, and every second before that is one without it
    can_roll_back = owning_step(run.plan, step) != step
    check_alive = ExitWatch(run, step.host, healthy_since).check if can_roll_back else lambda _: None
    if step.wait_s:
        run.gates.await_dead_hosts()
    while True:
        left_s = step.wait_s - (run.clock.monotonic() - healthy_since)
        run.gates.wait_until_passed(expect=step.after, while_failing=check_alive)

        if run.gates.failure is not None:
            unhealthy_s += run.gates.failing_s
            if unhealthy_s > limit_s:
                raise _unstable_error(run.gates.failure, unhealthy_s, limit_s)
            # the wait begins again
            healthy_since = run.clock.monotonic()
            healthy_checks = 0
            left_s = step.wait_s

        healthy_checks += 1
        run.raise_if_interrupted()
        run.events.emit(Settling(left_s=round(max(0.0, left_s), 1), of_s=step.wait_s, good=healthy_checks))
        if left_s <= 0:
            break
        run.pause(min(left_s, interval_s))

    if healthy_checks > 1:
        return f"stable, {healthy_checks} healthy checks in a row"
    return "stable, 1 healthy check"


def _unstable_error(last_failure: GateResult, unhealthy_s: float, limit_s: float) -> GateFailed:
    unhealthy = duration_text(round(unhealthy_s, 1))
    limit = duration_text(limit_s)
    summary = f"{last_failure.summary}: not healthy for {unhealthy} of this wait; the limit is {limit} (--step-timeout)"
    return GateFailed(msgspec.structs.replace(last_failure, summary=summary), is_explained=False)


def season(run: ActiveRun, step: Step) -> str:
    """Waits until R2 allows the next promotion. If none follows, waits until the step's server is no newcomer.

    The ensemble's clock decides.
    """
    while True:
        run.ledger.now_ms()  # after this write, the survey has the ensemble's present time
        topology = run.gates.wait_until_passed().topology
        if has_unrecorded_voter(topology):
            # its newcomer period begins with its record, so without one this wait would never end
            ensure_ledger(run.ensemble, run.ledger, run.plan, topology.survey)

        # a removal counts the periods in the ledger
        gives_vote = bool(_next_promotions(run.plan, step)) or run.plan.split is not None
        newcomers = newcomers_in(topology, run.plan.options.season_s if gives_vote else None)
        newcomer_ids = {newcomer.id for newcomer in newcomers} | promoted_recently(run)
        if _is_season_over(run.plan, step, newcomer_ids):
            names = ", ".join(member_name(topology, newcomer.id) for newcomer in newcomers) or "none"
            return f"newcomers now: {names}"
        _check_wait_can_end(run.plan, step, topology, newcomers)

        left_s = _season_left_s(run.plan, step, newcomers)
        ids = [str(newcomer.id) for newcomer in newcomers]
        run.events.emit(Seasoning(left_s=round(left_s, 1), of_s=step.wait_s, newcomers=ids))
        run.clients.follow()
        run.raise_if_interrupted()
        run.pause(min(max(left_s, SHORTEST_SEASON_PAUSE_S), LONGEST_SEASON_PAUSE_S))


def _season_left_s(plan: Plan, step: Step, newcomers: Sequence[Newcomer]) -> float:
    """When enough periods have ended. The first one that ends may not be enough."""
    for left_s in sorted(newcomer.left_s for newcomer in newcomers):
        if _is_season_over(plan, step, {newcomer.id for newcomer in newcomers if newcomer.left_s > left_s}):
            return left_s
    return 1.0


def _check_wait_can_end(plan: Plan, step: Step, topology: Topology, newcomers: Sequence[Newcomer]) -> None:
    """Raises `GateFailed` if the step waits for a voter that stays a newcomer until its host answers."""
    if promotions := _next_promotions(plan, step):
        lasting = lasting_newcomers(promotions[0].after, newcomers, promotions[0].server)
    else:
        lasting = frozenset(newcomer.id for newcomer in newcomers if not newcomer.is_ageing) & {step.server}
    if names := [topology.name_of(voter) for voter in sorted(lasting)]:
        summary = f"{', '.join(names)}: counts as a newcomer, because its disk was not read and may be new"
        raise GateFailed(unknown_gate(Gate.NEWCOMERS, summary, rule=Rule.NEWCOMERS, remedy=suggest_reaching(names)))


def _next_promotions(plan: Plan, step: Step) -> list[Step]:
    return [later for later in plan.steps_after(step.number) if later.kind is StepKind.PROMOTE]


def _is_season_over(plan: Plan, step: Step, newcomer_ids: set[int]) -> bool:
    promotions = _next_promotions(plan, step)
    if not promotions:
        return step.server not in newcomer_ids
    promotion = promotions[0]
    return newcomers_rule(promotion.after, newcomer_ids | {promotion.server}) is None
