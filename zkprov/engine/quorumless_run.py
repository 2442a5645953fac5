"""The life cycle of a run that begins without a quorum.

Such a run has neither the lock nor the ledger. It relies on this machine's journal, and on the fences on the hosts.
"""

from __future__ import annotations

import contextlib
from functools import partial

from zkprov.engine.journal.event_kinds import ClientWarning, RunResumed
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Run
from zkprov.engine.preconditions.open_run import names_another_run, open_run_error
from zkprov.engine.preconditions.staleness import check_same_sources
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.ending import Ending, RunStop, carry_out
from zkprov.engine.run.signals import early_signal_error
from zkprov.engine.run.step_admission import check_time
from zkprov.engine.run.suggestions import RunError
from zkprov.engine.runner import Runner
from zkprov.model.errors import BusyError, ZkprovError
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.options import check_options
from zkprov.plan.plan import Plan
from zkprov.plan.provenance import Provenance
from zkprov.plan.run_state import OPEN_STATES, State


class QuorumlessRun(PlanRun):
    """Applies, resumes and aborts such a run. A capability implements `act`, and decides how its run ends."""

    keeps_copies = False
    """Whether the run keeps copies of the files that it replaces. They are removed with its fences."""

    def __init__(self, plan: Plan, runner: Runner) -> None:
        super().__init__(plan, runner)
        self.runner = runner
        self._about_hooks: list[str] = []

    def apply(self) -> Result:
        """Runs the plan. Raises a `ZkprovError` only if nothing was begun."""
        check_same_sources(self.ensemble, self.plan)
        check_options(self.plan.options, self.ensemble.inventory)
        earlier = self.journal.get_run(self.plan.id)
        if earlier is not None and earlier.state in OPEN_STATES:
            raise self.unfinished_error(earlier)

        if nothing_to_do := self.check_may_begin():
            return nothing_to_do
        check_time(self.runner, self.whole_plan, 1)
        self.attempt = 0 if earlier is None else earlier.attempt + 1
        return self._run_from(1)

    def resume(self, record: Run, run_id: str = "") -> Result:
        """Continues with the interrupted step. Raises `BusyError` if `run_id` names another run."""
        if names_another_run(run_id, record.id):
            raise self.unfinished_error(record)
        self.runner.take_process_lock(record.id, record.attempt)
        self.whole_plan, self._about_hooks = self.runner.with_present_hooks(self.whole_plan)
        check_time(self.runner, self.whole_plan, record.head, resumes=True)
        self.check_may_resume()
        self.attempt = record.attempt + 1
        return self._run_from(record.head)

    def abort(self, record: Run) -> Result:
        """Ends the run, in an attempt of its own."""
        self.runner.take_process_lock(record.id, record.attempt)
        self.attempt = record.attempt + 1
        self.runner.begin(self.whole_plan, record.head, self.attempt)
        self.current_step = self.whole_plan.step_numbered(min(max(record.head, 1), self.whole_plan.last_number))
        return carry_out(self, partial(self.end_for_abort, record))

    def _run_from(self, first: int) -> Result:
        self.runner.begin(self.whole_plan, first, self.attempt)
        self.current_step = self.whole_plan.step_numbered(first)
        return carry_out(self, partial(self._announce_and_run, first), self.after_error)

    def _announce_and_run(self, first: int) -> Ending | Result:
        if self.is_retry:
            self.events.emit(RunResumed(head=first, attempt=self.attempt, first_by=self.plan.made_by))
            for line in self._about_hooks:
                self.events.emit(ClientWarning(what=line))
        else:
            self.announce()
        return self.take_all_steps(first)

    # What a capability implements

    def check_may_begin(self) -> Result | None:
        """Raises `ZkprovError` if the run must not begin. Returns a result if there is nothing to do, otherwise None."""
        raise NotImplementedError

    def check_may_resume(self) -> None:
        """Raises `ZkprovError` if the run must not be resumed."""
        self.runner.check_hosts_unfenced(self.plan)

    def take_all_steps(self, first: int) -> Ending | Result:
        """Runs the steps from number `first` on. A result is that of `Runner.continue_with_quorum`."""
        raise NotImplementedError

    def after_error(self, error: RunError) -> Ending:
        """How the run ends after an error in `current_step`."""
        raise NotImplementedError

    def end_for_abort(self, record: Run) -> Ending:
        """Completes or undoes what must not remain of an aborted run."""
        raise NotImplementedError

    def unfinished_error(self, record: Run) -> BusyError:
        """The error for a command that must wait until the run in `record` has ended."""
        return open_run_error(OpenRun(record.id, record.head), "the journal")

    # What a capability uses

    @property
    def provenance(self) -> Provenance:
        """With this, the same change is planned again, to see whether the plan still holds."""
        return Provenance(self.plan.id, self.plan.made_at, self.plan.made_by, self.plan.zkprov)

    def check_no_signal(self) -> None:
        if self.stop.is_set():
            raise early_signal_error()

    # What `carry_out` calls: see `EndingRun`

    def release_hosts(self, state: State) -> list[str]:
        unreached = []
        for name in self.plan.hosts:
            try:
                self.release_host(name)
            except ZkprovError:
                unreached.append(name)
        return unreached

    def release_host(self, name: str) -> None:
        host = self.ensemble.host(name)
        if host.fence.held_by() != self.plan.id:
            return
        if self.keeps_copies:
            host.fence.take(self.holder)
            host.files.drop_replaced(self.holder)
        host.fence.release(self.holder)

    def record_end(self, state: State) -> None:
        self.journal.finish(self.plan.id, state, self.clock.now())

    def record_stop(self, stop: RunStop) -> None:
        """The journal has the step already."""
        with contextlib.suppress(ZkprovError):
            self.record_end(State.STOPPED)
