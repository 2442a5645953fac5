"""Reads a server's line in the configuration, and restores its vote, when a step is undone."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from zkprov.checks.changes.stop_or_remove import current_blockers, voters_in_sync
from zkprov.checks.gates.digests import awaits_digest
from zkprov.checks.health import Condition, Health
from zkprov.engine.run.doors.reconfig import Change, ReconfigBlocked, VoteBackInUndo
from zkprov.engine.run.gates import POLL_S
from zkprov.engine.run.start_meter import BacklogMeter
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.run.undo_result import Remains, Undone
from zkprov.engine.step_helpers.reconfiguration import request_in_undo
from zkprov.ensemble.surveys.next_digest import trigger_new_digest
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import StaleError
from zkprov.model.suggestion import Verb, only_if
from zkprov.model.survey.own_line import means_itself
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun


def give_vote_back(run: ActiveRun, step: Step, live: Members, planned: Server) -> Undone | Remains:
    """Makes an observer a voter again.

    It must serve, and there must be no second quorum. ZooKeeper refuses this (-13) if there is only one other voter, because an observer
    does not count for the new quorum.
    """
    because = VoteBackInUndo(_await_stable(run, step), run.plan.base, step.host)
    change = Change(live, planned, run.plan.base.seat(planned.id))
    try:
        outcome = request_in_undo(run, change, because, prepare=partial(run.record_head, step.number))
    except ReconfigBlocked as blocked:
        run.report_not_undone(f"{step.host} does not get its vote back: {blocked.blocker}")
        return Remains()

    run.record_head(step.number)  # after this write, the outcome of the reconfig is final
    if run.ledger.live().get(step.server) == planned:
        return Undone(f"{step.host} votes again")
    run.report_not_undone(f"{step.host} does not get its vote back: {outcome.why}")
    return Remains()


def _await_stable(run: ActiveRun, step: Step) -> Health:
    """Surveys until there is one leader and the server has caught up, or the ensemble is unsafe, or time runs out."""
    limit = time_limit(run)
    backlog = BacklogMeter(run.events, run.clock, limit)
    while True:
        health = run.gates.survey_and_judge()
        facts = health.topology.member(step.server)
        is_down = facts is None or not facts.up
        has_caught_up = facts is not None and facts.config.value is not None and not awaits_digest(health.gates)
        backlog.see(health.topology.survey)
        if is_down or health.condition is Condition.UNSAFE or limit.is_over:
            return health
        if has_caught_up and not current_blockers(health) and _running_voters_are_in_sync(health):
            return health
        trigger_new_digest(run.ensemble, health)
        run.pause(limit.pause_s(POLL_S))


def _running_voters_are_in_sync(health: Health) -> bool:
    """One that has just got its vote back connects to the leader again, and a further vote may need it for the quorum."""
    topology = health.topology
    running = {topology.member_id(facts) for facts in topology.members if facts.up}
    return running & topology.live_voters <= voters_in_sync(health)


def planned_server_in_config(plan: Plan, live: Members, server_id: int) -> Server | None:
    """The server's line in the configuration; None if it is no member.

    Unlike `live.get`, this compares the line with the plan's. Raises `StaleError` if another server has the id.
    """
    present = live.get(server_id)
    planned = plan.server(server_id)
    if present is not None and not live.version and means_itself(present, live):
        # the server that was asked has a static configuration, with 0.0.0.0 for itself
        return planned
    if present is not None and not present.same_place(planned):
        raise StaleError(
            f"the configuration has {present.line}, the plan has {planned.line}: another server uses this id",
            place=f"config {live.version_hex}",
            remedy=only_if(
                f"server {server_id} is not needed, remove it from the configuration, then", Verb.ABORT.command()
            ),
        )
    return present
