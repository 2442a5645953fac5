"""What every kind of run checks before it begins a step: the time of `--until`, and the lifetime of its Kerberos ticket."""

from __future__ import annotations

from typing import Protocol

from zkprov.engine.journal.events import rfc3339
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import BusyError, InterruptedRun
from zkprov.model.suggestion import Suggestion
from zkprov.plan.plan import Plan
from zkprov.plan.time_window import lack_of_time, leaves_server_unfinished, too_late
from zkprov.system.clock import Clock


class _Context(Protocol):
    ensemble: Ensemble
    journal: Journal
    clock: Clock
    finish_by: float | None


class OutOfTime(BusyError):
    """A run has not begun, because it would not reach a rest before `finish_by`, in seconds since 1970."""

    def __init__(self, finish_by: float, reason: str) -> None:
        problem = f"not started, because it must pause by {rfc3339(finish_by)}: {reason}"
        super().__init__(problem, remedy="start earlier, or give a later --until")
        self._text = f"too little time before {rfc3339(finish_by)}: {reason}"

    def as_interruption(self, *then: Suggestion) -> InterruptedRun:
        """The same for a command that has changed something already. `then`: the commands that continue it."""
        return InterruptedRun(self._text, remedy=then)


def check_time(context: _Context, plan: Plan, number: int, *, resumes: bool = False) -> None:
    """Raises `OutOfTime` if step `number` must not begin now. A run that `resumes` first completes a half-done server."""
    finish_by = context.finish_by
    if finish_by is None:
        return
    if resumes and leaves_server_unfinished(plan, number, begun=context.journal.was_begun(plan.id, number)):
        return
    measured = context.journal.longest_steps(plan.ensemble)
    if reason := too_late(plan, number, now=context.clock.now(), until=finish_by, measured=measured):
        raise OutOfTime(finish_by, reason)


def check_login(context: _Context, limit_s: float, again: Suggestion, *, reboot_s: float = 0.0) -> None:
    """Raises `InterruptedRun` if the ticket may expire during a step with this time limit. `again`: what continues the run."""
    # the wait for the gates has a time limit, and so has the step itself
    context.ensemble.credentials.check_valid_for(2 * limit_s + reboot_s, again)


def check_before_first_server(context: _Context, limit_s: float, hosts: int, again: Suggestion) -> None:
    """Both checks for a run without a plan. It acts on so many `hosts`, and cannot rest before its first server leads.

    `hosts` is 0 for a run that has begun, and must continue.
    """
    if context.finish_by is not None and hosts:
        left_s = context.finish_by - context.clock.now()
        if reason := lack_of_time("the start of the first server", hosts * limit_s, left_s):
            raise OutOfTime(context.finish_by, reason)
    check_login(context, limit_s, again)
