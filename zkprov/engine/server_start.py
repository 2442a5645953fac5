"""Waits until a server that was started serves."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.damaged_data import how_to_replace
from zkprov.checks.joiner import joiner_follows
from zkprov.checks.topology import topology_of
from zkprov.checks.verdict import Evidence, GateResult, Verdict
from zkprov.engine.gates import GateFailed
from zkprov.engine.start_meter import StartMeter
from zkprov.engine.time_limit import time_limit
from zkprov.ensemble.host_files import read_last_error
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.facts import Outcome
from zkprov.model.inventory import InventoryHost
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.engine.active_run import ActiveRun
    from zkprov.ensemble.clock import Clock
    from zkprov.hosts.host import Host

GLANCE_S = 0.02
"""Time between two checks of a server that starts."""
REFUSED_S = 0.1
"""The same while its port is closed. Java needs the processor then, and the port opens long before the server serves."""
START_S = 60.0
"""How long ago a server may have been started, if the time is unknown."""
ALIVE_S, TIMES = 2.0, 10
"""Time between two checks of its process, and how many times longer than a check it is at least. Over SSH, a check slows the start."""


def start_server(run: ActiveRun, step: Step, start: Callable[[], None]) -> float:
    """Call `start`. Returns when that began, for the functions below. A failure also names the last error in the server's log."""
    began = run.clock.monotonic()
    try:
        start()
    except UnreachableError:
        raise
    except NotHealthyError as problem:
        error = read_last_error(run.ensemble, step.host, run.clock.monotonic() - began + 1.0)
        if error and error not in problem.problem:
            problem.also(f"its log says: {error}")
        raise
    return began


def await_serving(run: ActiveRun, host: Host, step: Step, since: float | None = None) -> None:
    """Raises `GateFailed` if the server exits, or does not serve within the step's time limit.

    `since`: a time before its start; what it has logged from then on may be the cause
    """
    gate = str(step.kind)
    _await(run, host, step, gate, lambda: GateResult(gate, Verdict.PASS, f"{step.host} serves"), since)


def await_follower(run: ActiveRun, host: Host, step: Step, since: float | None = None) -> str:
    """Like `await_serving`, but waits until the joiner follows the leader. Returns the gate's summary."""

    def follows() -> GateResult:
        survey = run.gates.look()
        gate = joiner_follows(topology_of(survey), step.host, step.server)
        if gate.verdict is Verdict.PASS:
            run.gates.keep(survey)
        return gate

    return _await(run, host, step, "joiner", follows, since).summary


def _await(
    run: ActiveRun, host: Host, step: Step, name: str, serves: Callable[[], GateResult], since: float | None
) -> GateResult:
    """Waits until the server serves and the gate `serves` passes. `name`: of the gate that fails if it does not serve."""
    began = run.clock.monotonic() - START_S if since is None else since
    limit, process = time_limit(run), Process(host, run.clock)
    meter = StartMeter(run.ensemble, step.host, run.clock, limit, run.events)
    asleep = True
    while True:
        facts = run.ensemble.quick_look(step.host)
        if facts.serving:
            gate = serves()
            if gate.verdict is Verdict.PASS:
                return gate
        else:
            if asleep and facts.srvr.outcome is Outcome.NOT_SERVING:
                run.ensemble.wake_admin_server(step.host)
                asleep = False
            remedy = log_of(run.ensemble.inventory_host(step.host))
            gate = GateResult(name, Verdict.FAIL, f"{step.host}: {facts.srvr}", remedy=remedy)
        meter.see(facts)
        if process.ended():
            ended = f"{step.host}: the server exited after its start"
            gate = msgspec.structs.replace(gate, verdict=Verdict.FAIL, summary=ended)
            raise GateFailed(_with_cause(run, step, gate, began))
        if limit.is_over:
            if not facts.serving:
                gate = msgspec.structs.replace(gate, summary=meter.why_not_serving(facts))
            raise GateFailed(_with_cause(run, step, gate, began), limit, more_time_helps=not facts.serving)
        run.gates.pause(limit.pause_s(REFUSED_S if facts.srvr.outcome is Outcome.REFUSED else GLANCE_S))


def serves_in_time(run: ActiveRun, host: Host, name: str) -> bool:
    """Waits until a server that runs serves. Returns False if it exits, or when the time limit is over."""
    limit, process = time_limit(run), Process(host, run.clock)
    meter = StartMeter(run.ensemble, name, run.clock, limit, run.events)
    while not (facts := run.ensemble.quick_look(name)).serving:
        meter.see(facts)
        if limit.is_over or process.ended():
            return False
        run.gates.pause(limit.pause_s(REFUSED_S))
    return True


def _with_cause(run: ActiveRun, step: Step, gate: GateResult, began: float) -> GateResult:
    """The failed gate, with the last error that the server has logged since its start."""
    error = read_last_error(run.ensemble, step.host, run.clock.monotonic() - began + 1.0)
    if not error:
        return gate
    evidence = (*gate.evidence, Evidence(step.host, f"its log says: {error}"))
    remedy = how_to_replace(error, run.ensemble.inventory_host(step.host)) or gate.remedy
    return msgspec.structs.replace(gate, evidence=evidence, remedy=remedy)


class Process:
    """Checks now and then whether a server that starts has exited."""

    def __init__(self, host: Host, clock: Clock) -> None:
        self._host, self._clock, self._next = host, clock, clock.monotonic() + ALIVE_S

    def ended(self) -> bool:
        began = self._clock.monotonic()
        if began < self._next:
            return False
        try:
            return not self._host.is_active()
        except UnreachableError:
            return False  # a host that does not answer does not prove that the server has exited (R9)
        finally:
            ended = self._clock.monotonic()
            self._next = ended + max(ALIVE_S, TIMES * (ended - began))


def log_of(host: InventoryHost) -> str:
    """Where to find the log of a server that does not start."""
    journal = host.connection != "local" and not host.start_command
    look = (
        f"see its log: journalctl -u {host.unit} on {host.name}"
        if journal
        else f"see its log in {host.log_dir} on {host.name}"
    )
    return look + (
        "; with SASL, the members accept it only if they know its user and password" if host.quorum_sasl else ""
    )
