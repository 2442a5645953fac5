"""Applies, resumes and aborts runs: opens and closes the session, the lock, the ledger and the journal that a run needs."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping
from functools import partial
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.topology import topology_of
from zkprov.engine.admission.left_fences import continuation_without_plan, holder_after_release, remedy_of_unknown_run
from zkprov.engine.admission.open_run import (
    begins_without_quorum,
    find_open_run,
    find_own_run,
    not_aborted_error,
    open_run_error,
)
from zkprov.engine.admission.staleness import (
    already_applied,
    check_rendering,
    check_same_place,
    check_same_sources,
    check_unchanged,
)
from zkprov.engine.admission.write_access import WriteAccess, acting_on, check_not_paused, locked
from zkprov.engine.executor import Executor, why_too_late
from zkprov.engine.handler import Handler, OwnRun, handler_of, traits_in
from zkprov.engine.journal.event_kinds import RunResumed
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Journal, Run
from zkprov.engine.resume.ledger_run import Acceptance, unfinished_run_error
from zkprov.engine.resume.repair import repair_leftovers
from zkprov.engine.resume.run_origin import as_recorded
from zkprov.engine.run.canary import with_writes, writing
from zkprov.engine.run.signals import early_signal_error
from zkprov.engine.run.suggestions import suggestions_then
from zkprov.engine.run.time_limit import NewLimits
from zkprov.engine.steps.closing_events import emit_run_ended
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.members import ensure_ledger
from zkprov.ensemble.ledger.store import Ledger, RunDocument
from zkprov.ensemble.surveys.moved_members import locate_moved_members, survey_at_present_ports
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.ensemble.write.reconfig import Reconfigurer
from zkprov.ensemble.write.reconfig_rights import remedy_for_blocker
from zkprov.model.errors import BusyError, InterruptedRun, NoAnswerError, NotHealthyError, UnreachableError, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import RESUME, STATUS, Suggestion, suggestion_lines
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.options import check_options
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State
from zkprov.plan.time_window import leaves_server_unfinished
from zkprov.plan.traits import Traits
from zkprov.system.clock import Clock
from zkprov.system.tasks import at_once


class _Attempt(NamedTuple):
    run: str
    number: int


class Runner:
    """Runs plans on one ensemble.

    `handlers`: kind of plan → its handler (`operations/registry.py`)
    `who`: the operator, as the journal and the ledger record it
    `stop`: ends a run within seconds
    `readers`: get every event

    `head` is the number of the step that a run is at. Each `apply`, `resume` and `abort` of a plan is an `attempt` with a higher number.
    """

    def __init__(  # noqa: PLR0913 - these are all that a run gets from outside, and the simulation replaces each
        self,
        ensemble: Ensemble,
        journal: Journal,
        handlers: Mapping[str, Handler],
        *,
        who: str,
        clock: Clock,
        stop: threading.Event,
        readers: list[Callable[[Event], None]],
    ) -> None:
        self.ensemble = ensemble
        self.journal = journal
        self.who = who
        self.clock = clock
        self.stop = stop
        self.handlers = handlers
        self.readers = [journal.record, *readers]
        self.lock_timeout_s = 0.0
        """How long to wait for another run's lock. With 0, only as long as the lock of a dead run can remain."""
        self.until: float | None = None
        """When the run must pause, in seconds since 1970."""
        self.limits = NewLimits()
        """The time limits for an unfinished run that is resumed or aborted."""
        ensemble.stop = stop
        self.acceptance = Acceptance(ensemble, journal, handlers)
        self._current_run = ""
        self._process_lock = journal.process_lock()
        self._killed: _Attempt | None = None
        """The attempt whose lock this runner has taken over from a killed process."""

    def traits_of(self, plan: Plan) -> Traits:
        return traits_in(self.handlers, plan)

    def close(self) -> None:
        """Lets other processes continue the runs of this one."""
        if self._killed is not None:
            # only the lock shows that a run was killed, so without it the run would count as running forever
            with contextlib.suppress(ZkprovError):
                self._record_as_stopped(self._killed)
        self._process_lock.close()

    def _record_as_stopped(self, killed: _Attempt) -> None:
        record = self.journal.get_run(killed.run)
        if record is not None and record.state is State.RUNNING and record.attempt == killed.number:
            self.journal.finish(record.id, State.STOPPED, self.clock.now())

    def give_up(self) -> None:
        """Records that the run stopped, when a second signal ends this process at once. Never raises."""
        with contextlib.suppress(Exception):
            if self._current_run:
                self.journal.finish(self._current_run, State.STOPPED, self.clock.now())

    # Apply

    def apply(self, plan: Plan) -> Result:
        """Runs a plan, or reports that it has already been applied. Raises `ZkprovError` only if nothing was changed."""
        handler = handler_of(plan, self.handlers)
        if handler.own_run is not None:
            return handler.own_run(plan, self).apply()

        survey = self._survey_for(plan)
        check_same_sources(self.ensemble, plan)
        # the options were checked when the plan was made, but its file may have been edited
        check_options(plan.options, self.ensemble.inventory)
        if not self.lock_timeout_s:
            self.check_free(plan)
        check_rendering(self.ensemble, plan, survey)

        with acting_on(self, survey) as access:
            self._check_may_reconfigure(plan, access)
            if self.stop.is_set():
                raise early_signal_error()
            with locked(self, access.ledger, plan.id, begins=True):
                return self._apply_with_lock(plan, access)

    def _survey_for(self, plan: Plan) -> Survey:
        """A recent survey. A member that the plan moves is asked where it is now, whatever the inventory says."""
        survey = self.ensemble.surveys.last or self.ensemble.survey()
        if not plan.moved:
            return survey
        survey = survey_at_present_ports(self.ensemble, survey)
        live = topology_of(survey).live
        if live is None:
            return survey
        locate_moved_members(self.ensemble, plan, live)
        return self.ensemble.survey()

    def _check_may_reconfigure(self, plan: Plan, access: WriteAccess) -> None:
        """Raises `NotHealthyError` if the plan needs a `reconfig`, and the ensemble would refuse one from this session."""
        if not plan.servers or not plan.reconfigures:
            return
        if blocker := Reconfigurer(access.client, clock=self.clock).find_blocker(plan.servers[0]):
            raise NotHealthyError(
                f"this ensemble cannot be changed from here: {blocker.why}",
                place=plan.ensemble,
                remedy=remedy_for_blocker(blocker, self.ensemble),
            )

    def _apply_with_lock(self, plan: Plan, access: WriteAccess) -> Result:
        may_have_waited = self.lock_timeout_s > 0
        if may_have_waited:
            self.check_free(plan)  # the run that had the hosts may have ended during the wait
        survey = self.ensemble.survey(clients=False)
        surveyed_at = self.clock.monotonic()

        last_run = access.ledger.read_run()
        if last_run is not None and last_run.state in OPEN_STATES:
            check_not_paused(access.ledger)  # the operator learns of a pause first
            raise unfinished_run_error(last_run)
        if nothing_to_do := already_applied(self.ensemble, plan, survey, last_run):
            return nothing_to_do
        check_unchanged(self.ensemble, plan, self.traits_of(plan), survey, waited=may_have_waited)
        check_not_paused(access.ledger)
        self._check_time(plan, head=1)

        attempt = self._next_attempt(plan, last_run)
        self.begin(plan, head=1, attempt=attempt)
        run = self._open_new_run(plan, access, survey, attempt)
        run.gates.keep(survey, surveyed_at)
        return self._carry_out(run, first=1)

    def _next_attempt(self, plan: Plan, last_run: RunDocument | None) -> int:
        """The number of the next attempt at the plan.

        A plan that was undone or aborted may be applied again. It must not reuse the names of the folders that it moved aside.
        """
        attempts = []
        if last_run is not None and last_run.run == plan.id:
            attempts.append(last_run.attempt)
        if (record := self.journal.get_run(plan.id)) is not None:
            attempts.append(record.attempt)
        return max(attempts, default=-1) + 1

    def _open_new_run(self, plan: Plan, access: WriteAccess, survey: Survey, attempt: int) -> Executor:
        """Like `_open_run`. If that fails, the run ends in the journal, unless the ledger may have it."""
        may_be_recorded = False
        try:
            ensure_ledger(self.ensemble, access.ledger, plan, survey)
            may_be_recorded = True
            return self._open_run(plan, access, head=1, attempt=attempt)
        except ZkprovError as error:
            # a write that got no answer can still be committed by the next leader
            is_undecided = may_be_recorded and isinstance(error, NoAnswerError)
            self.journal.finish(plan.id, State.STOPPED if is_undecided else State.ABORTED, self.clock.now())
            raise

    def check_free(self, plan: Plan) -> None:
        """Raises `BusyError` if another run has a host of the plan. The fence of a run that has ended is removed."""
        holders = at_once(self.ensemble.tasks, partial(self._fence_holder, plan), plan.hosts)
        for name, holder in zip(plan.hosts, holders, strict=True):
            if holder is not None and holder != plan.id:
                raise self._busy_host(name, holder)

    def _fence_holder(self, plan: Plan, name: str) -> str | None:
        """The id of the run that has the fence of this host; None if there is none."""
        try:
            return holder_after_release(
                self.ensemble.host(name), self.ensemble.surveys.last, self.journal, self.handlers
            )
        except ZkprovError:
            if plan.may_be_silent(name):
                return None
            raise

    def _busy_host(self, name: str, holder: str) -> BusyError:
        """The error for a host that has the fence of run `holder`."""
        if continuation := continuation_without_plan(holder, self.handlers):
            return BusyError(f"run {holder} is unfinished", place=name, remedy=continuation)

        survey = self.ensemble.survey()  # the run may have begun after the last one
        open_run = find_open_run(survey, self.journal, self.ensemble.inventory.ensemble, self.handlers)
        if open_run is None and ledger_of(survey) is not None:
            problem = f"run {holder} blocks this host, but the ensemble has no unfinished run"
            return BusyError(problem, place=name, remedy=remedy_of_unknown_run(holder, name))
        if open_run is None or open_run.run != holder:
            open_run = OpenRun(holder, step=0)
        return open_run_error(open_run, name)

    # Resume

    def resume(self, only: str = "") -> Result | None:
        """Continues the unfinished run of the ledger or the journal, after `repair_leftovers`. Returns None if there is none.

        `only`: the id of the run that is meant; empty for any

        Raises `BusyError` if another run is unfinished, `BadInput` if a person must confirm the run first, and `StaleError` if the
        inventory or the templates have changed since the plan was made.
        """
        if quorumless := self._unfinished_quorumless_run():
            try:
                return self._own_run(quorumless).resume(quorumless, only)
            except UnreachableError as error:
                error.remedy = suggestions_then(error, RESUME, Suggestion("zkprov abort", "ends the run instead"))
                raise

        survey = repair_leftovers(self, only)
        with acting_on(self, survey) as access:
            document = self._unfinished_run(access.ledger)
            if document is None:
                return None
            # ask before taking the lock, so that no other run waits for the answer
            self.acceptance.accept(document, access.ledger, only)
            with locked(self, access.ledger, document.run):
                return self._resume_with_lock(access, only)

    def _resume_with_lock(self, access: WriteAccess, only: str) -> Result | None:
        check_not_paused(access.ledger)
        document = self._unfinished_run(access.ledger)  # it may have changed during the wait for the lock
        if document is None:
            return None
        document = self.acceptance.accept(document, access.ledger, only)
        check_same_sources(self.ensemble, document.plan, "or end the run: zkprov abort")
        check_options(document.plan.options, self.ensemble.inventory)
        document = self.acceptance.restrict(document)

        head = document.head
        was_begun = self.journal.was_begun(document.run, head)
        if not leaves_server_unfinished(document.plan, head, begun=was_begun):
            self._check_time(document.plan, head)

        attempt = document.attempt + 1
        plan = self._take_over(document, access.ledger, attempt)
        ensure_ledger(self.ensemble, access.ledger, plan)
        run = self._open_run(plan, access, head, attempt)
        run.events.emit(RunResumed(head=head, attempt=attempt, first_by=document.who))
        return self._carry_out(run, head)

    # Abort

    def abort(self, only: str = "", *, ledger_only: bool = False) -> Result | None:
        """Ends the unfinished run, and removes a joiner that has no vote yet. Returns None if there is no such run.

        `only`: as for `resume`
        `ledger_only`: change no host, wherever the run came from. The same holds for a run that no zkprov can have written.
        """
        quorumless = self._unfinished_quorumless_run()
        if quorumless is not None and only in ("", quorumless.id):
            if not ledger_only:
                return self._own_run(quorumless).abort(quorumless)
            if only:
                raise not_aborted_error(quorumless, only)

        # from here on, only a run in the ledger is ended, and it must not be the quorumless one
        survey = repair_leftovers(self, only, aborts=True, touches_hosts=not ledger_only)
        if quorumless is not None and not endpoints_of(survey):
            raise not_aborted_error(quorumless, only)
        with acting_on(self, survey) as access:
            document = self._unfinished_run(access.ledger)
            if quorumless is not None and (document is None or document.run == quorumless.id):
                raise not_aborted_error(quorumless, only)
            if document is None:
                return None
            if not self._why_no_hosts(document, ledger_only=ledger_only):
                # ask before taking the lock, so that no other run waits for the answer
                self.acceptance.accept(document, access.ledger, only)
            with locked(self, access.ledger, document.run, ignore_pause=True):
                return self._abort_with_lock(access, only, ledger_only=ledger_only)

    def _why_no_hosts(self, document: RunDocument, *, ledger_only: bool) -> str:
        """Why `abort` must touch no host for this run; empty if it may."""
        if ledger_only:
            return "as requested (--ledger-only)"
        return self.acceptance.flaw(document)

    def _abort_with_lock(self, access: WriteAccess, only: str, *, ledger_only: bool) -> Result | None:
        document = self._unfinished_run(access.ledger)  # it may have changed during the wait for the lock
        if document is None:
            return None
        if why := self._why_no_hosts(document, ledger_only=ledger_only):
            return self._end_without_hosts(document, access.ledger, only, why)
        document = self.acceptance.accept(document, access.ledger, only)
        check_same_place(self.ensemble, document, self.traits_of(document.plan))

        attempt = document.attempt + 1
        plan = self._take_over(document, access.ledger, attempt)
        run = self._open_run(plan, access, document.head, attempt)
        return emit_run_ended(run, run.abort(document.head))

    def _end_without_hosts(self, document: RunDocument, ledger: Ledger, only: str, why: str) -> Result:
        if only not in ("", document.run):
            raise unfinished_run_error(document)
        ledger.claim(msgspec.structs.replace(document, state=State.ABORTED))
        return Result(
            run=document.run,
            state=State.ABORTED,
            exit_code=ExitCode.DONE,
            headline=f"Ended run {document.run} in the record of the ensemble only. No host was touched: {why}.",
            stands="the ensemble is unchanged",
            next=suggestion_lines([STATUS]),
        )

    # Runs that begin without a quorum

    def _unfinished_quorumless_run(self) -> Run | None:
        return find_own_run(self.journal, self.ensemble.inventory.ensemble, self.handlers)

    def _own_run(self, record: Run) -> OwnRun:
        make_run = self.handlers[record.kind].own_run
        assert make_run is not None  # noqa: S101 - `find_own_run` returns no other record
        return make_run(self.limits.applied_to(record.plan), self)

    def continue_with_quorum(self, plan: Plan, head: int, attempt: int, complete: Callable[[Result], Result]) -> Result:
        """Runs the rest of a plan that began without a quorum. Now there is one, so this takes the lock and uses the ledger.

        `complete`: adds to the result what only the caller knows

        Raises `BusyError` if the ensemble is paused, or if another run is unfinished.
        """
        with acting_on(self, self.ensemble.survey()) as access, locked(self, access.ledger, plan.id):
            ledger = access.ledger
            check_not_paused(ledger)
            last_run = ledger.read_run()
            if last_run is not None and last_run.run == plan.id:
                # the ledger may know a later attempt, or a later step
                attempt = max(attempt, last_run.attempt + 1)
                if last_run.state in OPEN_STATES and ledger.is_protected(self.ensemble.credentials.identities):
                    ledger_head = min(last_run.head, len(plan.steps))
                    head = max(head, ledger_head)
            elif last_run is not None and last_run.state in OPEN_STATES:
                raise self.acceptance.blocked_by(last_run, ledger)

            self.begin(plan, head, attempt)
            ensure_ledger(self.ensemble, ledger, plan)
            run = self._open_run(plan, access, head, attempt)
            with writing(run.open_canary()) as canary:
                result = complete(run.carry_out(head))
                return emit_run_ended(run, with_writes(canary, result))

    def end_in_ledger(self, plan: Plan, head: int, attempt: int) -> None:
        """Records in the ledger that a run is aborted, if the ledger has it as unfinished."""
        with acting_on(self, self.ensemble.survey()) as access, locked(self, access.ledger, plan.id, ignore_pause=True):
            last_run = access.ledger.read_run()
            if last_run is not None and last_run.run == plan.id and last_run.state in OPEN_STATES:
                access.ledger.claim(self._document(plan, State.ABORTED, head, attempt))

    # What all of them share

    def begin(self, plan: Plan, head: int, attempt: int) -> None:
        """Records an attempt in the journal, before anything is done. Raises `BusyError` like `take_process_lock`."""
        self.take_process_lock(plan.id, attempt)
        self.journal.begin(plan, self.ensemble.inventory.path, self.who, self.clock.now(), head=head, attempt=attempt)

    def take_process_lock(self, run: str, attempt: int) -> None:
        """Raises `BusyError` if another process of this machine is at the same attempt. May be repeated."""
        was_killed = self._process_lock.is_abandoned(run, attempt)
        self._process_lock.take(run, attempt, self.who)
        if was_killed:
            self._killed = _Attempt(run, attempt)
        self._current_run = run

    def _check_time(self, plan: Plan, head: int) -> None:
        """Raises `BusyError` if step `head` would not end in time. Then nothing is begun."""
        if late := why_too_late(plan, head, self.until, self.clock, self.journal):
            remedy = "start earlier, or give a later --until"
            raise BusyError(f"not started, because it must pause by {late}", remedy=remedy)

    def _unfinished_run(self, ledger: Ledger) -> RunDocument | None:
        """The unfinished run in the ledger; None if there is none. Also brings the journal up to date."""
        last_run = ledger.read_run()
        open_run = None if last_run is None else self._if_unfinished(last_run, ledger)

        for record in self.journal.unfinished(self.ensemble.inventory.ensemble):
            if open_run is not None and record.id == open_run.run:
                continue
            if open_run is not None and not self.acceptance.is_known(open_run, ledger):
                continue  # any client could have replaced this run by the other one
            self._end_in_journal(record, last_run)
        return open_run

    def _if_unfinished(self, last_run: RunDocument, ledger: Ledger) -> RunDocument | None:
        """The last run of the ledger if it counts as unfinished; otherwise None."""
        if last_run.state in OPEN_STATES:
            return last_run
        if last_run.state is State.DONE and not ledger.is_protected(self.ensemble.credentials.identities):
            # any client could have written that it is done, so the last step in the journal is checked again
            return as_recorded(last_run, self.journal.get_run(last_run.run))
        return None

    def _end_in_journal(self, record: Run, last_run: RunDocument | None) -> None:
        """Ends a run that is unfinished only in the journal. It has ended elsewhere, or was never in the ledger."""
        if last_run is not None and last_run.run == record.id:
            self.journal.finish(record.id, last_run.state, self.clock.now())
        elif not begins_without_quorum(record.kind, self.handlers):
            self.journal.finish(record.id, State.ABORTED, self.clock.now())

    def _take_over(self, document: RunDocument, ledger: Ledger, attempt: int) -> Plan:
        """Records another attempt at a run here, before anything is done. Returns its plan, with the new time limits."""
        plan = self.limits.applied_to(document.plan)
        self.begin(plan, document.head, attempt)
        locate_moved_members(self.ensemble, plan, ledger.live())
        return plan

    def _open_run(self, plan: Plan, access: WriteAccess, head: int, attempt: int) -> Executor:
        """Records in the ledger that the run is in progress."""
        access.ledger.claim(self._document(plan, State.RUNNING, head, attempt))
        run = Executor(plan, self, handler_of(plan, self.handlers), access, attempt)
        run.until = self.until
        return run

    def _document(self, plan: Plan, state: State, head: int, attempt: int) -> RunDocument:
        return RunDocument(run=plan.id, state=state, head=head, attempt=attempt, who=self.who, plan=plan)

    def _carry_out(self, run: Executor, first: int) -> Result:
        """Runs the steps from number `first` on, while the canary writes."""
        with writing(run.open_canary()) as canary:
            if first > 1:
                run.current_step = run.plan.steps[first - 1]  # a stop before that step must not record an earlier one
            try:
                run.announce()
                run.dependents.begin()
            except InterruptedRun as interruption:
                result = run.stopped_result(run.current_step, interruption)
            else:
                result = run.carry_out(first)
            result = with_writes(canary, run.with_warnings(result))
            return emit_run_ended(run, result)
