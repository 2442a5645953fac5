"""Applies, resumes and aborts a conversion: first without a ledger, then, once the server leads, like any other run."""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.topology import topology_of
from zkprov.engine.handler import Handler, Summary
from zkprov.engine.journal.event_kinds import StepFailed
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Run
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.suggestions import RunError, each_once, suggestions_for
from zkprov.engine.run.texts import describe_stop, time_limit_evidence
from zkprov.engine.steps.closing_events import emit_run_ended
from zkprov.model.errors import InterruptedRun, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.suggestion import (
    ABORT,
    RESUME,
    NarrowSuggestion,
    Suggestion,
    Suggestions,
    manual_step,
    suggestion_lines,
)
from zkprov.model.survey.facts import Survey
from zkprov.operations.adopt.conversion.steps import ConversionSteps, serves_as_member
from zkprov.operations.adopt.obstacles import COMMAND
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.plan.step import Step

STAYS_IN_LEDGER = (
    "the ledger (/zkprov) may still list this run as unfinished",
    "in that case, the next `zkprov adopt` stops and shows how to end it there",
)


class ConversionRun(ConversionSteps):
    """A conversion from its beginning to its end. The runner carries out the last step, which needs the ledger."""

    def check_may_begin(self) -> Result | None:
        """The run may begin if the standalone server is as it was planned."""
        plan = self.plan
        self.runner.check_hosts_unfenced(plan)

        if self._is_member():
            live = topology_of(self.ensemble.survey(clients=False)).live
            headline = f"nothing to do: {self.name} is a member of an ensemble already"
            return Result(plan.id, State.DONE, ExitCode.DONE, headline, stands=f"members {live}")
        self.check_unchanged()
        self.check_no_signal()
        return None

    def record_abort(self, record: Run) -> Result:
        """End the run. A server that leads stays a member, because a rollback would be a second outage."""
        plan = self.plan
        self.current_step = plan.steps[record.head - 1]
        result = Result(plan.id, State.ABORTED, ExitCode.DONE, f"Aborted run {plan.id}.")
        try:
            if self._is_member():
                self.runner.end_in_ledger(plan, record.head, self.attempt)
                check = NarrowSuggestion(COMMAND, "checks it").line()
                result = msgspec.structs.replace(result, stands=f"{self.name} leads an ensemble of one", next=(check,))
            else:
                result = msgspec.structs.replace(result, undone=self.roll_back(), stands=self._unchanged)
                if record.head == len(plan.steps):
                    # only the last step writes to the ledger, and zkprov changes no znode of a standalone server
                    result = msgspec.structs.replace(result, evidence=STAYS_IN_LEDGER)
            self.release_with_copies(self.host)
        except (GateFailed, ZkprovError) as error:
            return self._stopped(error, then=(ABORT, RESUME))
        self.record_end(State.ABORTED)
        return emit_run_ended(self, result)

    @property
    def _unchanged(self) -> str:
        return f"{self.name} is a standalone server, as before"

    def _is_member(self) -> bool:
        return serves_as_member(self.ensemble.probes.ask(self.name))

    def carry_out(self, first: int) -> Result:
        last = len(self.plan.steps)
        try:
            with self.recording_crash():
                self.announce_attempt(first)
                # if the server has failed since its restart, that step is repeated
                start_at = first if self._is_member() else min(first, self.restart.number)
                self.take_steps(start_at, last - 1)
        except (GateFailed, ZkprovError) as error:
            return self._failed(error)
        finally:
            self.ensemble.surveys.forget_recent()
        try:
            self.current_step = self.plan.steps[-1]
            self.record_head(last)
            return self.runner.continue_with_quorum(self.plan, last, self.attempt, self._with_outage)
        except ZkprovError as error:
            return self._stopped(error)

    def _with_outage(self, result: Result) -> Result:
        """The canary begins after the outage, so it has not seen the longest write pause."""
        return msgspec.structs.replace(result, longest_pause_s=max(result.longest_pause_s, round(self.outage_s, 3)))

    def _failed(self, error: RunError) -> Result:
        """The result of a failed step. The server returns to how it was, unless the run was interrupted."""
        gate = error.gate.name if isinstance(error, GateFailed) else ""
        self.events.try_emit(StepFailed(step=self._present_step.name, why=str(error), gate=gate))
        if isinstance(error, InterruptedRun) or self.stop.is_set():
            return self._stopped(error)

        try:
            undone = self.roll_back()
            self.release_with_copies(self.host)
        except (GateFailed, ZkprovError) as rollback_error:
            return self._stopped(error, evidence=(f"the rollback failed: {rollback_error}",))
        return self._rolled_back(error, undone)

    @property
    def _present_step(self) -> Step:
        return self.current_step or self.restart

    def _stopped(
        self, error: RunError, *, then: Suggestions = (RESUME, ABORT), evidence: tuple[str, ...] = ()
    ) -> Result:
        """Record that the run can be resumed. `then` and `evidence` follow the error's own suggestions and evidence."""
        stop = describe_stop(self.plan, self._present_step, error)
        self.try_record_end(State.STOPPED)
        state = self._unchanged
        if self.plan.begun_step(self.restart.number):
            state = f"the conversion of {self.name} is unfinished; it may be down"
        result = Result(
            self.plan.id,
            State.STOPPED,
            ExitCode.INTERRUPTED,
            stop.headline,
            evidence=(*stop.evidence, *time_limit_evidence(error), *evidence),
            stands=state,
            next=suggestion_lines(each_once(*suggestions_for(error), *then)),
        )
        return emit_run_ended(self, result, step=self._present_step.number)

    def _rolled_back(self, error: RunError, undone: str) -> Result:
        """Record that the run has failed, and has left nothing behind."""
        stop = describe_stop(self.plan, self._present_step, error)
        self.try_record_end(State.ABORTED)
        result = Result(
            self.plan.id,
            State.ABORTED,
            error.exit_code,
            stop.headline,
            evidence=(*stop.evidence, *time_limit_evidence(error)),
            undone=undone,
            stands=self._unchanged,
            next=suggestion_lines(each_once(*suggestions_for(error))),
        )
        return emit_run_ended(self, result, step=self._present_step.number)


class ConversionHandler(Handler):
    """For the last step of a conversion, when the server leads."""

    def without_forgeries(self, plan: Plan, survey: Survey, inventory: Inventory) -> Plan:
        # the ledger has a run only after its settings were written
        return msgspec.structs.replace(plan, lacks={})

    def summary(self, run: ActiveRun) -> Summary:
        others = [host.name for host in run.ensemble.inventory.hosts if host.name not in run.plan.hosts]
        if others:
            # two newcomers of three voters would be a quorum, so the second one must wait (R2)
            grow = Suggestion(f"zkprov add-node {' '.join(others[:2])} --wait")
        else:
            grow = manual_step(f"add two hosts to {run.ensemble.inventory.path}, then: zkprov add-node")
        return Summary("it tolerates no failure yet", next=(grow,))
