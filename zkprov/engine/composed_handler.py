"""The handler for a plan that consists of several changes, each of which has a handler already."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from zkprov.engine.abort import Abort
from zkprov.engine.handler import Handler, StepHandler, Summary, UndoCause
from zkprov.engine.journal.result import RunOutcome
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.undo_result import Remains, Undone
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.suggestion import Suggestions
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.plan.traits import Traits


class ComposedHandler(Handler):
    """Passes each question about a step on to the first of its parts that `is_responsible` for that step."""

    part_types: ClassVar[tuple[type[Handler], ...]]
    """The handlers of the changes. One of them must be responsible for each step."""

    def __init__(self, steps: Mapping[StepKind, StepHandler], traits: Traits) -> None:
        super().__init__(steps, traits)
        self.parts = [part_type(steps, traits) for part_type in self.part_types]

    def part_for(self, plan: Plan, step: Step) -> Handler:
        return next(part for part in self.parts if part.is_responsible(plan, step))

    def prepare(self, run: ActiveRun, step: Step) -> Step:
        return self.part_for(run.plan, step).prepare(run, step)

    def summary(self, run: ActiveRun) -> Summary:
        summaries = [part.summary(run) for part in self.parts]
        texts = [summary.text for summary in summaries if summary.text]
        commands = [command for summary in summaries for command in summary.next]
        return Summary("; ".join(texts), tuple(commands))

    def undo(self, run: ActiveRun, step: Step, cause: UndoCause) -> Undone | Remains:
        return self.part_for(run.plan, step).undo(run, step, cause)

    def restart_stopped_server(self, run: ActiveRun, step: Step) -> Undone | Remains:
        return self.part_for(run.plan, step).restart_stopped_server(run, step)

    def state_after_failure(self, run: ActiveRun, step: Step) -> str:
        return self.part_for(run.plan, step).state_after_failure(run, step)

    def left_to_do(self, plan: Plan, live: Members, inventory: Inventory) -> Suggestions:
        return tuple(command for part in self.parts for command in part.left_to_do(plan, live, inventory))

    def commands_skipping_failed_member(self, run: ActiveRun, step: Step) -> Suggestions:
        return self.part_for(run.plan, step).commands_skipping_failed_member(run, step)

    def record_abort(self, run: ActiveRun, step: Step, undone: Undone | Remains) -> Members:
        return self.part_for(run.plan, step).record_abort(run, step, undone)

    def aborted(self, run: ActiveRun, abort: Abort) -> RunOutcome:
        return self.part_for(run.plan, abort.step).aborted(run, abort)
