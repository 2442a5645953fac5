"""Runs a step that changes the ensemble: it makes a plan, applies it, and
resumes it in a later window.

The plan's id shows what became of the change, whatever process was killed.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.plan_file import load_plan
from zkprov.engine.journal.store import Run
from zkprov.model.errors import ZkprovError
from zkprov.model.survey.clients import client_lines
from zkprov.plan.run_state import OPEN_STATES
from zkprov.plan.run_state import State as RunState
from zkprov.plan.time_window import leaves_server_unfinished, too_late
from zkprov.runbooks.commands import change_output, last_line
from zkprov.runbooks.record import Outcome, StepOutcome, WaitForWindow
from zkprov.runbooks.windows import OpenWindow
from zkprov.system.subprocesses import ProgramResult

if TYPE_CHECKING:
    from zkprov.runbooks.document import Step
    from zkprov.runbooks.runner import RunbookRunner

SOURCES = ("templates", "playbooks")
PENDING = 10
KILLED_AGAIN = 3
"""How often the command may be killed before its step fails."""


class Changes:
    """The changes in one run of a runbook. Their plans are in `folder`, each under its id."""

    def __init__(self, runner: RunbookRunner, folder: Path) -> None:
        self._runner = runner
        self._folder = folder

    def plan(self, step: Step, number: int, *, kind: str) -> StepOutcome:
        """Make the plan, store it, and add it to the record."""
        runner = self._runner
        verb = self._runner.verbs[kind]
        values = {k: v for k, v in step.values.items() if k != "kind"}
        self._folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        part = self._folder / f".{os.getpid()}.plan.json"
        options = ["--as", runner.who, "--out", str(part), "--output", "json", "--detailed-exitcode"]
        ended = runner.child([*verb.command, *runner.target, *options, *verb.words(values)])
        runner.checkpoint()
        if ended.exit_code == 0:
            part.unlink(missing_ok=True)
            return StepOutcome(Outcome.NOTHING, 0, "nothing to do")
        if ended.exit_code != PENDING:
            part.unlink(missing_ok=True)
            return StepOutcome(Outcome.FAILED, ended.exit_code, _headline(ended), ended.exit_code)
        made = load_plan(part)
        part.replace(self.file(made.id))
        runner.note_plan(number, made.id)
        return StepOutcome(Outcome.DONE, 0, f"plan {made.id}: {len(made.steps)} steps, {made.base} to {made.final}")

    def file(self, plan: str) -> Path:
        return self._folder / f"{plan}.plan.json"

    def change(self, step: Step, plan: str, number: int, window: OpenWindow | None) -> StepOutcome | WaitForWindow:
        """Apply the step's plan. If no run of it is known, make a new plan first."""
        if not plan or self._run(plan) is None:
            came = self.plan(step, number, kind=step.verb)
            if came.outcome is not Outcome.DONE:
                return came
            plan = self._runner.record.steps[number].plan
        return self.apply(step, plan, window)

    def amid(self, plan: str) -> bool:
        """Whether the plan's run was interrupted while a server was neither fully in nor fully out.

        That work must then be finished, whatever the time is.
        """
        run = self.unfinished(plan)
        return run is not None and self._stands_amid(run)

    def unfinished(self, plan: str) -> Run | None:
        run = self._run(plan) if plan else None
        return run if run is not None and run.state in OPEN_STATES else None

    def apply(
        self, step: Step, plan: str, window: OpenWindow | None, *, since: float = 0.0
    ) -> StepOutcome | WaitForWindow:
        """Start or resume the plan's run, and try again if the command was killed.

        `since`: when the step began. A run that was undone before that is started again,
        because `--retry` asks for it.
        """
        for _ in range(KILLED_AGAIN):
            came = self._applied(step, plan, window, since)
            if came is not None:
                return came
        what = f"the command of this step was killed {KILLED_AGAIN} times (run {plan})"
        return StepOutcome(Outcome.FAILED, 7, what, 7)

    def _applied(
        self, step: Step, plan: str, window: OpenWindow | None, since: float
    ) -> StepOutcome | WaitForWindow | None:
        """One attempt. None means that another one is necessary."""
        runner = self._runner
        run = self._run(plan)
        if run is not None and run.state is RunState.UNDONE and (run.ended or since) < since:
            run = None
        if run is not None and run.state not in OPEN_STATES:
            done = run.state is RunState.DONE
            said = f"run {plan}: {run.state}"
            return StepOutcome(Outcome.DONE, 0, said) if done else StepOutcome(Outcome.FAILED, 4, said, 4)
        if why := self._too_late(plan, run, window):
            return WaitForWindow(why)
        ended = runner.child(self._words(step, plan, run, window))
        resumed = run is not None
        run = self._run(plan)
        if ended.exit_code == 0 and run is not None and run.state is not RunState.DONE:
            said = f"run {plan} was ended by another operator or command: {run.state}"
            return StepOutcome(Outcome.FAILED, 4, said, 4)
        if ended.exit_code == 0 and not (resumed and run is None):
            self._say_clients(ended)
            return StepOutcome(Outcome.DONE, 0, _headline(ended))
        runner.checkpoint()
        # it was killed, or the run to resume had ended before it began anything
        if ended.exit_code <= 0:
            return None
        # it stopped at a safe point, or found too little time left, although there was enough a moment ago
        rests = (2, 5) if run is None else (5, 7) if run.state in OPEN_STATES else ()
        if ended.exit_code in rests and (why := self._too_late(plan, run, window)):
            return WaitForWindow(why)
        return StepOutcome(Outcome.FAILED, ended.exit_code, _headline(ended), ended.exit_code)

    def _say_clients(self, ended: ProgramResult) -> None:
        result = change_output(ended.output).result
        for label, text in client_lines(result.clients) if result and result.clients else ():
            self._runner.say(f"   {label}  {text}")

    def _words(self, step: Step, plan: str, run: Run | None, window: OpenWindow | None) -> list[str]:
        runner = self._runner
        sources = source_options(step)
        until = ["--until", rfc3339(window.closes.timestamp())] if window is not None else []
        if run is not None:
            return ["resume", *runner.target, "--output", "json", *sources, *until, "--run", plan]
        by = ["--yes", "--as", runner.who, "--output", "json"]
        return ["apply", *runner.target, *by, *sources, *until, "--", str(self.file(plan))]

    def _run(self, plan: str) -> Run | None:
        """The plan's run in the journal; None if there is none, or if it was
        aborted before it began anything.
        """
        journal = self._runner.records.journal
        found = next((r for r in journal.runs() if r.id == plan), None)
        unbegun = found is not None and found.state is RunState.ABORTED and not journal.events(plan)
        return None if unbegun else found

    def _stands_amid(self, run: Run) -> bool:
        begun = self._runner.records.journal.was_begun(run.id, run.head)
        return leaves_server_unfinished(run.plan, run.head, begun=begun)

    def _too_late(self, plan: str, run: Run | None, window: OpenWindow | None) -> str:
        """Why there is not enough time for the next server of the plan; empty if there is, or if its work must be finished."""
        if window is None or (run is not None and self._stands_amid(run)):
            return ""
        try:
            made, number = (run.plan, run.head) if run is not None else (load_plan(self.file(plan)), 1)
            measured, now = self._runner.records.journal.longest_steps(made.ensemble), self._runner.clock.now()
        except ZkprovError:
            if run is not None:
                raise
            return ""  # `apply` will report what is wrong
        return too_late(made, number, now=now, until=window.closes.timestamp(), measured=measured)


def source_options(step: Step) -> list[str]:
    """The step's `--templates` and `--playbooks`, because the plan is valid only with them."""
    return [f"--{name}={step.values[name]}" for name in SOURCES if name in step.values]


def _headline(ended: ProgramResult) -> str:
    """The headline of a change's result, otherwise its first error, or the last line that it printed."""
    found = change_output(ended.output)
    if found.result is not None and found.result.headline:
        run = f" (run {found.result.run})" if found.result.run else ""
        warnings = "".join(f" Warning: {text}." for text in found.result.warnings)
        return f"{found.result.headline}{run}{warnings}"[:300]
    if found.refusal is not None:
        return found.refusal.headline[:300]
    errors = [line for line in ended.said.splitlines() if line.startswith("error")]
    return last_line(errors[0] if errors else ended.said)
