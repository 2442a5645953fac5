"""Starts members of an ensemble that has no quorum. The run relies on the journal and the fences on the hosts.

It has nothing to undo. So a failure ends it, and only a killed or interrupted run remains unfinished.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.health import check_health
from zkprov.checks.start.advice import ways_to_quorum
from zkprov.checks.start.first_quorum import Occasion
from zkprov.checks.start.member_states import MemberState, ids_with, member_states
from zkprov.checks.start.rule import Start
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.checks.verdict import GateResult
from zkprov.engine.journal.event_kinds import Acting
from zkprov.engine.journal.result import Result, RunOutcome, nothing_to_do
from zkprov.engine.journal.store import Run
from zkprov.engine.preconditions.left_fences import continuation_without_plan, holder_after_release, is_rebuild
from zkprov.engine.preconditions.open_run import idle_run_on
from zkprov.engine.quorumless_run import QuorumlessRun
from zkprov.engine.run.active_run import StepReport
from zkprov.engine.run.doors.start import MemberDown, start_server
from zkprov.engine.run.ending import End, Ending, RunStop, aborted, fences_left, report_failure
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.suggestions import RunError, suggestions_for
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.step_helpers.server_start import StartWatch
from zkprov.ensemble.surveys.checked_data import with_checked_data, with_signs_of_life
from zkprov.hosts.host import Host
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, StaleError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import STATUS, Suggestion, Verb, manual_step
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.operations.restart.start_plan import StartRequest, gate_against_files, gate_against_start
from zkprov.operations.restart.start_request import observe_for_restart, request_start
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.plan.step import Step


class StartRun(QuorumlessRun):
    """A start of members, from its beginning to its end."""

    def check_may_begin(self) -> Result | None:
        """Returns a result if all servers already serve, and None if the run may begin.

        Raises `StaleError` unless the same plan would be made now, and `NotHealthyError` if silent hosts may have a leader.
        """
        plan = self.plan
        if all(facts.serving for facts in self.ensemble.probes.ask_all(plan.hosts)):
            return nothing_to_do(plan.id, f"{', '.join(plan.hosts)} already started")
        survey = self.ensemble.survey()
        if gate := self._gate_against_files(survey):
            raise NotHealthyError(gate.summary, place=f"plan {plan.id}", remedy=gate.next)
        observation = observe_for_restart(self.ensemble, survey)
        fresh = request_start(self.ensemble, observation, StartRequest(self.provenance, plan.options, plan.hosts))
        if not isinstance(fresh, Plan) or fresh.base != plan.base or fresh.restarted != plan.restarted:
            what = "the members or their data have changed since the plan was made"
            raise StaleError(what, place=f"plan {plan.id}", remedy=Suggestion(self.traits.command(plan)))
        return None

    def check_may_resume(self) -> None:
        """Checks nothing, because the hosts may have the fence of another run that waits for these servers (`_fence_host`)."""

    def end_for_abort(self, record: Run) -> End:
        """Servers that the run has started keep running."""
        return self._end(State.ABORTED, aborted(self.plan))

    def act(self, step: Step) -> StepReport:
        host = self._fence_host(step.host)
        topology = self._check_safe(step)
        since = self.clock.monotonic()
        if not host.service.is_active():
            down = MemberDown(self._start_of(step), topology.survey, is_checked=True)
            announce = partial(self.events.emit, Acting(what=f"{step.host}: start"))
            start_server(self.ensemble, host, because=down, prepare=announce)
        elif self.is_retry:
            host.service.run_hook_after_start()
        self._await(host, lambda facts: facts.up, since)

        unseen = {topology.member_id(facts) for facts in topology.members if facts.may_vote_unseen}
        running = (ids_with(member_states(topology), MemberState.WAITS) - unseen) | {step.server}
        if not self.plan.base.quorums.contains_quorum(running):
            return StepReport("runs, and waits for a quorum")
        # the next server starts only after the election, so that it cannot form a quorum without the newest data
        self._await(host, lambda facts: facts.serving, since)
        return StepReport("serves")

    def take_all_steps(self, first: int) -> End:
        plan = self.plan
        for name in plan.hosts:
            self._fence_host(name)
        self.take_steps(first, plan.last_number)
        self._await_all()
        return self._end(State.DONE, RunOutcome(ExitCode.DONE, f"Done: started {', '.join(plan.hosts)}."))

    def _fence_host(self, name: str) -> Host:
        """Fences the host, and returns it.

        A stopped run that cannot continue until this server is back may have the fence already. Then the fence is taken in
        that run's name, so that it still has the host when it is resumed. The same holds for a run of another machine,
        which may be lost: without a quorum, no other machine can resume or abort it.
        """
        host = self.ensemble.host(name)
        holder = holder_after_release(host, self.ensemble.survey, self.journal, self.runner.handlers)
        if holder and (continuation := continuation_without_plan(holder, self.runner.handlers)):
            raise BusyError(f"run {holder} is unfinished", place=name, remedy=continuation)
        if idle := idle_run_on(self.journal, holder, name, self.runner.handlers):
            host.fence.take(FenceHolder(idle.id, idle.attempt))
        elif not holder or not self._is_of_other_machine(holder):
            host.fence.take(self.holder)
        elif not host.fence.borrow(holder):
            remedy = manual_step(f"continue or abort run {holder} on the machine where it began")
            raise BusyError(f"run {holder} has disabled the server", place=name, remedy=remedy)
        return host

    def _is_of_other_machine(self, run: str) -> bool:
        """Not a recovery or a restore: a server with its former data must not disturb these."""
        return not is_rebuild(run) and self.journal.get_run(run) is None

    def _check_safe(self, step: Step) -> Topology:
        """Takes a survey, and raises `GateFailed` if its gates forbid starting the step's server."""
        health = check_health(with_checked_data(self.ensemble, self.ensemble.survey(clients=False)))
        if gate := gate_against_start(health, self.plan.options.accepted, step.host):
            raise GateFailed(gate)
        if gate := self._gate_against_files(health.topology.survey):
            raise GateFailed(gate)
        return health.topology

    def _gate_against_files(self, survey: Survey) -> GateResult | None:
        topology = topology_of(with_signs_of_life(self.ensemble, survey))
        wanted = [member.server.id for member in self.plan.restarted]
        return gate_against_files(topology, wanted, self.plan.options.accepted)

    def _start_of(self, step: Step) -> Start:
        plan = self.plan
        earlier = frozenset(other.server for other in plan.steps_before(step.number))
        later = frozenset(other.server for other in plan.steps_after(step.number))
        server = plan.server(step.server)
        return Start(step.host, server, plan.base, Occasion.COMMAND, plan.options.accepted, earlier, later)

    def _await(self, host: Host, is_ready: Callable[[ServerFacts], bool], since: float) -> None:
        """Raises `GateFailed` if the server exits, cannot succeed, or is not ready in time."""
        start_again = Suggestion(self.traits.command(self.plan))
        StartWatch(self, host, time_limit(self), since, then=(start_again,)).wait_until(is_ready)

    def _await_all(self) -> None:
        """If there is a quorum, wait until the servers that were started before it serve too."""
        if any(facts.serving for facts in self.ensemble.probes.ask_all(self.plan.hosts)):
            for name in self.plan.hosts:
                self._await(self.ensemble.host(name), lambda facts: facts.serving, self.clock.monotonic())

    def after_error(self, error: RunError) -> Ending:
        failure = report_failure(self, error)._replace(exit_code=error.exit_code, next=suggestions_for(error))
        if isinstance(error, InterruptedRun):
            return RunStop(failure)

        step = self.current_step
        is_about_others = isinstance(error, GateFailed) and error.gate.gate in (Gate.DATA, Gate.ONE_QUORUM)
        # all hosts are fenced before the first step
        failed = error.place if isinstance(error, BusyError) and error.place in self.plan.hosts else step.host
        others = [name for name in self.plan.hosts[step.number - 1 :] if name != failed]
        if others and not is_about_others:
            purpose = f"if {failed} cannot be started; it needs --accept if {failed} has newer data"
            start_others = Verb.RESTART.suggest(only=",".join(others), purpose=purpose)
            failure = failure._replace(next=(*failure.next, start_others))
        return self._end(State.ABORTED, failure)

    def _end(self, state: State, outcome: RunOutcome) -> End:
        return End(state, partial(self._with_ensemble_state, state, outcome))

    def _with_ensemble_state(self, state: State, outcome: RunOutcome, unreached: Sequence[str]) -> RunOutcome:
        topology = topology_of(with_signs_of_life(self.ensemble, self.ensemble.survey(clients=False)))
        if state is State.DONE and not any(facts.serving for facts in topology.members):
            headline = f"Started {', '.join(self.plan.hosts)}, but the ensemble still has no quorum."
            outcome = outcome._replace(exit_code=ExitCode.NOT_HEALTHY, headline=headline)

        suggestions = outcome.next if set(outcome.next) - {STATUS} else ways_to_quorum(topology) or (STATUS,)
        return outcome.with_evidence(*fences_left(unreached))._replace(stands=_state_text(topology), next=suggestions)

    def with_findings(self, result: Result) -> Result:
        return msgspec.structs.replace(super().with_findings(result), unchecked=self.plan.unchecked)


def _state_text(topology: Topology) -> str:
    serving = [facts for facts in topology.members if facts.serving]
    if not serving:
        return "there is no quorum yet"
    text = f"{len(serving)} of {len(topology.members)} members serve"
    if leaders := [facts.name for facts in serving if leads(facts)]:
        text += f"; {leaders[0]} leads"
    return text
