"""The life cycle of a run that begins without a quorum.

Such a run has neither the lock nor the ledger. It relies on this machine's journal, and on the fences on the hosts.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from zkprov.engine.admission.open_run import names_another_run, open_run_error
from zkprov.engine.admission.staleness import check_same_sources
from zkprov.engine.journal.event_kinds import RunResumed
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Run
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.signals import early_signal_error
from zkprov.engine.runner import Runner
from zkprov.hosts.host import Host
from zkprov.model.errors import BusyError, ZkprovError
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.options import check_options
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State


class QuorumlessRun(PlanRun):
    """Applies, resumes and aborts such a run. A capability implements `check_may_begin`, `carry_out`, `act` and `record_abort`."""

    def __init__(self, plan: Plan, runner: Runner) -> None:
        super().__init__(plan, runner)
        self.runner = runner

    def apply(self) -> Result:
        """Runs the plan. Raises a `ZkprovError` only if nothing was begun."""
        check_same_sources(self.ensemble, self.plan)
        check_options(self.plan.options, self.ensemble.inventory)
        earlier = self.journal.get_run(self.plan.id)
        if earlier is not None and earlier.state in OPEN_STATES:
            raise self.unfinished_error(earlier)

        if nothing_to_do := self.check_may_begin():
            return nothing_to_do
        self.attempt = 0 if earlier is None else earlier.attempt + 1
        return self._run_from(1)

    def resume(self, record: Run, run_id: str = "") -> Result:
        """Continues with the interrupted step. Raises `BusyError` if `run_id` names another run."""
        if names_another_run(run_id, record.id):
            raise self.unfinished_error(record)
        self.runner.take_process_lock(record.id, record.attempt)
        check_same_sources(self.ensemble, self.plan, "or end the run: zkprov abort")
        self.check_may_resume()
        self.attempt = record.attempt + 1
        return self._run_from(record.head)

    def abort(self, record: Run) -> Result:
        """Ends the run, in an attempt of its own."""
        self.runner.take_process_lock(record.id, record.attempt)
        self.attempt = record.attempt + 1
        self.runner.begin(self.whole_plan, record.head, self.attempt)
        return self.record_abort(record)

    def _run_from(self, first: int) -> Result:
        self.runner.begin(self.whole_plan, first, self.attempt)
        self.current_step = self.whole_plan.step_numbered(first)
        return self.carry_out(first)

    # What a capability implements

    def check_may_begin(self) -> Result | None:
        """Raises `ZkprovError` if the run must not begin. Returns a result if there is nothing to do, otherwise None."""
        raise NotImplementedError

    def check_may_resume(self) -> None:
        """Raises `ZkprovError` if the run must not be resumed."""
        self.runner.check_hosts_unfenced(self.plan)

    def carry_out(self, first: int) -> Result:
        """Runs the steps from number `first` on, and records how the run ends."""
        raise NotImplementedError

    def record_abort(self, record: Run) -> Result:
        """Releases the hosts of an aborted run, and records its end."""
        raise NotImplementedError

    def unfinished_error(self, record: Run) -> BusyError:
        """The error for a command that must wait until the run in `record` has ended."""
        return open_run_error(OpenRun(record.id, record.head), "the journal")

    # What a capability uses

    def check_no_signal(self) -> None:
        if self.stop.is_set():
            raise early_signal_error()

    def announce_attempt(self, first: int) -> None:
        """Emits the first event of this attempt, which begins with step `first`."""
        if self.is_retry:
            self.events.emit(RunResumed(head=first, attempt=self.attempt, first_by=self.plan.made_by))
        else:
            self.announce()

    @contextlib.contextmanager
    def recording_crash(self) -> Iterator[None]:
        """Records that the run has stopped if the block raises an exception that no step is expected to raise."""
        try:
            yield
        except (GateFailed, ZkprovError):
            raise
        except Exception:
            self.try_record_end(State.STOPPED)
            raise

    def record_end(self, state: State) -> None:
        self.journal.finish(self.plan.id, state, self.clock.now())

    def try_record_end(self, state: State) -> None:
        """Like `record_end`, for a run whose result matters more than a failure of the journal."""
        with contextlib.suppress(ZkprovError):
            self.record_end(state)

    def release_hosts(self) -> list[str]:
        """Removes this run's fences. Returns the hosts that could not be reached."""
        unreached = []
        for name in self.plan.hosts:
            try:
                host = self.ensemble.host(name)
                if host.fence.held_by() == self.plan.id:
                    host.fence.release(self.holder)
            except ZkprovError:
                unreached.append(name)
        return unreached

    def release_with_copies(self, host: Host) -> None:
        """Removes this run's fence from the host, and its copies of the files that it has replaced."""
        if host.fence.held_by() == self.plan.id:
            host.fence.take(self.holder)
            host.files.drop_replaced(self.holder)
            host.fence.release(self.holder)
