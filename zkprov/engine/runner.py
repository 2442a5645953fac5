"""Applies, resumes and aborts runs: opens and closes the session, the lock, the ledger and the journal that a run needs."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.topology import topology_of
from zkprov.engine.abort import Abort, with_missing_members
from zkprov.engine.admission.left_fences import holder_after_release, remedy_of_unknown_run, remedy_without_plan
from zkprov.engine.admission.open_run import begins_without_quorum, find_open_run, find_own_run, not_aborted, unfinished
from zkprov.engine.admission.staleness import (
    already_applied,
    check_rendering,
    check_same_place,
    check_same_sources,
    check_unchanged,
)
from zkprov.engine.admission.write_access import acting_on, locked, not_paused
from zkprov.engine.executor import Executor, why_too_late
from zkprov.engine.handler import Handler, OwnRun, UndoCause, handler_of, traits_in
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Journal, Run
from zkprov.engine.resume.ledger_run import Acceptance, already_unfinished
from zkprov.engine.resume.repair import repair_leftovers
from zkprov.engine.resume.run_origin import as_recorded
from zkprov.engine.run.canary import with_writes, writing
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import remedy_before
from zkprov.engine.run.time_limit import NewLimits
from zkprov.engine.steps.closing_events import emit_run_ended
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.members import ensure_ledger
from zkprov.ensemble.ledger.store import Ledger, RunDocument
from zkprov.ensemble.servers import RunCanary
from zkprov.ensemble.surveys.moved_members import look_where_it_is, look_where_they_are
from zkprov.ensemble.write import reconfig
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.ensemble.write.reconfig_rights import rights_remedy
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BusyError, InterruptedRun, NoAnswerError, NotHealthyError, UnreachableError, ZkprovError
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.excused import excused_ids
from zkprov.plan.options import check_options
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State
from zkprov.plan.time_window import leaves_server_unfinished
from zkprov.plan.traits import Traits
from zkprov.system.clock import Clock
from zkprov.system.tasks import at_once

if TYPE_CHECKING:
    from kazoo.client import KazooClient


class Runner:
    """Runs plans on one ensemble.

    `handlers`: kind of plan → its handler (`operations/registry.py`)
    `stop`: ends a run within seconds
    `readers`: get every event
    """

    def __init__(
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
        self._killed: tuple[str, int] | None = None
        """The run and attempt whose lock this runner has taken over from a killed process."""

    def traits_of(self, plan: Plan) -> Traits:
        return traits_in(self.handlers, plan)

    def close(self) -> None:
        """Lets other processes continue the runs of this one."""
        # only the lock shows that a run was killed, so without it the run would count as running forever
        with contextlib.suppress(ZkprovError):
            record = self.journal.get_run(self._killed[0]) if self._killed else None
            if record is not None and record.state is State.RUNNING and (record.id, record.attempt) == self._killed:
                self.journal.finish(record.id, State.STOPPED, self.clock.now())
        self._process_lock.close()

    def give_up(self) -> None:
        """Records that the run stopped, when a second signal ends this process at once. Never raises."""
        with contextlib.suppress(Exception):
            if self._current_run:
                self.journal.finish(self._current_run, State.STOPPED, self.clock.now())

    def apply(self, plan: Plan) -> Result:
        """Runs a plan, or reports that it has already been applied. Raises `ZkprovError` only if nothing was changed."""
        if (own := handler_of(plan, self.handlers).own_run) is not None:
            return own(plan, self).apply()
        survey = self.ensemble.last or self.ensemble.survey()
        if plan.moved:
            survey = look_where_they_are(self.ensemble, survey)
            if (live := topology_of(survey).live) is not None:
                look_where_it_is(self.ensemble, plan, live)
                survey = self.ensemble.survey()
        check_same_sources(self.ensemble, plan)
        # the options were checked when the plan was made, but its file may have been edited
        check_options(plan.options, self.ensemble.inventory)
        if not self.lock_timeout_s:
            self.check_free(plan)
        check_rendering(self.ensemble, plan, survey)
        with acting_on(self, survey) as (client, ledger, endpoints):
            refused = ""
            if plan.servers and plan.reconfigures:
                refused = reconfig.why_no_reconfig(client, plan.servers[0], self.clock)
            if refused:
                raise NotHealthyError(
                    f"this ensemble cannot be changed from here: {refused}",
                    place=plan.ensemble,
                    remedy=rights_remedy(refused, self.ensemble),
                )
            if self.stop.is_set():
                raise InterruptedRun("stopped by a signal before the run began")
            with locked(self, ledger, plan.id, begins=True):
                if self.lock_timeout_s:
                    self.check_free(plan)  # the run that had the hosts may have ended during the wait
                survey = self.ensemble.survey(clients=False)
                ended = self.clock.monotonic()
                standing = ledger.read_run()
                other = standing if standing is not None and standing.state in OPEN_STATES else None
                if other is None:
                    if (nothing := already_applied(self.ensemble, plan, survey, standing)) is not None:
                        return nothing
                    check_unchanged(self.ensemble, plan, self.traits_of(plan), survey, waited=self.lock_timeout_s > 0)
                not_paused(ledger)
                if other is not None:
                    raise already_unfinished(other)
                self._check_time(plan, 1)
                attempt = self._next_attempt(plan, standing)
                self.begin(plan, 1, attempt)
                run = self._open_new_run(plan, client, ledger, survey, attempt)
                run.gates.keep(survey, ended)
                return self._carry_out(run, 1, endpoints)

    def _open_new_run(self, plan: Plan, client: KazooClient, ledger: Ledger, survey: Survey, attempt: int) -> Executor:
        """Like `_open_run`. If that fails, the run ends in the journal, unless the ledger may have it."""
        may_be_recorded = False
        try:
            ensure_ledger(self.ensemble, ledger, plan, survey)
            may_be_recorded = True
            return self._open_run(plan, client, ledger, 1, attempt)
        except ZkprovError as problem:
            # a write that got no answer can still be committed by the next leader
            is_undecided = may_be_recorded and isinstance(problem, NoAnswerError)
            self.journal.finish(plan.id, State.STOPPED if is_undecided else State.ABORTED, self.clock.now())
            raise

    def _next_attempt(self, plan: Plan, standing: RunDocument | None) -> int:
        """A plan that was undone or aborted may be applied again. It must not reuse the names of the folders that it moved aside."""
        attempts = [standing.attempt] if standing is not None and standing.run == plan.id else []
        if (record := self.journal.get_run(plan.id)) is not None:
            attempts.append(record.attempt)
        return max(attempts, default=-1) + 1

    def check_free(self, plan: Plan) -> None:
        """Raises `BusyError` if another run has a host of the plan. The fence of a run that has ended is removed."""

        def fenced_by(name: str) -> str | None:
            try:
                return holder_after_release(self.ensemble.host(name), self.ensemble.last, self.journal, self.handlers)
            except ZkprovError:
                if plan.may_be_silent(name):
                    return None
                raise

        for name, holder in zip(plan.hosts, at_once(self.ensemble.tasks, fenced_by, plan.hosts), strict=True):
            if holder in (None, plan.id):
                continue
            raise self._busy_host(name, holder)

    def _busy_host(self, name: str, holder: str) -> BusyError:
        """The error for a host that has the fence of run `holder`."""
        if remedy := remedy_without_plan(holder, self.handlers):
            return BusyError(f"run {holder} is unfinished", place=name, remedy=remedy)
        survey = self.ensemble.survey()  # the run may have begun after the last one
        found = find_open_run(survey, self.journal, self.ensemble.inventory.ensemble, self.handlers)
        if found is None and ledger_of(survey) is not None:
            what = f"run {holder} blocks this host, but the ensemble has no unfinished run"
            return BusyError(what, place=name, remedy=remedy_of_unknown_run(holder, name))
        if found is None or found.run != holder:
            found = OpenRun(holder, 0)
        return unfinished(found, name)

    def resume(self, only: str = "") -> Result | None:
        """Continues the unfinished run of the ledger or the journal, after `repair_leftovers`. Returns None if there is none.

        `only`: the id of the run that is meant; empty for any

        Raises `BusyError` if another run is unfinished, `BadInput` if a person must confirm the run first, and `StaleError` if the
        inventory or the templates have changed since the plan was made.
        """
        if own := find_own_run(self.journal, self.ensemble.inventory.ensemble, self.handlers):
            try:
                return self._own_run(own).resume(own, only)
            except UnreachableError as problem:
                problem.remedy = remedy_before(problem, "zkprov resume", "zkprov abort    ends the run instead")
                raise
        with acting_on(self, repair_leftovers(self, only)) as (client, ledger, endpoints):
            standing = self._unfinished_run(ledger)
            if standing is None:
                return None
            # ask before taking the lock, so that no other run waits for the answer
            self.acceptance.accept(standing, ledger, only)
            with locked(self, ledger, standing.run):
                not_paused(ledger)
                standing = self._unfinished_run(ledger)
                if standing is None:
                    return None
                standing = self.acceptance.accept(standing, ledger, only)
                check_same_sources(self.ensemble, standing.plan, "or end the run: zkprov abort")
                check_options(standing.plan.options, self.ensemble.inventory)
                standing = self.acceptance.restrict(standing)
                begun = self.journal.was_begun(standing.run, standing.head)
                if not leaves_server_unfinished(standing.plan, standing.head, begun=begun):
                    self._check_time(standing.plan, standing.head)
                plan, attempt = self._take_over(standing, ledger)
                ensure_ledger(self.ensemble, ledger, plan)
                run = self._open_run(plan, client, ledger, standing.head, attempt)
                run.events.emit("run.resumed", head=standing.head, attempt=attempt, first_by=standing.who)
                return self._carry_out(run, standing.head, endpoints)

    def abort(self, only: str = "", *, ledger_only: bool = False) -> Result | None:
        """Ends the unfinished run, and removes a joiner that has no vote yet. Returns None if there is no such run.

        `only`: as for `resume`
        `ledger_only`: change no host, whoever wrote the run. That is also done if no zkprov can have written it.
        """
        own = find_own_run(self.journal, self.ensemble.inventory.ensemble, self.handlers)
        if own is not None and only in ("", own.id) and not ledger_only:
            return self._own_run(own).abort(own)
        if own is not None and only == own.id:
            raise not_aborted(own, only)
        survey = repair_leftovers(self, only, aborts=True, touches_hosts=not ledger_only)
        if own is not None and not endpoints_of(survey):
            raise not_aborted(own, only)
        with acting_on(self, survey) as (client, ledger, _):
            standing = self._unfinished_run(ledger)
            if own is not None and (standing is None or standing.run == own.id):
                raise not_aborted(own, only)
            if standing is None:
                return None
            if not (ledger_only or self.acceptance.flaw(standing)):
                self.acceptance.accept(standing, ledger, only)
            with locked(self, ledger, standing.run, ignore_pause=True):
                standing = self._unfinished_run(ledger)
                if standing is None:
                    return None
                if why := "as requested (--ledger-only)" if ledger_only else self.acceptance.flaw(standing):
                    return self._end_without_hosts(standing, ledger, only, why)
                standing = self.acceptance.accept(standing, ledger, only)
                check_same_place(self.ensemble, standing, self.traits_of(standing.plan))
                plan, attempt = self._take_over(standing, ledger)
                run = self._open_run(plan, client, ledger, standing.head, attempt)
                step = plan.steps[standing.head - 1]
                run.gates.leaving = excused_ids(plan, step.number)
                try:
                    run.events.emit("run.aborting", head=standing.head, by=self.who)
                    undone = run.undo(step, UndoCause.ABORT)
                    live = run.handler.give_up(run, step, undone)
                    left = run.unfence(given_up=True)
                    run.end(State.ABORTED, standing.head)
                except (ZkprovError, GateFailed) as error:
                    remedy = remedy_before(error, "zkprov abort", "zkprov resume    continues it instead")
                    return emit_run_ended(
                        run, run.stopped_result(step, InterruptedRun(f"not aborted: {error}", remedy=remedy))
                    )
                return emit_run_ended(
                    run, with_missing_members(run, run.handler.aborted(run, Abort(step, live, undone, left)))
                )

    def _own_run(self, record: Run) -> OwnRun:
        """`record`: of a run that began without a quorum."""
        make = self.handlers[record.kind].own_run
        assert make is not None  # noqa: S101
        return make(self.limits.applied_to(record.plan), self)

    def continue_with_quorum(self, plan: Plan, head: int, attempt: int, more: Callable[[Result], Result]) -> Result:
        """Runs the rest of a plan that began without a quorum. Now there is one, so this takes the lock and uses the ledger.

        `more`: completes the result

        Raises `BusyError` if the ensemble is paused, or if another run is unfinished.
        """
        with (
            acting_on(self, self.ensemble.survey()) as (client, ledger, endpoints),
            locked(self, ledger, plan.id),
        ):
            not_paused(ledger)
            standing = ledger.read_run()
            if standing is not None and standing.run == plan.id:
                attempt = max(attempt, standing.attempt + 1)
                if standing.state in OPEN_STATES and ledger.is_protected(self.ensemble.identities):
                    head = max(head, min(standing.head, len(plan.steps)))
            elif standing is not None and standing.state in OPEN_STATES:
                raise self.acceptance.blocked_by(standing, ledger)
            self.begin(plan, head, attempt)
            ensure_ledger(self.ensemble, ledger, plan)
            run = self._open_run(plan, client, ledger, head, attempt)
            with writing(self._canary(run, endpoints)) as canary:
                return emit_run_ended(run, with_writes(canary, more(run.carry_out(head))))

    def end_in_ledger(self, plan: Plan, head: int, attempt: int) -> None:
        """Records in the ledger that a run is aborted, if the ledger has it as unfinished."""
        with (
            acting_on(self, self.ensemble.survey()) as (_, ledger, _endpoints),
            locked(self, ledger, plan.id, ignore_pause=True),
        ):
            standing = ledger.read_run()
            if standing is not None and standing.run == plan.id and standing.state in OPEN_STATES:
                ledger.claim(RunDocument(plan.id, State.ABORTED, head, attempt, self.who, plan))

    def _check_time(self, plan: Plan, number: int) -> None:
        """Raises `BusyError` if step `number` would not end in time. Then nothing is begun."""
        if late := why_too_late(plan, number, self.until, self.clock, self.journal):
            raise BusyError(
                f"not started, because it must pause by {late}", remedy="start earlier, or give a later --until"
            )

    def _unfinished_run(self, ledger: Ledger) -> RunDocument | None:
        """The unfinished run in the ledger. A run that is unfinished only in the journal ended elsewhere, or was never in the ledger."""
        found = ledger.read_run()
        standing = found if found is not None and found.state in OPEN_STATES else None
        if found is not None and found.state is State.DONE and not ledger.is_protected(self.ensemble.identities):
            # any client could have written that it is done, so the last step in the journal is checked again
            standing = as_recorded(found, self.journal.get_run(found.run))
        for mine in self.journal.unfinished(self.ensemble.inventory.ensemble):
            if standing is None or mine.id != standing.run:
                if standing is not None and not self.acceptance.is_known(standing, ledger):
                    continue  # any client could have replaced this run by the other one
                if found is not None and found.run == mine.id:
                    self.journal.finish(mine.id, found.state, self.clock.now())
                elif not begins_without_quorum(mine.kind, self.handlers):
                    self.journal.finish(mine.id, State.ABORTED, self.clock.now())
        return standing

    def _end_without_hosts(self, found: RunDocument, ledger: Ledger, only: str, why: str) -> Result:
        if only not in ("", found.run):
            raise already_unfinished(found)
        ledger.claim(msgspec.structs.replace(found, state=State.ABORTED))
        return Result(
            found.run,
            State.ABORTED,
            0,
            f"Ended run {found.run} in the record of the ensemble only. No host was touched: {why}.",
            stands="the ensemble is unchanged",
            next=("zkprov status",),
        )

    def _take_over(self, standing: RunDocument, ledger: Ledger) -> tuple[Plan, int]:
        """Records another attempt of a run here, before anything is done. Returns its plan and the number of the attempt."""
        plan = self.limits.applied_to(standing.plan)
        attempt = standing.attempt + 1
        self.begin(plan, standing.head, attempt)
        look_where_it_is(self.ensemble, plan, ledger.live())
        return plan, attempt

    def begin(self, plan: Plan, head: int, attempt: int) -> None:
        """Records an attempt in the journal, before anything is done. Raises `BusyError` like `take_process_lock`."""
        self.take_process_lock(plan.id, attempt)
        self.journal.begin(plan, self.ensemble.inventory.path, self.who, self.clock.now(), head=head, attempt=attempt)

    def take_process_lock(self, run: str, attempt: int) -> None:
        """Raises `BusyError` if another process of this machine is at the same attempt. May be repeated."""
        was_killed = self._process_lock.is_abandoned(run, attempt)
        self._process_lock.take(run, attempt, self.who)
        if was_killed:
            self._killed = run, attempt
        self._current_run = run

    def _open_run(self, plan: Plan, client: KazooClient, ledger: Ledger, head: int, attempt: int) -> Executor:
        """Records in the ledger that the run is in progress."""
        ledger.claim(RunDocument(plan.id, State.RUNNING, head, attempt, self.who, plan))
        run = Executor(plan, self, handler_of(plan, self.handlers), client=client, ledger=ledger, attempt=attempt)
        run.until = self.until
        return run

    def _carry_out(self, run: Executor, first: int, endpoints: Sequence[HostPort]) -> Result:
        with writing(self._canary(run, endpoints)) as canary:
            if first > 1:
                run.current_step = run.plan.steps[first - 1]  # a stop before that step must not record an earlier one
            try:
                run.announce()
                run.dependents.begin()
            except InterruptedRun as stopped:
                result = run.stopped_result(run.current_step, stopped)
            else:
                result = run.carry_out(first)
            return emit_run_ended(run, with_writes(canary, run.with_doubts(result)))

    def _canary(self, run: Executor, endpoints: Sequence[HostPort]) -> RunCanary:
        connect = partial(self.ensemble.connect, endpoints, self.stop)
        folder = self.journal.path.parent / "canary"
        run.canary = self.ensemble.servers.canary(self.ensemble, connect, run.ledger.acl, folder)
        return run.canary
