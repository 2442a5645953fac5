"""Runs a repair: first without a quorum (`steps`), then, with one leader, like any other run."""

from __future__ import annotations

import contextlib
from functools import partial

import msgspec

from zkprov.checks.cluster.digest_comparison import DIGEST_EVERY
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.admission.write_access import paused
from zkprov.engine.handler import Handler, StepHandler, UndoCause, only_without_leader
from zkprov.engine.journal.event_kinds import StepFailed
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Run
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import remedy_of, stop_text
from zkprov.engine.steps.closing_events import emit_run_ended
from zkprov.engine.steps.member_records import confirm_on_disks
from zkprov.engine.steps.reconfiguration import live_of
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.model.errors import BusyError, InterruptedRun, StaleError, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.operations.heal.brokers import keep_brokers
from zkprov.operations.heal.request import look_at_sides
from zkprov.operations.heal.set_aside_disks import nothing_to_heal, set_aside_by, with_disk_notes_at_end
from zkprov.operations.heal.steps import HealSteps
from zkprov.operations.replace_node.new_disk_steps import bring_back
from zkprov.plan.run_state import State
from zkprov.plan.step import SPLIT_STEPS, Step, StepKind


class HealRun(HealSteps):
    """A repair from its beginning to its end. The runner carries out the steps that need a quorum."""

    def admit(self) -> Result | None:
        """The run may begin if there is still a split, and the kept side is not paused."""
        plan = self.plan
        self.runner.check_free(self.plan)
        if look_at_sides(self.ensemble) is None:
            headline = f"nothing to heal: there is one side, {plan.base}"
            nothing = nothing_to_heal(headline, self.ensemble, self.journal, plan.id)
            return msgspec.structs.replace(nothing, stands=f"members {plan.base}")
        self._check_not_paused()
        self.check_no_signal()
        return None

    def admit_again(self) -> None:
        super().admit_again()
        self._check_not_paused()

    def unfinished_error(self, record: Run) -> BusyError:
        remedy = "zkprov resume\nzkprov abort    ends it instead"
        return BusyError(f"run {record.id} is unfinished", place="the journal", remedy=remedy)

    def give_up(self, record: Run) -> Result:
        """End the run and release the hosts. A server that the run has stopped stays fenced, with its data aside."""
        plan = self.plan
        self.current_step = plan.steps[min(max(record.head, 1), len(plan.steps)) - 1]
        stays_in_ledger = self.current_step.kind not in SPLIT_STEPS and not self._end_in_ledger(record)
        with contextlib.suppress(ZkprovError):  # then `stands` says that the server may be disabled
            self.complete_fence()
        left = self.release_hosts()
        self.record_end(State.ABORTED)
        stands = self.stands + "".join(f"; {name} could not be reached and still has this run's fence" for name in left)
        evidence: tuple[str, ...] = ()
        with contextlib.suppress(ZkprovError):  # the next heal names these disks too
            evidence = tuple(f"data moved to {d}" for d in set_aside_by(record, self.ensemble, self.journal))
        result = Result(
            plan.id, State.ABORTED, ExitCode.NOT_HEALTHY, f"Aborted run {plan.id}.", evidence, stands=stands
        )
        if stays_in_ledger:
            remains = "there is no quorum, so the ledger may still list this run as unfinished"
            following: tuple[str, ...] = (
                "zkprov status    shows the way to a quorum",
                f"zkprov abort {plan.id} --ledger-only    when there is a quorum: ends the run in the ledger too",
                "zkprov heal    afterwards",
            )
            return msgspec.structs.replace(result, evidence=(remains, *evidence), next=following)
        if self.touched:
            # `heal` needs a leader, and a member that was fenced may be all that is left to repair
            following = ("zkprov status    shows what is left to repair", "zkprov heal    if there is still a split")
            return msgspec.structs.replace(result, next=following)
        return msgspec.structs.replace(result, exit_code=ExitCode.DONE, undone="no server was stopped")

    def _end_in_ledger(self, record: Run) -> bool:
        """Returns False without a quorum. The run must end even then, because it blocks the commands that restore one."""
        if not endpoints_of(self.ensemble.survey(clients=False)):
            return False
        self.runner.end_in_ledger(self.plan, record.head, self.attempt)
        return True

    def carry_out(self, first: int) -> Result:
        """Carry out the plan from step `first` on."""
        plan = self.plan
        rest = next(s.number for s in plan.steps if s.kind not in SPLIT_STEPS)
        try:
            with self.recording_crash():
                self.announce_attempt(first)
                self.take_steps(first, rest - 1)
        except (GateFailed, ZkprovError) as error:
            return self._stopped_result(error)
        try:
            plan = self.plan  # the steps may have found more brokers on the other sides
            self.journal.advance(plan.id, max(first, rest), plan)
            complete = partial(with_disk_notes_at_end, plan, ensemble=self.ensemble, journal=self.journal)
            return self.runner.continue_with_quorum(plan, max(first, rest), self.attempt, complete)
        except ZkprovError as error:
            return self._stopped_result(error, fenced=True)

    def _stopped_result(self, wrong: GateFailed | ZkprovError, *, fenced: bool = False) -> Result:
        """The result of a failed run, which ends here if no server can have been stopped."""
        plan = self.plan
        step = self.current_step
        gate = wrong.gate if isinstance(wrong, GateFailed) else None
        why = gate.summary if gate else str(wrong)
        remedy, self.events.step = remedy_of(wrong), step.number
        self.events.try_emit(StepFailed(step=step.name, host=step.host, why=why, gate=gate.name if gate else ""))
        headline, evidence = stop_text(plan, step, gate or why)
        if isinstance(wrong, GateFailed) and wrong.limit is not None:
            evidence = (*evidence, str(wrong.limit))
        interrupted = isinstance(wrong, InterruptedRun) or self.stop.is_set()
        state = State.STOPPED
        code = 7
        stands = self.stands
        following = [remedy, "zkprov resume", "zkprov abort"]
        if isinstance(wrong, StaleError):
            # the sides are others now, so this plan cannot continue
            following = ["zkprov abort", "zkprov heal"]
        if not (self.touched or fenced or interrupted):
            self.release_hosts()
            state = State.ABORTED
            stands = "no server was stopped"
            following = [remedy]
            code = 4 if isinstance(wrong, GateFailed) else wrong.exit_code
        self.try_record_end(state)
        steps = tuple(dict.fromkeys(line for text in following for line in text.splitlines()))
        result = Result(plan.id, state, code, headline, evidence, stands=stands, next=steps)
        return emit_run_ended(self, result, step=self.events.step)

    def _check_not_paused(self) -> None:
        survey = self.ensemble.surveys.last or self.ensemble.survey(clients=False)
        kept = {x.name for x in self.split.kept.servers}
        reasons = (f.ledger.value.paused for f in survey.servers if f.name in kept and f.ledger.value)
        if reason := next(filter(None, reasons), ""):
            raise paused(reason)


DIGEST_S = 2.0
"""How long the servers may take to record a digest."""


def confirm(run: ActiveRun, step: Step) -> str:
    """Confirm a repair: one leader, one history, equal digests, and a write through every server."""
    health = run.gates.wait_until_passed(samples=run.plan.options.samples, expect=step.after)
    if health.gate(Gate.DIGESTS).verdict is not Verdict.PASS and any(f.hash.value for f in health.topology.members):
        _write_until_digest(run)
        health = run.gates.wait_until_passed(expect=step.after)
    live = live_of(health)
    served = [(f.name, f.client) for f in health.topology.members if f.serving and f.client is not None]
    keyring = run.ensemble.credentials.for_changes()
    unlisted = [name for name, address in served if keyring.withholds_from(address)]
    served = [(name, address) for name, address in served if name not in unlisted]
    for name, address in served:
        run.checkpoint()
        try:
            client = run.ensemble.clients.connect((address,), run.stop)
            try:
                Ledger.of(run.ensemble, client, run.stop).now_ms()
            finally:
                run.ensemble.servers.disconnect(client)
        except InterruptedRun:
            raise
        except ZkprovError as problem:
            what = f"a write through {name} failed: {problem}"
            raise GateFailed(GateResult(Gate.WRITE, Verdict.FAIL, what, remedy="zkprov status")) from None
    keep_brokers(run)
    run.record_intent(step)
    confirm_on_disks(run, health, live)
    digests = health.gate(Gate.DIGESTS)
    equal = "digests equal" if digests.verdict is Verdict.PASS else f"digests unknown ({digests.summary})"
    result = f"one leader, one history, {equal}; a write through each of {len(served)} servers succeeded"
    if unlisted:
        result += f"; none was tried through {', '.join(unlisted)}, which the inventory does not list"
    return result


def _write_until_digest(run: ActiveRun) -> None:
    """Write until every server has recorded a digest, so that the gate `digests` can compare them."""
    for number in range(DIGEST_EVERY + 1):
        run.ledger.now_ms()
        if number % 32 == 0:
            run.checkpoint()
    deadline = run.clock.monotonic() + run.gates.patience_s(DIGEST_S)
    while run.gates.health().gate(Gate.DIGESTS).verdict is Verdict.UNKNOWN and run.clock.monotonic() < deadline:
        run.gates.pause(0.05)


STEPS = {
    **dict.fromkeys(SPLIT_STEPS, StepHandler(only_without_leader)),
    StepKind.RETURN: StepHandler(bring_back, hooks="local"),
    StepKind.CONFIRM: StepHandler(confirm),
}


class HealHandler(Handler):
    """For repairs that have one leader again."""

    def undo(self, run: ActiveRun, step: Step, cause: UndoCause) -> None:
        """Nothing is undone: `resume` continues with the present servers."""

    def state_after_failure(self, run: ActiveRun, step: Step) -> str:
        return run.stands or "the other side is fenced; the members of the kept side are not all back yet"
