"""What every kind of run checks before it begins a step: `--until`, its parent process, and the lifetime of its Kerberos ticket."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import BusyError, InterruptedRun
from zkprov.model.suggestion import Suggestion
from zkprov.plan.plan import Plan
from zkprov.plan.time_window import lack_of_time, leaves_server_unfinished, may_rest_before, too_late
from zkprov.system.clock import Clock


class _Context(Protocol):
    ensemble: Ensemble
    journal: Journal
    clock: Clock
    finish_by: float | None
    is_orphaned: Callable[[], bool]


class OutOfTime(BusyError):
    """A run has not begun, because it must pause. `text`: the reason, for a run that has begun."""

    def __init__(self, problem: str, text: str, remedy: str) -> None:
        super().__init__(problem, remedy=remedy)
        self._text = text

    def as_interruption(self, *then: Suggestion) -> InterruptedRun:
        """The same for a command that has changed something already. `then`: the commands that continue it."""
        return InterruptedRun(self._text, remedy=then)


def _too_late(finish_by: float, reason: str) -> OutOfTime:
    return OutOfTime(
        problem=f"not started, because it must pause by {rfc3339(finish_by)}: {reason}",
        text=f"too little time before {rfc3339(finish_by)}: {reason}",
        remedy="start earlier, or give a later --until",
    )


def _check_parent(context: _Context) -> None:
    if context.is_orphaned():
        text = "the zkprov process that has started this one was killed"
        raise OutOfTime(f"not started, because {text}", text, remedy="repeat its command")


def check_time(context: _Context, plan: Plan, number: int, *, resumes: bool = False) -> None:
    """Raises `OutOfTime` if step `number` must not begin now. A run that `resumes` first completes a half-done server."""
    if resumes and leaves_server_unfinished(plan, number, begun=context.journal.was_begun(plan.id, number)):
        return
    if may_rest_before(plan, number):
        _check_parent(context)
    finish_by = context.finish_by
    if finish_by is None:
        return
    measured = context.journal.longest_steps(plan.ensemble)
    if reason := too_late(plan, number, now=context.clock.now(), until=finish_by, measured=measured):
        raise _too_late(finish_by, reason)


def check_login(context: _Context, limit_s: float, again: Suggestion, *, reboot_s: float = 0.0) -> None:
    """Raises `InterruptedRun` if the ticket may expire during a step with this time limit. `again`: what continues the run."""
    # the wait for the gates has a time limit, and so has the step itself
    context.ensemble.credentials.check_valid_for(2 * limit_s + reboot_s, again)


def check_before_first_server(context: _Context, limit_s: float, hosts: int, again: Suggestion) -> None:
    """The same checks for a run without a plan. It acts on so many `hosts`, and cannot rest before its first server leads.

    `hosts` is 0 for a run that has begun, and must continue.
    """
    if hosts:
        _check_parent(context)
    if context.finish_by is not None and hosts:
        left_s = context.finish_by - context.clock.now()
        if reason := lack_of_time("the start of the first server", hosts * limit_s, left_s):
            raise _too_late(context.finish_by, reason)
    check_login(context, limit_s, again)
