"""Stops a leader that gives up its vote, where a handover could stall.

Elsewhere a handover is safer, also with much data: an election after a stop needs a quorum of the larger configuration.

The others elect a leader, which changes the configuration. The server stays down until it has lost its vote, so it cannot
win that election.
"""

from __future__ import annotations

from functools import cached_property

import msgspec

from zkprov.checks.changes.effects import why_not_stopped
from zkprov.checks.changes.leader_handover import leader_in, why_may_stall
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.health import Health
from zkprov.checks.verdict import Verdict, failed_gate
from zkprov.engine.journal.event_kinds import Acting, GateBlocking, HookDone
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.steps.effects import prove_on
from zkprov.engine.steps.intent import take_fence
from zkprov.engine.steps.readiness import ReadinessGate
from zkprov.engine.steps.reconfiguration import live_of
from zkprov.engine.steps.server_start import await_serving, start_server
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.model.rules import Rule
from zkprov.model.suggestion import STATUS
from zkprov.operations.remove_node.plan import why_must_keep_running
from zkprov.operations.start_checks import check_start, read_planned_start
from zkprov.plan.rules.start_checks import PlannedStart
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind


def as_restart(step: Step) -> Step:
    """The step, for the functions that check, start and await a member."""
    return msgspec.structs.replace(step, kind=StepKind.RESTART, after=step.before)


class Election:
    """One attempt to end the leadership of the step's server by a stop."""

    def __init__(self, run: ActiveRun, step: Step) -> None:
        self._run = run
        self._step = step

    @cached_property
    def _host(self) -> Host:
        """Always the same object, because it knows its fence and whether its hook has run."""
        return self._run.ensemble.host(self._step.host)

    def is_needed(self, health: Health) -> bool:
        """Whether the server leads, and must be stopped instead of handing over. Reports why."""
        step = self._step
        if leader_in(health) != step.server:
            return False
        why = why_may_stall(health.topology, live_of(health), step.server)
        if not why:
            return False
        obstacle = why_must_keep_running(health, self._run.ensemble.inventory, step.host) or self._why_not_safe(health)
        summary = f"{step.host} is stopped without handing over leadership: {why}"
        if obstacle:
            summary = f"{why}, but an election is not possible: {obstacle}"
        self._run.events.emit(GateBlocking(gate=Gate.HAND_OVER, verdict=Verdict.FAIL, summary=summary))
        return not obstacle

    def _why_not_safe(self, health: Health) -> str:
        """The stop needs the checks of a restart, because the server still votes, and an undo must start it again.

        Raises `GateFailed` for a future observer, which must be able to start in any case.
        """
        run = self._run
        step = self._step
        start = PlannedStart(step.host)
        try:
            check_start(run, health.topology, start, read_planned_start(run.ensemble, health, start))
            if blocker := ReadinessGate(run, as_restart(step))(health):
                raise GateFailed(blocker)
        except GateFailed as failure:
            if step.kind is StepKind.DEMOTE:
                raise
            return failure.gate.summary
        return ""

    def prepare(self) -> None:
        """Takes the fence, and notes the stop in the plan."""
        run = self._run
        step = self._step
        run.plan = run.plan.with_begun(step.number)
        take_fence(run, self._host, step)
        if step.kind is StepKind.DEMOTE:
            self._host.service.prepare_start(release="")
        run.gates.always_excused = run.gates.always_excused | {step.server}

    def run_hook_before_stop(self) -> bool:
        """Returns whether it ran now. A hook may take long, so the survey before it is too old for a stop."""
        has_run = self._host.service.run_hook_before_stop()
        if has_run:
            self._run.events.emit(HookDone(hook="before-stop", host=self._step.host))
        return has_run

    def stop_leader(self) -> None:
        """Raises `GateFailed` unless it has stopped."""
        name = self._step.host
        self._run.events.emit(Acting(what=f"{name}: stop"))
        self._run.server_state = f"{name} was stopped"
        self._host.service.stop(STOP_S)
        prove_on(self._run, name, why_not_stopped)


def start_observer(run: ActiveRun, step: Step, health: Health) -> None:
    """Starts the former leader, now that it has no vote, and waits until it passes the gates."""
    host = run.ensemble.host(step.host)
    take_fence(run, host, step)
    since = None
    if not host.service.is_active():
        if why := why_not_start(health.topology.survey.disk(step.host), run.plan.server(step.server)):
            raise GateFailed(failed_gate(Gate.DISK, f"{step.host}: {why}", rule=Rule.EMPTY_JOINER, remedy=STATUS))
        run.events.emit(Acting(what=f"{step.host}: start"))
        since = start_server(run, step, host.service.start_as_before)
    await_serving(run, host, as_restart(step), since)
    run.gates.always_excused = run.gates.always_excused - {step.server}
    run.gates.wait_until_passed(expect=step.after)
