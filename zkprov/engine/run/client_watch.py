"""Checks between two steps that no client was lost, before the next server is stopped."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.dependents.complete import gaps_in
from zkprov.checks.dependents.lost_clients import Interval, Loss, find_losses, undecided_s, without_closed_sessions
from zkprov.checks.verdict import listed
from zkprov.engine.journal.event_kinds import ClientWarning, SessionsExpiring, WatchingClients
from zkprov.engine.journal.progress import ProgressMeter
from zkprov.engine.run.time_limit import OPTION
from zkprov.ensemble.surveys.dependents import look_at_clients
from zkprov.model.errors import InterruptedRun
from zkprov.model.inventory.dependents import VARIABLE, Dependent, Watch
from zkprov.model.survey.client_look import ClientLook
from zkprov.model.text.durations import short_duration
from zkprov.plan.watching import unchecked_clients

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun

POLL_S = 0.3
FRESH_S = 0.5
"""For so long, a look need not be repeated."""
MOST_LINES = 10
REMEDY = (
    "start it; its connect string must name present members (zkprov connect-string)\n"
    "zkprov resume    continues, also if it is still missing"
)


class ClientWatch:
    """Compares each look at the clients with the last one that was accepted.

    `look`: that last one
    `warnings`, `unchecked`: for the result of the run
    `evidence`: more about the losses that have stopped the run
    """

    def __init__(self, run: ActiveRun) -> None:
        self._run = run
        self.systems: tuple[Dependent, ...] = ()
        self.look = ClientLook()
        self.warnings: list[str] = []
        self.unchecked: list[str] = []
        self.evidence: list[str] = []
        self._looked_at = float("-inf")
        self._stopped_at = 0.0
        self._interval = Interval(self.look, self.look)

    def begin(self, systems: Sequence[Dependent], gaps: Sequence[str]) -> None:
        """Takes the present state as the one to preserve. What is missing now does not stop the run, which may repair it.

        Raises `InterruptedRun` if nothing can be read of a system whose loss must stop the run.
        """
        self.systems = tuple(systems)
        self.unchecked = list(gaps)
        if not systems:
            return
        self._accept(self._look_again().now)
        for dependent, state in self.look.systems:
            if dependent.watch is Watch.STOP and state.unread and not state.holders:
                what = f"cannot see whether {dependent} is complete: {'; '.join(gaps_in(dependent, state))}"
                remedy = f"let zkprov read these znodes, then: zkprov resume\nor set `watch: warn` in {VARIABLE}"
                raise InterruptedRun(what, remedy=f"{remedy}, after: zkprov abort")
        if running := [str(dependent) for dependent, state in self.look.systems if state.holders]:
            self._run.events.emit(WatchingClients(systems=", ".join(running)))

    def note_stop(self, server: str) -> None:
        """Called after a step that has stopped a server."""
        self._interval = msgspec.structs.replace(self._interval, stopped={*self._interval.stopped, server})
        self._stopped_at = self._run.clock.monotonic()

    @property
    def not_confirmed(self) -> tuple[str, ...]:
        """For a run that ends between the stop of a server and `confirm`. `resume` cannot make up for that."""
        stopped = self._interval.stopped
        if not stopped or not (self.look.sessions or self.look.unlisted_members):
            return ()
        return (f"whether the clients of {listed(sorted(stopped))} have reconnected: the run ended before that",)

    def glance(self) -> None:
        """Notes the sessions that have moved, without waiting. They may be closed before `confirm` looks."""
        if self._interval.stopped:
            self._look_again()

    def confirm(self, *, stops_next: bool) -> None:
        """Waits until all clients have returned, or until waiting does not help any more.

        `stops_next`: whether the next step stops a server, whose sessions must be known before

        Raises `InterruptedRun` if a loss stops the run.
        """
        if not self._interval.stopped:
            is_fresh = self._run.clock.monotonic() - self._looked_at <= FRESH_S
            if is_fresh or not (self.systems or stops_next):
                return
        losses = self._wait_for_clients()
        for loss in losses:
            if not loss.stops:
                self.warnings.append(str(loss))
                self._run.events.emit(ClientWarning(what=str(loss)))
        self._accept(self._interval.now)
        if stopping := [loss for loss in losses if loss.stops]:
            raise self._stop_for(stopping)

    def _wait_for_clients(self) -> tuple[Loss, ...]:
        """What is still missing at the end.

        Sessions expire by the time since the stop. A missing member has the whole limit from when it is first missed.
        """
        run = self._run
        limit_s = self._run.plan.options.step_timeout_s
        meter = ProgressMeter(run.events, run.clock, limit_s=limit_s)
        missed_at: float | None = None
        has_announced = False
        while True:
            asked = run.clock.monotonic()
            interval = self._look_again()
            losses = find_losses(interval)
            since_stop_s = asked - self._stopped_at
            expiry_s = max([undecided_s(interval), *(loss.final_s for loss in losses if loss.dependent is None)])
            left_s = min(expiry_s, limit_s) - since_stop_s if interval.stopped else 0.0
            if any(loss.dependent is not None for loss in losses):
                missed_at = asked if missed_at is None else missed_at
                left_s = max(left_s, missed_at + limit_s - asked)
            if left_s <= 0:
                return without_closed_sessions(losses, interval, since_stop_s)
            if losses:
                meter.report(f"waiting for {_names(losses)} to reconnect")
            elif not has_announced:
                has_announced = True
                run.events.emit(SessionsExpiring(systems=", ".join(map(str, self.systems)), left_s=round(left_s, 1)))
            # a large system is read for at most half of the time
            run.pause(max(POLL_S, run.clock.monotonic() - asked))
            run.checkpoint()

    def _look_again(self) -> Interval:
        self._interval = self._interval.until(look_at_clients(self._run.ensemble, self.systems))
        return self._interval

    def _accept(self, look: ClientLook) -> None:
        self.look, self._looked_at = look, self._run.clock.monotonic()
        self._interval = Interval(look, look)
        self.unchecked += unchecked_clients(self._run.plan, look)

    def _stop_for(self, losses: Sequence[Loss]) -> InterruptedRun:
        first, *others = losses
        self.evidence += [first.why] if first.why else []
        self.evidence += map(str, others[:MOST_LINES])
        if len(others) > MOST_LINES:
            self.evidence.append(f"and {len(others) - MOST_LINES} more")
        self.evidence.append(f"zkprov waited for {short_duration(self._run.plan.options.step_timeout_s)} ({OPTION})")
        return InterruptedRun(first.what, remedy=REMEDY)


def _names(losses: Sequence[Loss]) -> str:
    return listed(str(loss.dependent or "clients") for loss in losses)
