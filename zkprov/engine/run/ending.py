"""The one way in which an attempt at a run ends, whatever its kind and whatever has happened.

A run only decides: it returns a `RunStop` or an `End`. `carry_out` then releases the hosts, writes the ledger and the journal,
builds the result and emits the last events. The runner returns the ensemble's lock afterwards.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

from zkprov.engine.journal.event_kinds import RunEnded, StepFailed, WritesCounted
from zkprov.engine.journal.events import Events
from zkprov.engine.journal.result import Result, RunOutcome
from zkprov.engine.journal.store import Journal
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.logged_causes import logged_causes, suspects_of
from zkprov.engine.run.password_proof import with_password_proof
from zkprov.engine.run.suggestions import RunError, suggestions_then
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import ABORT, RESUME, suggestion_lines
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import PASSIVE, RECONFIGURING, StepKind


class RunStop(NamedTuple):
    """The run remains unfinished. It keeps its fences, and `resume` or `abort` continues it."""

    outcome: RunOutcome
    at: Step | None = None
    """The step with which `resume` begins, if that is not the current one."""
    has_leader: bool = True
    """False if the ensemble is known to have no leader, so that the ledger is not worth a wait."""


def _unrecorded(error: RunError) -> RunStop:
    headline = f"Stopped, because the end of the run could not be recorded: {error}."
    return RunStop(RunOutcome(ExitCode.INTERRUPTED, headline, next=suggestions_then(error, RESUME, ABORT)))


class End(NamedTuple):
    """The run is over: done, undone or aborted. Its hosts are released."""

    state: State
    describe: Callable[[Sequence[str]], RunOutcome]
    """Called once the end is recorded, with the hosts that could not be reached and may still have the run's fence."""
    instead: Callable[[RunError], RunStop] = _unrecorded
    """Called if the hosts cannot be released, or if the end cannot be recorded."""


Ending = RunStop | End


class EndingRun(Protocol):
    """What differs between a run with a quorum and one without, when it ends."""

    whole_plan: Plan
    current_step: Step
    events: Events
    ensemble: Ensemble

    @property
    def judged_survey(self) -> Survey | None: ...

    def release_hosts(self, state: State) -> Sequence[str]:
        """Removes the run's fences. Returns the hosts that could not be reached, or raises if one of them must be."""

    def record_end(self, state: State) -> None:
        """Raises `ZkprovError` if the state cannot be recorded."""

    def record_stop(self, stop: RunStop) -> None:
        """Records the stop as far as possible, and raises nothing. `resume` asks the servers anyway."""

    def with_findings(self, result: Result) -> Result:
        """The result with what the run has measured, and with what it could not check or undo."""


def carry_out(
    run: EndingRun, act: Callable[[], Ending | Result], after_error: Callable[[RunError], Ending] | None = None
) -> Result:
    """Calls `act`, and ends the run as it says. It returns a `Result` if it has passed the run on to a call of this function.

    `after_error`: decides how the run ends after an expected error. Any other exception stops the run, and is raised again.
    """
    try:
        ending = _decide(act, after_error)
    except Exception as crash:
        run.record_stop(RunStop(RunOutcome(ExitCode.FAILED, str(crash))))
        raise
    return ending if isinstance(ending, Result) else _end(run, ending)


def _decide(act: Callable[[], Ending | Result], after_error: Callable[[RunError], Ending] | None) -> Ending | Result:
    try:
        return act()
    except (GateFailed, ZkprovError) as error:
        if after_error is None:
            raise
        return after_error(error)


def _end(run: EndingRun, ending: Ending) -> Result:
    if isinstance(ending, RunStop):
        run.record_stop(ending)
        result = ending.outcome.result_of(run.whole_plan.id, State.STOPPED)
    else:
        try:
            unreached = run.release_hosts(ending.state)
            run.record_end(ending.state)
        except ZkprovError as error:
            return _end(run, ending.instead(error))
        result = ending.describe(unreached).result_of(run.whole_plan.id, ending.state)

    result = run.with_findings(result)
    if result.state is State.DONE and result.exit_code == ExitCode.DONE:
        result = with_password_proof(result, run.ensemble, run.whole_plan, run.judged_survey)
    _emit_last_events(run.events, result)
    return result


def end_without_steps(journal: Journal, events: Events, state: State, outcome: RunOutcome) -> Result:
    """Ends a run that the journal has without steps, such as a recovery. Raises `NotRecorded` if the journal fails."""
    journal.finish(events.run, state, events.now())
    result = outcome.result_of(events.run, state)
    _emit_last_events(events, result)
    return result


def _emit_last_events(events: Events, result: Result) -> None:
    events.step = 0
    if result.writes is not None:
        events.try_emit(WritesCounted(account=result.writes))
    events.try_emit(
        RunEnded(
            state=str(result.state),
            exit_code=result.exit_code,
            headline=result.headline,
            evidence=list(result.evidence),
            undone=result.undone,
            stands=result.stands,
            next=list(suggestion_lines(result.next)),
            warnings=list(result.warnings),
            unchecked=list(result.unchecked),
            longest_pause_s=result.longest_pause_s,
        )
    )


# The words that all kinds of runs share


def report_failure(run: PlanRun, error: RunError) -> RunOutcome:
    """Emits the event for the failure of the current step. Returns what `describe_failure` does."""
    step = run.current_step
    gate_name = error.gate.name if isinstance(error, GateFailed) else ""
    run.events.step = step.number
    run.events.try_emit(StepFailed(step=step.name, host=step.host, why=str(error), gate=gate_name))
    return describe_failure(run, error)


def describe_failure(run: PlanRun, error: RunError) -> RunOutcome:
    """Why the run stops at its current step. The rule of a gate is named, so that the operator finds it in the docs."""
    reason = str(error)
    evidence = []
    if isinstance(error, GateFailed):
        gate = error.gate
        reason = gate.summary.rstrip(".")
        if gate.rule and f"({gate.rule})" not in reason:
            reason += f" ({gate.rule})"
        evidence = [line for line in gate.lines if line != gate.summary]
        if not error.is_explained:
            evidence += map(str, logged_causes(run, suspects_of(run, gate)))
        if error.limit is not None:
            evidence.append(str(error.limit))

    headline = f"Stopped at step {run.current_step.number} of {run.whole_plan.last_number}: {reason.rstrip('.')}."
    return RunOutcome(ExitCode.INTERRUPTED, headline, tuple(evidence))


def state_in_step(plan: Plan, step: Step) -> str:
    """The state of the ensemble if a run stops at any moment of `step`.

    It follows from the plan, because a signal leaves no time to ask the servers.
    """
    name = plan.name_of(step.server)
    if step.kind in PASSIVE:
        return f"members {step.before}; " + (_mixed_releases(plan, step) or f"step {step.number} changes no server")
    if step.kind is StepKind.START:
        return f"members {step.before}; {name} may be running, but is no member yet"
    if step.kind is StepKind.RESTART:
        return f"members {step.before}; {name} may be stopped"
    if step.kind is StepKind.RETIRE:
        return f"members {step.before}; {name} is no member any more, but may still be running"
    if step.kind in RECONFIGURING and str(step.before) != str(step.after):
        return f"members {step.before}, or {step.after} if step {step.number} has taken effect"
    return f"members {step.before}; step {step.number} ({plan.title_of(step)}) may be partly done"


def _mixed_releases(plan: Plan, step: Step) -> str:
    """Such as `3.9.7 on zk1; 3.8.6 on zk2, zk3`, by the steps before `step`. Empty if all members have one release."""
    starts = [done for done in plan.steps_before(step.number) if done.kind is not StepKind.LAY_OUT]
    releases = plan.releases | {done.server: done.release for done in starts if done.release}
    names = defaultdict[str, list[str]](list)
    for server_id in sorted(step.before.ids & releases.keys()):
        names[releases[server_id]].append(plan.name_of(server_id))
    return "; ".join(f"{release} on {', '.join(names[release])}" for release in names) if len(names) > 1 else ""


def aborted(plan: Plan) -> RunOutcome:
    return RunOutcome(ExitCode.DONE, f"Aborted run {plan.id}.")


def fences_left(unreached: Sequence[str]) -> tuple[str, ...]:
    """A line for each host."""
    return tuple(f"{name} still has this run's fence" for name in unreached)
