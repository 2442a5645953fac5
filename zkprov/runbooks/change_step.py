"""Runs a step that changes the ensemble: it makes a plan, applies it, and
resumes it in a later window.

The plan's id shows what became of the change, whatever process was killed.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.plan_file import load_plan
from zkprov.engine.journal.store import Run
from zkprov.model.errors import ZkprovError
from zkprov.model.exit_codes import HAS_CHANGES, ExitCode
from zkprov.model.survey.clients import client_lines
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES
from zkprov.plan.run_state import State as RunState
from zkprov.plan.time_window import leaves_server_unfinished, too_late
from zkprov.runbooks.commands import LONGEST_MESSAGE, change_output, last_line
from zkprov.runbooks.document import RunbookStep
from zkprov.runbooks.record import Outcome, PlanNotApproved, Records, RunbookRecord, StepResult, WaitForWindow
from zkprov.runbooks.verbs import StepVerb, without_kind
from zkprov.runbooks.windows import OpenWindow
from zkprov.system.clock import Clock
from zkprov.system.subprocesses import ProgramResult

SOURCES = ("templates", "playbooks")
MOST_KILLS = 3
"""How often the command may be killed before its step fails."""


class RunbookRun(Protocol):
    """What a change needs of the run of its runbook. `RunbookRunner` describes each part."""

    verbs: dict[str, StepVerb]
    records: Records
    record: RunbookRecord
    target: tuple[str, ...]
    who: str
    clock: Clock

    @property
    def say(self) -> Callable[[str], None]: ...

    def run_zkprov(self, words: list[str]) -> ProgramResult: ...

    def checkpoint(self) -> None: ...

    def note_plan(self, number: int, plan_id: str) -> None: ...

    def is_approved(self, number: int, plan: Plan) -> bool: ...


class Changes:
    """The changes in one run of a runbook. Their plans are in `folder`, each under its id."""

    def __init__(self, runner: RunbookRun, folder: Path) -> None:
        self._runner = runner
        self._folder = folder

    def plan(self, step: RunbookStep, number: int) -> StepResult:
        """Make the plan, store it, and add it to the record."""
        plan = self._plan_into_draft(step)
        if isinstance(plan, StepResult):
            return plan
        self._keep_draft(plan, number)
        return StepResult.done(f"plan {plan.id}: {len(plan.steps)} steps, {plan.base} to {plan.final}")

    def preview(self, step: RunbookStep) -> Plan | StepResult:
        """The plan that the step would make now, which is not stored. Without one, the result of the planning."""
        plan = self._plan_into_draft(step)
        self._draft.unlink(missing_ok=True)
        return plan

    def stored_plan(self, plan_id: str) -> Plan | StepResult:
        """The plan that an earlier step has made, or why it cannot be read."""
        try:
            return load_plan(self._plan_file(plan_id))
        except ZkprovError as error:
            return StepResult.failed(error.exit_code, str(error))

    @property
    def _draft(self) -> Path:
        return self._folder / f".{os.getpid()}.plan.json"

    def _plan_into_draft(self, step: RunbookStep) -> Plan | StepResult:
        runner = self._runner
        verb = runner.verbs[step.planned_verb]
        self._folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        options = [f"--as={runner.who}", "--out", str(self._draft), "--output", "json", "--detailed-exitcode"]
        ended = runner.run_zkprov([*verb.command, *runner.target, *options, *verb.words(without_kind(step.values))])
        runner.checkpoint()

        if ended.exit_code == HAS_CHANGES:
            return load_plan(self._draft)
        self._draft.unlink(missing_ok=True)
        if ended.exit_code == 0:
            return StepResult(Outcome.NOTHING, exit_code=0, message="nothing to do")
        return StepResult.failed(ended.exit_code, _headline(ended))

    def _keep_draft(self, plan: Plan, number: int) -> None:
        self._draft.replace(self._plan_file(plan.id))
        self._runner.note_plan(number, plan.id)

    def plan_and_apply(
        self, step: RunbookStep, number: int, window: OpenWindow | None
    ) -> StepResult | WaitForWindow | PlanNotApproved:
        """Apply the step's plan. If no run of it is known, make a new plan first."""
        if self._run_of(self._recorded_plan_id(number)) is None:
            plan = self._plan_into_draft(step)
            if isinstance(plan, StepResult):
                return plan
            if not self._runner.is_approved(number, plan):
                self._draft.unlink()
                return PlanNotApproved()
            self._keep_draft(plan, number)
        return self.apply(step, self._recorded_plan_id(number), window)

    def lacks_approval(self, number: int, plan_id: str) -> bool:
        """Whether step `number` would begin a stored plan that was not approved. `apply` reports an unreadable plan."""
        if self._run_of(plan_id) is not None:
            return False
        plan = self.stored_plan(plan_id)
        return isinstance(plan, Plan) and not self._runner.is_approved(number, plan)

    def apply(
        self, step: RunbookStep, plan_id: str, window: OpenWindow | None, *, since: float = 0.0
    ) -> StepResult | WaitForWindow:
        """Start or resume the plan's run, and try again if the command was killed.

        `since`: when the step began. A run that was undone before that is started again,
        because `--retry` asks for it.
        """
        for _ in range(MOST_KILLS):
            result = self._try_to_apply(step, plan_id, window, since)
            if result is not None:
                return result
        return StepResult.failed(
            ExitCode.INTERRUPTED, f"the command of this step was killed {MOST_KILLS} times (run {plan_id})"
        )

    def has_run(self, plan_id: str) -> bool:
        return self._run_of(plan_id) is not None

    def is_unfinished(self, plan_id: str) -> bool:
        run = self._run_of(plan_id)
        return run is not None and run.state in OPEN_STATES

    def is_mid_server(self, plan_id: str) -> bool:
        """Whether the plan's run was interrupted while a server was neither fully in nor fully out.

        That work must then be finished, whatever the time is.
        """
        run = self._run_of(plan_id)
        return run is not None and run.state in OPEN_STATES and self._left_server_unfinished(run)

    def _try_to_apply(
        self, step: RunbookStep, plan_id: str, window: OpenWindow | None, since: float
    ) -> StepResult | WaitForWindow | None:
        """One attempt. None means that another one is necessary."""
        run = self._run_of(plan_id)
        if run is not None and run.state is RunState.UNDONE and run.ended and run.ended < since:
            run = None
        if run is not None and run.state not in OPEN_STATES:
            message = f"run {plan_id}: {run.state}"
            return (
                StepResult.done(message)
                if run.state is RunState.DONE
                else StepResult.failed(ExitCode.NOT_HEALTHY, message)
            )
        if why := self._why_too_late(plan_id, run, window):
            return WaitForWindow(why)

        ended = self._runner.run_zkprov(self._command(step, plan_id, window, run))
        return self._result_of(ended, plan_id, window, was_resumed=run is not None)

    def _result_of(
        self, ended: ProgramResult, plan_id: str, window: OpenWindow | None, *, was_resumed: bool
    ) -> StepResult | WaitForWindow | None:
        """What the end of `apply` or `resume` means for the step. None means that another attempt is necessary."""
        run = self._run_of(plan_id)
        if ended.exit_code == 0:
            if run is not None and run.state is not RunState.DONE:
                return StepResult.failed(
                    ExitCode.NOT_HEALTHY, f"run {plan_id} was ended by another operator or command: {run.state}"
                )
            if run is not None or not was_resumed:
                self._report_clients(ended)
                return StepResult.done(_headline(ended))

        self._runner.checkpoint()
        # it was killed, or the run to resume had ended before it began anything
        if ended.exit_code <= 0:
            return None
        if _may_be_out_of_time(ended.exit_code, run) and (why := self._why_too_late(plan_id, run, window)):
            return WaitForWindow(why)
        return StepResult.failed(ended.exit_code, _headline(ended))

    def _report_clients(self, ended: ProgramResult) -> None:
        result = change_output(ended.output).result
        if result and result.clients:
            for label, text in client_lines(result.clients):
                self._runner.say(f"   {label}  {text}")

    def _command(self, step: RunbookStep, plan_id: str, window: OpenWindow | None, run: Run | None) -> list[str]:
        runner = self._runner
        options = ["--output", "json", *source_options(step)]
        if window is not None:
            options += ["--until", rfc3339(window.closes.timestamp())]
        if run is not None:
            # no operator is there to try again, so it waits for a member that is rebooting
            options += ["--step-timeout", f"{run.plan.options.step_timeout_s:.3f}s"]
            return ["resume", *runner.target, *options, "--", plan_id]
        return ["apply", *runner.target, "--yes", f"--as={runner.who}", *options, "--", str(self._plan_file(plan_id))]

    def _plan_file(self, plan_id: str) -> Path:
        return self._folder / f"{plan_id}.plan.json"

    def _recorded_plan_id(self, number: int) -> str:
        return self._runner.record.steps[number].plan

    def _run_of(self, plan_id: str) -> Run | None:
        """The plan's run in the journal; None if there is none, or if it was aborted before it began anything."""
        if not plan_id:
            return None
        journal = self._runner.records.journal
        run = journal.get_run(plan_id)
        if run is not None and run.state is RunState.ABORTED and not journal.events(plan_id):
            return None
        return run

    def _left_server_unfinished(self, run: Run) -> bool:
        begun = self._runner.records.journal.was_begun(run.id, run.head)
        return leaves_server_unfinished(run.plan, run.head, begun=begun)

    def _why_too_late(self, plan_id: str, run: Run | None, window: OpenWindow | None) -> str:
        """Why the window has no time for the plan's next server; empty if it has, or if that work must be finished."""
        if window is None or (run is not None and self._left_server_unfinished(run)):
            return ""
        try:
            plan = load_plan(self._plan_file(plan_id)) if run is None else run.plan
            measured = self._runner.records.journal.longest_steps(plan.ensemble)
        except ZkprovError:
            if run is not None:
                raise
            return ""  # `apply` will report what is wrong
        next_step = 1 if run is None else run.head
        now = self._runner.clock.now()
        return too_late(plan, next_step, now=now, until=window.closes.timestamp(), measured=measured)


def _may_be_out_of_time(exit_code: int, run: Run | None) -> bool:
    """Whether the command may have stopped at a safe point, or found too little time left before it began."""
    if run is None:
        return exit_code in (ExitCode.WRONG_USAGE, ExitCode.BUSY)
    return run.state in OPEN_STATES and exit_code in (ExitCode.BUSY, ExitCode.INTERRUPTED)


def source_options(step: RunbookStep) -> list[str]:
    """`sources_of_step` as words for a child process."""
    return [f"--{name}={folder}" for name, folder in sources_of_step(step).items()]


def sources_of_step(step: RunbookStep) -> dict[str, str]:
    """The step's `--templates` and `--playbooks`, because the plan is valid only with them."""
    return {name: str(step.values[name]) for name in SOURCES if name in step.values}


def _headline(ended: ProgramResult) -> str:
    """The headline of a change's result, otherwise its first error, or the last line that it printed."""
    output = change_output(ended.output)
    result = output.result
    if result is not None and result.headline:
        headline = result.headline
        if result.run:
            headline += f" (run {result.run})"
        if result.exit_code and (state := "; ".join(filter(None, (result.undone, result.stands)))):
            headline += f" Now: {state}."
        for warning in result.warnings:
            headline += f" Warning: {warning}."
        return headline[:LONGEST_MESSAGE]
    if output.refusal is not None:
        return output.refusal.headline[:LONGEST_MESSAGE]
    errors = [line for line in ended.messages.splitlines() if line.startswith("error")]
    return last_line(errors[0] if errors else ended.messages)
