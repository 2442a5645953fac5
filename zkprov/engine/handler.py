"""The interface between the engine and the capabilities.

The runner gets a handler for each kind of plan (`operations/registry.py`). A handler has the functions for its steps, and methods for what
differs from other plans.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Literal, NamedTuple, Protocol

from zkprov.engine.abort import aborted_result
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Run
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import server_name
from zkprov.ensemble.ledger.members import ensure_ledger
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.survey.facts import Survey
from zkprov.model.text.shell import plain_name
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step, StepKind


def cannot_undo(run: ActiveRun, step: Step, asked: bool) -> None:
    """For a step whose effect remains; `resume` continues from there."""


def nothing_to_undo(run: ActiveRun, step: Step, asked: bool) -> str:
    """For a step that changes no member."""
    return ""


class StepHandler(NamedTuple):
    """How to run and undo steps of one kind."""

    act: Callable[[ActiveRun, Step], str]
    """Returns what was done, in words. After a crash at any moment, it is called again."""
    undo: Callable[[ActiveRun, Step, bool], str | None] = cannot_undo
    """See `Handler.undo`."""
    hooks: Literal["all", "local", "none"] = "all"
    """Where the engine runs the operator's hooks: on `all` hosts, or only on `local` ones if playbooks run the hooks on others."""


def only_without_leader(run: ActiveRun, step: Step) -> str:
    raise NotHealthyError(
        f"step {step.number} of this run is only possible while the ensemble has no single leader",
        remedy="zkprov abort",
    )


class OwnRun(Protocol):
    """A run that begins without a quorum, so it uses only the journal and the fences on the hosts. `record`: its journal entry."""

    def apply(self) -> Result: ...
    def resume(self, record: Run, only: str) -> Result: ...
    def abort(self, record: Run) -> Result: ...


class Handler:
    """For the plans of one kind."""

    def __init__(
        self,
        steps: Mapping[StepKind, StepHandler],
        *,
        own_run: Callable[..., OwnRun] | None = None,
        unfinished: str = "",
    ) -> None:
        """`steps`: all steps that such a plan may have
        `own_run`: makes an `OwnRun` from the runner and a plan
        `unfinished`: the remedy if a run without a plan still has a fence on a host
        """
        self.steps = steps
        self.own_run = own_run
        self.unfinished = unfinished

    def of(self, step: Step) -> StepHandler:
        return self.steps.get(step.kind, StepHandler(only_without_leader))

    def prepare(self, run: ActiveRun, step: Step) -> Step:
        """Called before a step begins. Returns the step to run, because the order of the remaining ones may change."""
        return step

    def undo(self, run: ActiveRun, step: Step, asked: bool) -> str | None:
        """Undoes a failed step. Returns what was undone, in words, or None if its effect remains. May be repeated.

        `asked`: an operator aborts the run

        Raises `NotHealthyError` if this is not possible now, and `InterruptedRun` after a signal or if the run was taken over.
        """
        return self.of(step).undo(run, step, asked)

    def start_stopped(self, run: ActiveRun, step: Step) -> str:
        """Starts the server that `step` has stopped, when the journal has failed. Returns that in words. Never raises."""
        return ""

    def summary(self, run: ActiveRun) -> tuple[str, tuple[str, ...]]:
        """More text for the result of a finished run, and commands for afterwards."""
        return "", ()

    def left_standing(self, run: ActiveRun, step: Step) -> str:
        """What remains of a failed step that was not undone."""
        return run.stands

    def left_to_do(self, plan: Plan, live: Members) -> tuple[str, ...]:
        """The command for what an undone run has not done."""
        return ()

    def commands_without_dead(self, run: ActiveRun, step: Step) -> tuple[str, ...]:
        """Commands that leave out a failed member, because `resume` would wait for it forever."""
        return ()

    def before_repair(self, run: ActiveRun) -> list[str]:
        """The first advice if a gate finds an overwritten zoo.cfg. `adopt` cannot repair that while the run is unfinished."""
        return ["zkprov abort"]

    def known(self, plan: Plan, survey: Survey, inventory: Inventory) -> Plan:
        """The plan of a run in the ledger, without values that any client could have written. Raises `ValueError` for an invalid one."""
        return plan

    def give_up(self, run: ActiveRun, step: Step, undone: str | None) -> Members:
        """Records what an aborted run leaves. Returns the members."""
        if undone is None:
            # a promoted voter that was not recorded yet becomes a newcomer now (R2)
            ensure_ledger(run.ensemble, run.ledger, run.plan)
        return run.ledger.live()

    def how_it_stands(self, run: ActiveRun, step: Step, live: Members) -> tuple[str, tuple[str, ...], tuple[str, ...]]:
        """For a step that was not undone: the state of its server, commands that the server needs, and other commands."""
        return "remains a member", (), ()

    def aborted(self, run: ActiveRun, step: Step, live: Members, undone: str | None, fenced: Sequence[str]) -> Result:
        """The result of an aborted run. `fenced`: hosts that could not be reached and still have the run's fence."""
        step = run.plan.owner(step)
        stays, needs, more = self.how_it_stands(run, step, live) if undone is None else ("", (), ())
        stands = f"{server_name(run.plan, step.server)} {stays}" if stays else ""
        return aborted_result(run, live, undone, fenced, stands=stands, needs=needs, more=more)


def handler_of(plan: Plan, handlers: Mapping[str, Handler]) -> Handler:
    """Raises `BadInput` for an unknown kind of plan, which a newer zkprov has made."""
    if (found := handlers.get(plan.kind)) is None:
        what = f"this version of zkprov does not know plans of the kind {plan.kind}"
        raise BadInput(what, place=f"plan {plan.id}", remedy=f"use zkprov {plain_name(plan.zkprov)}")
    return found
