"""Applies, resumes and aborts a conversion: first without a ledger, then, once the server leads, like any other run."""

from __future__ import annotations

import contextlib

import msgspec

from zkprov.checks.cluster.topology import topology_of
from zkprov.engine.admission.open_run import unfinished
from zkprov.engine.admission.staleness import check_same_sources
from zkprov.engine.handler import Handler
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Run
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import remedy_of, stop_text
from zkprov.engine.runner import Runner
from zkprov.engine.steps.closing_events import emit_run_ended
from zkprov.model.errors import BusyError, InterruptedRun, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.operations.adopt.conversion_steps import ConversionSteps, serves_as_member
from zkprov.operations.adopt.plan import COMMAND
from zkprov.plan.options import check_options
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State


class ConversionRun(ConversionSteps):
    """A conversion from its beginning to its end. The runner carries out the last step, which needs the ledger."""

    def __init__(self, runner: Runner, plan: Plan) -> None:
        super().__init__(plan, runner)
        self.runner = runner

    def apply(self) -> Result:
        """Run the plan. Raises a `ZkprovError` only if nothing was begun."""
        plan = self.plan
        check_same_sources(self.ensemble, plan)
        check_options(plan.options, self.ensemble.inventory)
        before = self.journal.get_run(plan.id)
        if before is not None and before.state in OPEN_STATES:
            raise _unfinished(before)
        self.runner.check_free(plan)

        if self._is_member():
            live = topology_of(self.ensemble.survey(clients=False)).live
            headline = f"nothing to do: {self.name} is a member of an ensemble already"
            return Result(plan.id, State.DONE, 0, headline, stands=f"members {live}")
        self.check_unchanged()
        if self.stop.is_set():
            raise InterruptedRun("stopped by a signal before the run began")
        self.attempt = before.attempt + 1 if before is not None else 0
        return self._run_from(1)

    def resume(self, record: Run, only: str = "") -> Result:
        """Continue with the interrupted step. Raises `BusyError` if `only` names another run."""
        if only not in ("", record.id):
            raise _unfinished(record)
        self.runner.take_process_lock(record.id, record.attempt)
        check_same_sources(self.ensemble, self.plan, "or end the run: zkprov abort")
        self.runner.check_free(self.plan)
        self.attempt = record.attempt + 1
        return self._run_from(record.head)

    def abort(self, record: Run) -> Result:
        """End the run. A server that leads stays a member, because a rollback would be a second outage."""
        self.runner.take_process_lock(record.id, record.attempt)
        plan = self.plan
        self.attempt = record.attempt + 1
        self.runner.begin(plan, record.head, self.attempt)
        self.current_step = plan.steps[record.head - 1]
        result = Result(plan.id, State.ABORTED, 0, f"Aborted run {plan.id}.")
        try:
            if self._is_member():
                self.runner.end_in_ledger(plan, record.head, self.attempt)
                stands = f"{self.name} leads an ensemble of one"
                result = msgspec.structs.replace(result, stands=stands, next=(f"{COMMAND}  checks it",))
            else:
                result = msgspec.structs.replace(result, undone=self.roll_back(), stands=self._unchanged)
            self._release_host()
        except (GateFailed, ZkprovError) as error:
            return self._end(State.STOPPED, 7, error, following=("zkprov abort", "zkprov resume"))
        self.journal.finish(plan.id, State.ABORTED, self.clock.now())
        return emit_run_ended(self, result)

    @property
    def _unchanged(self) -> str:
        return f"{self.name} is a standalone server, as before"

    def _is_member(self) -> bool:
        return serves_as_member(self.ensemble.quick_look(self.name))

    def _run_from(self, first: int) -> Result:
        last = len(self.plan.steps)
        self.runner.begin(self.plan, first, self.attempt)
        self.current_step = self.plan.steps[first - 1]
        try:
            if self.attempt == 0:
                self.announce()
            else:
                self.events.emit("run.resumed", head=first, attempt=self.attempt, first_by=self.plan.made_by)
            # if the server has failed since its restart, that step is repeated
            self.take_steps(first if self._is_member() else min(first, self.restart.number), last - 1)
        except (GateFailed, ZkprovError) as error:
            return self._failed(error)
        except Exception:
            with contextlib.suppress(ZkprovError):
                self.journal.finish(self.plan.id, State.STOPPED, self.clock.now())
            raise
        finally:
            self.ensemble.forget_survey()
        try:
            self.current_step = self.plan.steps[-1]
            self.fence(last)
            return self.runner.continue_heal(self.plan, last, self.attempt, self._with_outage)
        except ZkprovError as error:
            return self._end(State.STOPPED, 7, error, following=("zkprov resume", "zkprov abort"))

    def _with_outage(self, result: Result) -> Result:
        """The canary begins after the outage, so it has not seen the longest write pause."""
        return msgspec.structs.replace(result, longest_pause_s=max(result.longest_pause_s, round(self.outage_s, 3)))

    def _failed(self, wrong: GateFailed | ZkprovError) -> Result:
        """The result of a failed step. The server returns to how it was, unless the run was interrupted."""
        gate = wrong.gate.gate if isinstance(wrong, GateFailed) else ""
        self.events.try_emit("step.failed", step=(self.current_step or self.restart).name, why=str(wrong), gate=gate)
        following = ("zkprov resume", "zkprov abort")
        if isinstance(wrong, InterruptedRun) or self.stop.is_set():
            return self._end(State.STOPPED, 7, wrong, following=following)
        try:
            undone = self.roll_back()
            self._release_host()
        except (GateFailed, ZkprovError) as also:
            return self._end(State.STOPPED, 7, wrong, following=following, more=f"the rollback failed: {also}")
        code = wrong.exit_code if isinstance(wrong, ZkprovError) else 4
        return self._end(State.ABORTED, code, wrong, undone=undone)

    def _end(
        self,
        state: State,
        code: int,
        wrong: GateFailed | ZkprovError,
        *,
        following: tuple[str, ...] = (),
        undone: str = "",
        more: str = "",
    ) -> Result:
        """Record that the run ends with a problem. `following`: commands after the problem's own; `more`: further evidence."""
        step = self.current_step or self.restart
        if isinstance(wrong, GateFailed):
            headline, evidence = stop_text(self.plan, step, wrong.gate)
            evidence += (str(wrong.limit),) if wrong.limit is not None else ()
        else:
            headline, evidence = stop_text(self.plan, step, str(wrong))
        with contextlib.suppress(ZkprovError):
            self.journal.finish(self.plan.id, state, self.clock.now())
        is_untouched = state is State.ABORTED or not self.plan.begun_step(self.restart.number)
        stands = self._unchanged if is_untouched else f"the conversion of {self.name} is unfinished; it may be down"
        ways = tuple(dict.fromkeys((*remedy_of(wrong).splitlines(), *following)))
        evidence += (more,) if more else ()
        result = Result(self.plan.id, state, code, headline, evidence, undone, stands, ways)
        return emit_run_ended(self, result, step=step.number)

    def _release_host(self) -> None:
        if self.host.fenced_by() == self.plan.id:
            self.host.fence(self.plan.id, self.attempt)
            self.host.drop_replaced_files(self.plan.id, self.attempt)
            self.host.unfence(self.plan.id, self.attempt)


def _unfinished(record: Run) -> BusyError:
    return unfinished(OpenRun(record.id, record.head), "the journal")


class ConversionHandler(Handler):
    """For the last step of a conversion, when the server leads."""

    def known(self, plan: Plan, survey: Survey, inventory: Inventory) -> Plan:
        # the ledger has a run only after its settings were written
        return msgspec.structs.replace(plan, lacks={})

    def summary(self, run: ActiveRun) -> tuple[str, tuple[str, ...]]:
        others = [host.name for host in run.ensemble.inventory.hosts if host.name not in run.plan.hosts]
        if others:
            # two newcomers of three voters would be a quorum, so the second one must wait (R2)
            return "it tolerates no failure yet", (f"zkprov add-node {' '.join(others[:2])} --wait",)
        return "it tolerates no failure yet", (
            f"add two hosts to {run.ensemble.inventory.path}, then: zkprov add-node",
        )
