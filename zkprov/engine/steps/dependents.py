"""The checks of the dependents between two steps: lost clients, clients on a server that is no member, and Kafka."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.dependents.stray_clients import clients_on_members
from zkprov.engine.journal.progress import ProgressMeter
from zkprov.engine.run.client_watch import ClientWatch
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.time_limit import time_limit
from zkprov.ensemble.surveys.brokers import unchecked_brokers, why_stranded
from zkprov.ensemble.surveys.dependents import KAFKA, systems_to_watch
from zkprov.model.errors import BadInput, InterruptedRun
from zkprov.model.inventory.dependents import Dependent
from zkprov.plan.step import Step, StepKind
from zkprov.plan.watching import COMMAND_S, STOPPING
from zkprov.system.subprocesses import run as execute

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun

WAITING = frozenset({StepKind.SETTLE, StepKind.SEASON, StepKind.BACKUP})
"""The steps that need not wait for clients."""
JOINING = frozenset({StepKind.ADMIT, StepKind.PROMOTE})
POLL_S = 0.5
ELSEWHERE_S = 5.0
"""How long a client may take to leave a server that is no member."""
LEAVE = "stop that server, so that its clients go to a member"


class DependentChecks:
    """Watches no client until `begin` is called."""

    def __init__(self, run: ActiveRun) -> None:
        self._run = run
        self.clients = ClientWatch(run)
        self._has_begun = False
        self._may_have_strays = True
        """Whether a server that is no member may have clients: at first, and after each removal."""

    def begin(self) -> None:
        """Finds the systems. Raises `InterruptedRun` if one that must stop the run at a loss cannot be read."""
        ensemble = self._run.ensemble
        found = systems_to_watch(ensemble)
        # surveys need only Kafka's znodes, to name the brokers on each side of a split
        ensemble.dependents = tuple(system for system in found.systems if system.paths.found == KAFKA.found)
        try:
            unasked = unchecked_brokers(ensemble, self._run.plan)
        except BadInput as error:
            raise _interrupted_by(error) from None
        self.clients.begin(found.systems, (*found.gaps, *unasked))
        self._has_begun = True

    def after(self, step: Step) -> None:
        """Called after each step."""
        if self._has_begun and step.kind in STOPPING:
            self.clients.note_stop(step.host)
            self._may_have_strays = self._may_have_strays or step.kind is StepKind.RETIRE

    def before(self, step: Step | None) -> None:
        """Called before each step, and with None after the last one.

        Raises `InterruptedRun` if a system has lost a member, or if its command fails.

        Raises `GateFailed` if clients are on a joiner. When the joiner is taken back, they go to a member.
        """
        if step is not None and step.kind in WAITING:
            self.clients.glance()
            return
        if self._has_begun:
            self.clients.confirm(stops_next=step is not None and step.kind in STOPPING)
            self._check_strays(step)
        for dependent in self.clients.systems:
            if dependent.command:
                _ask_command(self._run, dependent)
        if step is not None:
            _ask_brokers(self._run, step)

    def _check_strays(self, step: Step | None) -> None:
        run = self._run
        if not any(state.holders for _, state in self.clients.look.systems):
            return
        if step is not None and step.kind in JOINING and step.server not in step.before.ids:
            run.current_step, run.events.step = step, step.number
            self._wait_for_strays(step)
        elif self._may_have_strays:
            try:
                self._wait_for_strays(step)
            except GateFailed as stopped:
                raise InterruptedRun(stopped.gate.summary, remedy=f"{LEAVE}\nzkprov resume") from None
            self._may_have_strays = False

    def _wait_for_strays(self, step: Step | None) -> None:
        """Raises `GateFailed` if a client of the dependents is still on a server that is no member after `ELSEWHERE_S`.

        Servers that `step` or a later one stops may have clients.
        """
        run = self._run
        later = run.plan.steps[step.number - 1 :] if step is not None else ()
        excused = {s.server for s in later if s.kind is StepKind.RETIRE}
        deadline = run.clock.monotonic() + run.gates.patience_s(ELSEWHERE_S)
        while (gate := clients_on_members(topology_of(run.ensemble.survey()), self.clients.look, excused)).stops:
            if run.clock.monotonic() > deadline:
                raise GateFailed(gate)
            run.pause(POLL_S)


def _ask_brokers(run: ActiveRun, step: Step) -> None:
    """Raises `InterruptedRun` if the step would leave a Kafka broker without members that it knows (R13)."""
    limit = time_limit(run)
    deadline = limit.deadline
    meter = ProgressMeter(run.events, run.clock, limit_s=limit.seconds)
    while True:
        try:
            refused = why_stranded(run.ensemble, run.plan, step)
        except BadInput as error:
            raise _interrupted_by(error) from None
        if refused is None:
            return
        # brokers that are being restarted are soon complete again
        if refused.exit_code != 4 or run.clock.monotonic() > deadline:
            what = "; ".join((refused.headline.rstrip("."), *refused.evidence))
            todo = [text for command, text in refused.next if not command]
            raise InterruptedRun(what, remedy="\n".join((*todo, "zkprov resume")))
        meter.report("waiting for the Kafka brokers")
        run.pause(POLL_S)


def _interrupted_by(wrong: BadInput) -> InterruptedRun:
    return InterruptedRun(wrong.problem, place=wrong.place, remedy=f"{wrong.remedy}\nzkprov resume")


def _ask_command(run: ActiveRun, dependent: Dependent) -> None:
    """Runs the operator's command on this machine. Raises `InterruptedRun` unless it ends with exit code 0."""
    ended = execute(shlex.split(dependent.command), stop=run.stop, timeout_s=COMMAND_S, show=False, whole=True)
    run.checkpoint()
    if ended.late or ended.exit_code:
        last = (ended.said or ended.output).strip().rpartition("\n")[2][:200]
        why = f"not finished within {COMMAND_S:g} s" if ended.late else f"exit code {ended.exit_code}: {last}"
        raise InterruptedRun(
            f"the command of {dependent} says no ({why})", remedy=f"{dependent.command}\nzkprov resume"
        )
