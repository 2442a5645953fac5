"""Completes the promotion from one voter to two, if it was interrupted.

The first server then waits for the vote of the second. So the second one gets the configuration of the first, and is started.
"""

from __future__ import annotations

from zkprov.checks.incidents.second_voter import awaited_vote, is_second_vote
from zkprov.checks.start.rule import Start
from zkprov.checks.topology.topology import topology_of
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.preconditions.staleness import check_same_sources
from zkprov.engine.resume.stopped_server import member_serves
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.doors.start import SecondVoter, start_server
from zkprov.engine.run.doors.stop import NoMemberServes, stop_server
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import NotHealthyError
from zkprov.model.suggestion import STATUS, Suggestions, Verb, manual_step, step_then
from zkprov.model.survey.facts import Survey
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

MANUALLY = "to repair it manually: `zkprov help repair/troubleshooting growing-from-one-to-two`"


def adds_second_voter(step: Step) -> bool:
    return step.kind is StepKind.PROMOTE and is_second_vote(step.before, step.after)


def start_second_voter(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Starts the second voter. Returns a survey in which a member serves. May be repeated.

    Raises `NotHealthyError` if the first server does not wait for this vote, or if no member serves in the end; `StaleError` if the
    inventory or the templates have changed; `BusyError` or `InterruptedRun` if another run has the host.
    """
    ensemble = run.ensemble
    topology = topology_of(survey)
    vote = awaited_vote(topology, step.before, step.after, step.host)
    if isinstance(vote, str):
        raise _unread_error(ensemble, vote)
    check_same_sources(ensemble, run.plan, manual_step(MANUALLY), except_hooks=True)
    host = ensemble.host(step.host)
    if host.fence.held_by() != run.plan.id:
        raise _unread_error(ensemble, f"{step.host} has no fence of run {run.plan.id}")

    host.fence.take(run.holder)
    run.events.step = step.number
    repair = f"start {vote.second}"
    if not vote.is_written:
        repair = f"give {vote.second} its configuration {vote.wanted}, then {repair}"
    run.events.emit(Fixing(what=f"{vote.first} waits for a second voter: {repair}"))
    stop_server(host, because=NoMemberServes(topology))
    if not vote.is_written:
        host.files.rewrite_dynamic_file(vote.path, vote.text, run.holder)
    start_server(ensemble, host, because=SecondVoter(Start(step.host, run.plan.server(step.server), step.after)))

    served = run.survey_until(member_serves)
    if served is None:
        problem = (
            f"{vote.second} has the same configuration as {vote.first}, but they elect no leader within --step-timeout"
        )
        connect = step_then(f"make sure that {vote.first} and {vote.second} reach each other", Verb.RESUME.command())
        raise _unread_error(ensemble, problem, connect)
    return served


def _unread_error(ensemble: Ensemble, why: str, first: Suggestions = (STATUS,)) -> NotHealthyError:
    problem = f"no member of the ensemble could be read; {why}"
    return NotHealthyError(problem, place=ensemble.inventory.path, remedy=(*first, manual_step(MANUALLY)))
