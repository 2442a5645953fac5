"""The checks of the dependents between two steps: lost clients, clients on a server that is no member, and Kafka."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from zkprov.checks.dependents.stray_clients import clients_on_members
from zkprov.checks.topology.topology import topology_of
from zkprov.engine.journal.progress import ProgressMeter
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.suggestions import suggestions_for
from zkprov.engine.run.time_limit import time_limit
from zkprov.ensemble.surveys.brokers import unchecked_brokers, why_stranded
from zkprov.ensemble.surveys.dependents import KAFKA, systems_to_watch
from zkprov.model.errors import BadInput, InterruptedRun
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.dependents import Dependent
from zkprov.model.suggestion import RESUME, Suggestion, manual_step, without_commands
from zkprov.model.text.shell import ShellCommand
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import ADDING, PASSIVE, STOPPING, TAKING_VOTE, StepKind
from zkprov.plan.summary.watching import COMMAND_S
from zkprov.system.subprocesses import run as execute

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun

POLL_S = 0.5
ELSEWHERE_S = 5.0
"""How long a client may take to leave a server that is no member."""
STOP_THAT_SERVER = manual_step("stop that server, so that its clients go to a member")
MOST_OUTPUT = 200
"""How many characters of a failed command's last line a message has."""


class DependentChecks:
    """Watches no client until `begin` is called."""

    def __init__(self, run: ActiveRun) -> None:
        self._run = run
        self.clients = run.clients
        self._has_begun = False
        self._may_have_strays = True
        """Whether a server that is no member may have clients: at first, and after each removal."""

    def begin(self) -> None:
        """Finds the systems. Raises `InterruptedRun` if a system whose loss must stop the run cannot be read."""
        ensemble = self._run.ensemble
        topology = topology_of(self._run.judged_survey)
        watched = systems_to_watch(ensemble, topology)
        # surveys need only Kafka's znodes, to name the brokers on each side of a split
        ensemble.surveys.dependents = tuple(system for system in watched.systems if system.paths.found == KAFKA.found)
        try:
            unchecked = unchecked_brokers(ensemble, topology, self._run.whole_plan)
        except BadInput as error:
            raise _interrupted_by(error) from None
        self.clients.begin(watched.systems, (*watched.gaps, *unchecked))
        self._has_begun = True

    def after(self, step: Step) -> None:
        """Called after each step."""
        if self._has_begun and step.kind in STOPPING:
            if not self._was_down_throughout(step):
                self.clients.note_stop(step.host)
            if step.kind is StepKind.RETIRE:
                self._may_have_strays = True

    def _was_down_throughout(self, step: Step) -> bool:
        """Whether the step has retired a server that had no clients to lose."""
        if step.kind is not StepKind.RETIRE or self._run.plan.leaver(step.server).up:
            return False
        facts = self._run.judged_survey.by_name(step.host)
        return facts is None or not facts.up

    def before(self, step: Step) -> None:
        """Called before each step. Raises `InterruptedRun` if a system has lost a member, or if its command fails."""
        if step.kind in PASSIVE:
            self.clients.glance()
            return
        if self._has_begun:
            self.clients.confirm(stops_next=step.kind in STOPPING | TAKING_VOTE)
            if not _adds_member(step):
                self._check_strays(step)
        self._ask_commands()

    def after_hook(self, step: Step, *, has_run: bool) -> None:
        """Called just before a step acts. Raises `InterruptedRun` if the hook has lost a member, or by R13."""
        if has_run and step.kind is StepKind.REMOVE and self.clients.systems:
            self.clients.confirm(stops_next=False, after_restarts=True)
        _ask_brokers(self._run, step)

    def check_joiner(self, step: Step) -> None:
        """Raises `GateFailed` if `step` adds a member that has clients. When the joiner is removed again, they go to a member."""
        if _adds_member(step) and self._has_clients:
            self._wait_for_strays(step)

    def after_last_step(self) -> None:
        """Raises `InterruptedRun` like `before`."""
        if self._has_begun:
            self.clients.confirm(stops_next=False)
            self._check_strays(step=None)
        self._ask_commands()

    def _ask_commands(self) -> None:
        for dependent in self.clients.systems:
            if dependent.command:
                _ask_command(self._run, dependent)

    @property
    def _has_clients(self) -> bool:
        return self._has_begun and any(state.holders for _, state in self.clients.accepted.systems)

    def _check_strays(self, step: Step | None) -> None:
        """Checks that no client of the dependents is on a server that is no member. `step`: the next one, if there is any."""
        if not (self._has_clients and self._may_have_strays):
            return
        try:
            self._wait_for_strays(step)
        except GateFailed as error:
            raise InterruptedRun(error.gate.summary, remedy=(STOP_THAT_SERVER, RESUME)) from None
        self._may_have_strays = False

    def _wait_for_strays(self, step: Step | None) -> None:
        """Raises `GateFailed` if a client of the dependents is still on a server that is no member after `ELSEWHERE_S`.

        Servers that `step` or a later one stops may have clients.
        """
        run = self._run
        remaining = run.whole_plan.steps_from(step.number) if step is not None else ()
        excused = {later.server for later in remaining if later.kind is StepKind.RETIRE}
        for _ in run.polls(timeout_s=run.gates.patience_s(ELSEWHERE_S), every_s=POLL_S):
            topology = topology_of(run.ensemble.survey())
            gate = clients_on_members(topology, self.clients.accepted, excused)
            if not gate.stops:
                return
        raise GateFailed(gate)


def _adds_member(step: Step) -> bool:
    return step.kind in ADDING and step.server not in step.before.ids


def _ask_brokers(run: ActiveRun, step: Step) -> None:
    """Raises `InterruptedRun` if the step would leave a Kafka broker without members that it knows (R13)."""
    limit = time_limit(run)
    meter = ProgressMeter(run.events, run.clock, limit_s=limit.seconds)
    while True:
        try:
            blocker = why_stranded(run.ensemble, run.whole_plan, step)
        except BadInput as error:
            raise _interrupted_by(error) from None
        if blocker is None:
            return

        # brokers that are being restarted are soon complete again
        waiting_helps = blocker.code == ExitCode.NOT_HEALTHY
        if not waiting_helps or limit.is_over:
            raise InterruptedRun(blocker.full_line, remedy=(*without_commands(blocker.next), RESUME))
        meter.report("waiting for the Kafka brokers")
        run.pause(POLL_S)


def _interrupted_by(error: BadInput) -> InterruptedRun:
    return InterruptedRun(error.problem, place=error.place, remedy=(*suggestions_for(error), RESUME))


def _ask_command(run: ActiveRun, dependent: Dependent) -> None:
    """Runs the operator's command on this machine. Raises `InterruptedRun` unless it ends with exit code 0."""
    ended = execute(shlex.split(dependent.command), stop=run.stop, timeout_s=COMMAND_S, show=False, whole=True)
    run.raise_if_interrupted()
    if ended.late:
        why = f"not finished within {COMMAND_S:g} s"
    elif ended.exit_code:
        output = ended.messages or ended.output
        last_line = output.strip().split("\n")[-1]
        why = f"exit code {ended.exit_code}: {last_line[:MOST_OUTPUT]}"
    else:
        return
    raise InterruptedRun(
        f"the command of {dependent} says no ({why})", remedy=(Suggestion(ShellCommand(dependent.command)), RESUME)
    )
