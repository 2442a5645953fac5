"""Checks after each stopped server that no system lost a client, before the next server is stopped.

A client that knows no other member keeps its ephemeral znodes until its session expires. Only then
is it visible that, for example, a Kafka broker was lost.
"""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from zkprov.checks.dependents import GATE
from zkprov.checks.stray_clients import clients_on_members
from zkprov.checks.topology import topology_of
from zkprov.engine.gates import GateFailed
from zkprov.engine.progress import ProgressMeter
from zkprov.engine.subprocesses import run as execute
from zkprov.engine.time_limit import OPTION, time_limit
from zkprov.ensemble.brokers import why_stranded
from zkprov.model.dependents import Dependent, Watch
from zkprov.model.errors import BadInput, InterruptedRun
from zkprov.plan.step import Step, StepKind

if TYPE_CHECKING:
    from zkprov.engine.active_run import ActiveRun

STOPPING = frozenset({StepKind.RESTART, StepKind.RETIRE, StepKind.MOVE})
"""The steps after which clients must find another server."""
WAITING = frozenset({StepKind.SETTLE, StepKind.SEASON, StepKind.BACKUP})
"""The steps that need not wait for them."""
JOINING = frozenset({StepKind.ADMIT, StepKind.PROMOTE})
POLL_S = 0.5
ELSEWHERE_S = 5.0
"""How long a client may take to leave a server that is no member."""
COMMAND_S = 60.0
"""Time limit for the operator's command."""
LEAVE = "stop that server, so that its clients go to a member"
REMEDY = "start it; its connect string must name present members (zkprov connect-string)\nzkprov resume"


class LostClients:
    """Finds the systems that lost a member since the run began."""

    def __init__(self, watch: Watch) -> None:
        self.watch = watch
        self._stopped_at: float | None = None
        self._must_check = bool(watch.dependents)
        """Whether a server that is no member may have clients: at first, and after each removal."""

    def after(self, run: ActiveRun, step: Step) -> None:
        """Called after each step."""
        if self.watch.dependents and step.kind in STOPPING:
            self._stopped_at = run.clock.monotonic()
            self._must_check = self._must_check or step.kind is StepKind.RETIRE

    def before(self, run: ActiveRun, step: Step | None) -> None:
        """Called before each step, and with None after the last one.

        Waits until the clients of the stopped server have returned or expired. Raises
        `InterruptedRun` if a system is not complete then, or if its command fails.

        Raises `GateFailed` if clients are on a joiner. When the joiner is taken back, they go to a member.
        """
        if step is not None and step.kind in WAITING:
            return
        if self._stopped_at is not None:
            self._confirm(run, self._stopped_at)
        if self.watch.dependents and step is not None and step.kind in JOINING and step.server not in step.before.ids:
            run.current_step, run.events.step = step, step.number
            _check_clients(run, step)
        elif self._must_check:
            try:
                _check_clients(run, step)
            except GateFailed as stopped:
                raise InterruptedRun(stopped.gate.summary, remedy=f"{LEAVE}\nzkprov resume") from None
            self._must_check = False
        for dependent in self.watch.dependents:
            if dependent.command:
                _ask_command(run, dependent)
        if step is not None:
            _ask_brokers(run, step)

    def _confirm(self, run: ActiveRun, stopped_at: float) -> None:
        left_s = stopped_at + self.watch.expiry_s - run.clock.monotonic()
        if left_s > 0:
            systems = ", ".join(map(str, self.watch.dependents))
            run.events.emit("expiring", systems=systems, left_s=round(left_s, 1))
            run.pause(left_s)
        self._stopped_at = None
        limit = time_limit(run)
        meter = ProgressMeter(run.events, run.clock, limit_s=limit.seconds)
        while (found := run.gates.health().gate(GATE)).stops:
            meter.report("waiting for lost clients to return")
            if limit.is_over:
                raise InterruptedRun(f"{found.summary} (the limit is {OPTION})", remedy=REMEDY)
            run.pause(POLL_S)


def _check_clients(run: ActiveRun, step: Step | None) -> None:
    """Raises `GateFailed` if a client of the dependents is still on a server that is no member after `ELSEWHERE_S`.

    Servers that `step` or a later one stops may have clients.
    """
    later = run.plan.steps[step.number - 1 :] if step is not None else ()
    excused = {s.server for s in later if s.kind is StepKind.RETIRE}
    deadline = run.clock.monotonic() + run.gates.patience_s(ELSEWHERE_S)
    while (gate := clients_on_members(topology_of(run.ensemble.survey()), excused)).stops:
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
        except BadInput as wrong:
            raise InterruptedRun(wrong.problem, place=wrong.place, remedy=f"{wrong.remedy}\nzkprov resume") from None
        if refused is None:
            return
        # brokers that are being restarted are soon complete again
        if refused.exit_code != 4 or run.clock.monotonic() > deadline:
            what = "; ".join((refused.headline.rstrip("."), *refused.evidence))
            todo = [text for command, text in refused.next if not command]
            raise InterruptedRun(what, remedy="\n".join((*todo, "zkprov resume")))
        meter.report("waiting for the Kafka brokers")
        run.pause(POLL_S)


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
