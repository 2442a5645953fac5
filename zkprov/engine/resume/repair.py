"""Repairs what an interrupted run left, if that keeps the ensemble from serving or from committing writes.

The ensemble's lock is not available then, so this machine's lock (`process_lock`) must keep other processes away from the run.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Protocol

from zkprov.checks.incidents.second_voter import AwaitedVote, awaited_vote
from zkprov.checks.start.member_states import MemberState, ids_with, lacks_quorum, member_states, not_serving
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.vote.taking import why_vote_must_stay
from zkprov.engine.journal.store import Run
from zkprov.engine.preconditions.open_run import names_another_run
from zkprov.engine.resume.own_folders import recall_folders
from zkprov.engine.resume.second_voter import adds_second_voter, start_second_voter
from zkprov.engine.resume.stopped_server import await_leader, can_start, start_stopped
from zkprov.engine.run.active_run import PlanRun, RunContext
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.time_limit import NewLimits
from zkprov.engine.step_helpers.uncommitted_reconfig import start_joiner, unblock_if_reconfig_is_stuck
from zkprov.ensemble.surveys.moved_members import survey_at_present_ports
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.model.errors import NotHealthyError
from zkprov.model.suggestion import RESUME
from zkprov.model.survey.facts import Survey
from zkprov.plan.gate_requirements import excused_ids
from zkprov.plan.parts import part_at
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind

_MAY_CHANGE_LEADER = TAKING_VOTE | {StepKind.MOVE}
"""Besides a restart, these steps begin the `LeaderWatch`."""


class _Runner(RunContext, Protocol):
    limits: NewLimits

    def take_process_lock(self, run: str, attempt: int) -> None: ...


class InterruptedPlanRun(PlanRun):
    """An interrupted run, as this machine's journal has it."""

    def __init__(self, runner: _Runner, record: Run) -> None:
        super().__init__(runner.limits.applied_to(record.plan), runner, record.attempt)
        self._runner = runner
        self.enter_part(record.head)

    def ensure_alone(self) -> None:
        """Raises `BusyError` if another process of this machine is at work on the run."""
        self._runner.take_process_lock(self.plan.id, self.attempt)


def can_repair(plan: Plan, step: Step, survey: Survey) -> bool:
    """Whether `repair_leftovers` may bring the quorum back, because the run itself may have ended it."""
    if endpoints_of(survey):
        return False
    if adds_second_voter(step):
        vote = awaited_vote(topology_of(survey), step.before, step.after, step.host)
        return isinstance(vote, AwaitedVote)
    return (step.kind is StepKind.RESTART or _has_stopped_leader(plan, step)) and can_start(
        part_at(plan, step.number), step, survey
    )


def _has_stopped_leader(plan: Plan, step: Step) -> bool:
    return step.kind in TAKING_VOTE and step.server in plan.stopped_leaders


def unneeded_members(plan: Plan, step: Step) -> frozenset[int]:
    """The members that need not serve when the run is resumed at `step`, because it starts them or does without them."""
    part = part_at(plan, step.number)
    excused = excused_ids(plan, step.number)
    for later in part.steps_after(step.number):
        excused -= (part.leaving & later.before.ids) - excused_ids(plan, later.number)
    starts_server = step.kind in (StepKind.RESTART, StepKind.RETURN, StepKind.REFILL) or adds_second_voter(step)
    return excused | {step.server} if starts_server else excused


def needed_for_margin(plan: Plan, step: Step, survey: Survey) -> Iterator[int]:
    """The leavers that have died since the plan, if R4 then keeps the vote of one that leaves before them."""
    topology = topology_of(survey)
    down = {leaver.server.id for leaver in plan.leavers if not leaver.up}
    died = (plan.leaving & not_serving(topology)) - down
    if lacks_quorum(topology):
        died -= ids_with(member_states(topology), MemberState.WAITS)
    for later in plan.steps_from(step.number):
        in_sync = later.before.voters - down - died
        if later.server in (later.before.voters & topology.live_voters) - later.after.voters:
            terms = later.before, later.after, in_sync, frozenset[int](), later.server
            if why_vote_must_stay(*terms, up=later.server in in_sync, overrides=frozenset(plan.options.overrides)):
                yield from died & later.after.voters


def needed_hosts(plan: Plan, step: Step) -> tuple[str, ...]:
    """The hosts that must answer when the run is resumed at `step`."""
    unneeded = unneeded_members(plan, step) | plan.only_removed
    members = map(plan.name_of, step.before.ids - unneeded)
    return tuple(name for name in (*plan.hosts, *members) if not plan.may_be_silent(name))


def repair_leftovers(runner: _Runner, run_id: str = "", *, aborts: bool = False, touches_hosts: bool = True) -> Survey:
    """Repairs what the last unfinished run of this machine has left. Returns a survey after that.

    `run_id`: the id of the run that is meant; another one is left as it is
    `aborts`: whether the run is to be aborted, not resumed
    `touches_hosts`: False to repair nothing

    Raises `BusyError` if another process of this machine is at work on the run. If the run is to be aborted, also raises
    `NotHealthyError` if only `resume` can repair the ensemble.
    """
    ensemble = runner.ensemble
    # the inventory may have the new address of a member that is still at the old one
    survey = survey_at_present_ports(ensemble, ensemble.survey())
    interrupted = runner.journal.current_step(ensemble.inventory.ensemble)
    if interrupted is None or not touches_hosts:
        return survey
    record, step = interrupted
    if names_another_run(run_id, record.id):
        return survey

    named = ensemble.playbooks, ensemble.templates
    recall_folders(ensemble, runner.journal, record.id)
    try:
        return _repair(InterruptedPlanRun(runner, record), step, survey, aborts=aborts)
    except GateFailed as failure:
        raise NotHealthyError(failure.gate.summary, remedy=failure.gate.next) from None
    finally:
        ensemble.playbooks, ensemble.templates = named  # the ledger may have another run by now


def _repair(run: PlanRun, step: Step, survey: Survey, *, aborts: bool) -> Survey:
    if run.leader_watch.recall(step):
        run.ensure_alone()
        run.events.step = step.number
        survey = run.ensemble.survey() if run.leader_watch.release() else survey
    if not endpoints_of(survey):
        survey = _restore_quorum(run, step, survey, aborts=aborts)
    if run.plan.reconfigures:
        survey = start_joiner(run, step, survey)
        survey = unblock_if_reconfig_is_stuck(run, step, survey)
    return survey


def _restore_quorum(run: PlanRun, step: Step, survey: Survey, *, aborts: bool) -> Survey:
    """Starts a server if `step` may have ended the quorum. Returns the last survey."""
    if adds_second_voter(step) and not aborts:
        run.ensure_alone()
        return start_second_voter(run, step, survey)
    if adds_second_voter(step) and can_repair(run.plan, step, survey):
        problem = (
            "no member of the ensemble could be read; one voter may be waiting for a second one, which cannot be undone"
        )
        raise NotHealthyError(problem, place=run.ensemble.inventory.path, remedy=RESUME)
    if (run.traits.rolls and step.kind is StepKind.RESTART) or _has_stopped_leader(run.plan, step):
        run.ensure_alone()
        return start_stopped(run, step, survey)
    if step.kind in _MAY_CHANGE_LEADER and any(facts.up for facts in topology_of(survey).members):
        run.ensure_alone()
        return await_leader(run, step, survey) or survey
    return survey
