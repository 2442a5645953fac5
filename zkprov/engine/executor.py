"""Runs the steps of a plan. If one fails, it undoes what it can, and says what remains.

Each step begins from the configuration that its gates read. It is recorded on disk and in the ledger before it acts. Its outcome is read
from every server, never assumed (R9).
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

import msgspec

from zkprov.checks.cluster.overwritten import REPAIR
from zkprov.checks.verdict import GateResult
from zkprov.engine.handler import Handler, UndoCause
from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Journal, NotRecorded
from zkprov.engine.run.active_run import ActiveRun, RunContext
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import remedy_before, remedy_of, stop_text
from zkprov.engine.steps.closing_events import emit_write_pauses
from zkprov.engine.steps.dependents import DependentChecks
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.model.errors import BusyError, InterruptedRun, StaleError, ZkprovError
from zkprov.plan.excused import excused_ids
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import has_restarted_others, owning_step
from zkprov.plan.run_state import State
from zkprov.plan.step import LEAVING, Step, StepKind
from zkprov.plan.time_window import too_late
from zkprov.system.clock import Clock

if TYPE_CHECKING:
    from kazoo.client import KazooClient


def why_too_late(plan: Plan, number: int, until: float | None, clock: Clock, journal: Journal) -> str:
    """Why a run that must pause at `until` must not begin step `number` now; empty if it may."""
    if until is None:
        return ""
    late = too_late(plan, number, now=clock.now(), until=until, measured=journal.longest_steps(plan.ensemble))
    return late and f"{rfc3339(until)}: {late}"


def _avoided_servers(plan: Plan, step: Step) -> frozenset[int]:
    """The servers on which a run keeps no session in `step`: the one that is restarted, or those that leave."""
    if step.kind is StepKind.RESTART:
        return frozenset({step.server})
    return plan.leaving if step.kind in LEAVING else frozenset()


class Executor(ActiveRun):
    """One attempt to run a plan. The caller holds the lock and has opened the client."""

    def __init__(
        self,
        plan: Plan,
        context: RunContext,
        handler: Handler,
        *,
        client: KazooClient,
        ledger: Ledger,
        attempt: int = 0,
    ) -> None:
        super().__init__(plan, context, client=client, ledger=ledger, attempt=attempt)
        self.handler = handler
        self.until: float | None = None
        """When the run must pause, in seconds since 1970."""
        self.dependents = DependentChecks(self)
        self.ensemble.on_play = self._on_play_event

    def carry_out(self, first: int = 1) -> Result:
        """Runs the steps from number `first` on. Problems do not raise an exception, but end with a result."""
        self.first = first
        try:
            self.dependents.before(self.plan.steps[first - 1])
            self.take_steps(first, len(self.plan.steps))
            self.dependents.before(None)
        except NotRecorded as lost:
            started = self.handler.start_stopped(self, self.current_step) if self.current_step is not None else ""
            return self.stopped_result(self.current_step, lost, started)
        except InterruptedRun as stopped:
            return self.stopped_result(self.current_step, stopped)
        except StaleError as problem:
            return self.stopped_result(
                self.current_step, InterruptedRun(problem.problem, place=problem.place, remedy=problem.remedy)
            )
        except (GateFailed, ZkprovError) as error:
            step = self.current_step
            if self.stop.is_set():
                return self.stopped_result(step, InterruptedRun("stopped by a signal", remedy="zkprov resume"))
            assert step is not None  # noqa: S101 — only a step raises these
            if isinstance(error, GateFailed):
                failed = self._fail(step, error.gate.summary, error.gate, code=3 if error.gate.unsafe else 4)
                return self._with_time_limit(failed, error)
            code = error.exit_code if isinstance(error, BusyError) else 4
            return self._fail(step, str(error), None, remedy_of(error), code)
        except Exception:
            self._try_state(State.STOPPED, self.current_step.number if self.current_step else 1)
            raise
        try:
            self.fence(len(self.plan.steps))
            self.unfence()
            self.end(State.DONE, len(self.plan.steps))
        except ZkprovError as problem:
            remedy = remedy_before(problem, "zkprov resume")
            return self.stopped_result(
                self.current_step, InterruptedRun(problem.problem, place=problem.place, remedy=remedy)
            )
        final, (more, following) = self.plan.final, self.handler.summary(self)
        return Result(
            self.plan.id,
            State.DONE,
            0,
            f"Done: {self.plan.ensemble} has the members {final}" + f"; {more}" * bool(more) + ".",
            next=following,
            longest_pause_s=round(self.canary.total if self.canary else 0.0, 3),
        )

    def with_doubts(self, result: Result) -> Result:
        """The result with the warnings about clients, and with all that the run could not check."""
        clients = self.dependents.clients
        unchecked = (*self.gates.unchecked.values(), *clients.unchecked, *clients.not_confirmed)
        return msgspec.structs.replace(
            result,
            evidence=(*result.evidence, *clients.evidence),
            warnings=tuple(clients.warnings),
            unchecked=tuple(dict.fromkeys(unchecked)),
        )

    def prepare(self, step: Step) -> Step:
        self.gates.leaving = excused_ids(self.plan, step.number)
        self.current_step = step = self.handler.prepare(self, step)
        self._move_sessions(step)
        return step

    def act(self, step: Step) -> tuple[str, float]:
        self._hooks("before", step)
        said = self.handler.of(step).act(self, step)
        self._hooks("after", step)
        self.dependents.after(step)
        emit_write_pauses(self)
        return said, self.canary.take_longest() if self.canary else 0.0

    def rest(self, number: int) -> None:
        """Raises `InterruptedRun` if there is no time for step `number`, which is then `current_step`."""
        if late := why_too_late(self.plan, number, self.until, self.clock, self.journal):
            # `resume` begins with the clients that it finds, so a loss must be reported now
            self.dependents.clients.confirm(stops_next=False)
            self.current_step = self.plan.steps[number - 1]
            self.events.step = number
            raise InterruptedRun(f"too little time before {late}", remedy="zkprov resume")
        self.dependents.before(self.plan.steps[number - 1])

    def _move_sessions(self, step: Step) -> None:
        """Connects zkprov's sessions to members that stay during this step."""
        avoided = _avoided_servers(self.plan, step)
        concerned = self.plan.leavers or self.plan.restarted
        if concerned and self.ensemble.last and (endpoints := endpoints_of(self.ensemble.last, avoided)):
            self.ensemble.use_endpoints(endpoints)
            if avoided - self.plan.leaving:
                # a leader that hands over leadership would keep requests in its queue (measured: up to 1.8 s)
                self.ensemble.servers.reconnect(self.client, endpoints)

    def _on_play_event(self, line: dict[str, Any]) -> None:
        """Emits an event for a task of a playbook that has ended."""
        if line["outcome"] != "skipped":
            self.events.try_emit("play", **{k: line[k] for k in ("host", "play", "task", "outcome", "changed")})

    def _hooks(self, when: str, step: Step) -> None:
        """Runs the operator's hook before or after a step. Steps over SSH may be several playbooks, which run hooks of their own."""
        hooks = self.handler.of(step).hooks
        if not step.host or self.plan.may_be_silent(step.host) or hooks == "none":
            return
        if hooks == "local" and self.ensemble.inventory_host(step.host).connection != "local":
            return
        if self.ensemble.hooks(when, str(step.kind), step.host, self.plan.id):
            self.events.emit("hook", hook=f"{when}-{step.kind}", host=step.host)

    def undo(self, step: Step, cause: UndoCause = UndoCause.FAILURE) -> str | None:
        """Undoes `step` with the restart that it belongs to. See `Handler.undo`."""
        if (owner := owning_step(self.plan, step)) != step:
            # if this is interrupted, `resume` begins with that restart
            self.journal.advance(self.plan.id, owner.number)
            self.fence(owner.number)
        return self.handler.undo(self, owner, cause)

    def _fail(self, step: Step, why: str, gate: GateResult | None, remedy: str = "", code: int = 4) -> Result:
        """Undoes a failed step if that is safe. The result says what remains (R11)."""
        emit_write_pauses(self)
        self.events.try_emit("step.failed", step=step.name, host=step.host, why=why, gate=gate.gate if gate else "")
        headline, evidence = stop_text(self.plan, step, gate or why)
        advice = ((gate.remedy if gate else "") or remedy or "zkprov status").splitlines()
        # `resume` can continue the run, but after a danger (3) a person must look first
        code_if_stopped = 3 if code == 3 else 7
        undone = None
        try:
            undone = self.undo(step)
            if as_before := undone is not None and not has_restarted_others(self.plan, step):
                self.unfence()
                self.end(State.UNDONE, step.number)
        except InterruptedRun as stopped:
            return self.stopped_result(self._first_step_to_repeat(step), stopped, undone or "")
        except (ZkprovError, GateFailed) as problem:
            self._try_state(State.STOPPED, self._first_step_to_repeat(step).number)
            first = remedy_of(problem).splitlines() or advice
            again = tuple(dict.fromkeys((*first, "zkprov resume", "zkprov abort")))
            failed = "the step could not be undone" if undone is None else "the end of the run could not be recorded"
            stands = "" if undone else self.stands or "unknown: see zkprov status"
            evidence = (*evidence, f"{failed}: {problem}")
            return Result(self.plan.id, State.STOPPED, code_if_stopped, headline, evidence, undone or "", stands, again)
        if as_before:
            stands, left = self._members_now()
            return Result(self.plan.id, State.UNDONE, code, headline, evidence, undone or "", stands, (*advice, *left))
        self._try_state(State.STOPPED, owning_step(self.plan, step).number)
        others = self.handler.commands_without_dead(self, step)
        if REPAIR in advice:
            advice = self.handler.before_repair(self)
            others = ("zkprov abort", REPAIR)
        if undone is not None:
            self.stands = ""
            others = others or ("zkprov abort",)
        stands = self.handler.state_after_failure(self, step)
        following = tuple(dict.fromkeys((*advice, "zkprov resume", *others)))
        return Result(self.plan.id, State.STOPPED, code_if_stopped, headline, evidence, undone or "", stands, following)

    def _with_time_limit(self, result: Result, failure: GateFailed) -> Result:
        """The result of a failed step, which names the time limit if that has ended it."""
        limit = failure.limit
        if limit is None:
            return result
        following = result.next
        if failure.more_time_helps:
            again = {"zkprov resume", *self._members_now()[1]}
            following = tuple(f"{way} {limit.longer_option}" if way in again else way for way in following)
        return msgspec.structs.replace(result, evidence=(*result.evidence, str(limit)), next=following)

    def _members_now(self) -> tuple[str, tuple[str, ...]]:
        """The current members in words, and the command for what the run has not done."""
        try:
            live = self.ledger.live()
        except ZkprovError:
            return "unknown: see zkprov status", ()
        before = ", as before" if live.same_list(self.plan.base) else ""
        return f"members {live}{before}", self.handler.left_to_do(self.plan, live)

    def _first_step_to_repeat(self, step: Step) -> Step:
        """The step with which `resume` begins. If the joiner was removed again, that is the joiner's first step."""
        with contextlib.suppress(ZkprovError):
            if step.server not in self.ledger.live().ids:
                return self.plan.first_step(step)
        return owning_step(self.plan, step)

    def stopped_result(self, step: Step | None, why: InterruptedRun, undone: str = "") -> Result:
        """The result of a run that `resume` can continue. `undone`: what was undone, in words."""
        emit_write_pauses(self)
        self.events.try_emit("run.stopped", why=str(why))
        self._try_state(State.STOPPED, step.number if step else 1)
        where = f"at step {step.number} of {len(self.plan.steps)}" if step else "before the first step"
        return Result(
            self.plan.id,
            State.STOPPED,
            why.exit_code,
            f"Stopped {where}: {why}.",
            undone=undone,
            stands="" if undone else self.stands,
            next=tuple((why.remedy or "zkprov resume").splitlines()),
        )

    def _try_state(self, state: State, head: int) -> None:
        """Records the end of a run as far as possible. `resume` asks the servers anyway."""
        try:
            self.ledger.advance(self.document(state, head))
        except ZkprovError as problem:
            self.events.try_emit("ledger.missed", why=str(problem))
        with contextlib.suppress(ZkprovError):
            # the same step as in the ledger, because `resume` uses the journal if no member serves
            self.journal.advance(self.plan.id, head, self.plan)
            self.journal.finish(self.plan.id, state, self.clock.now())
