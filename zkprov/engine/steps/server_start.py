"""Waits until a server that was started serves."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.server_failure import evidence_of, is_hopeless, remedy_for
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.joiner import joiner_follows
from zkprov.checks.verdict import Evidence, GateResult, Verdict
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.start_meter import StartMeter
from zkprov.engine.run.time_limit import TimeLimit, time_limit
from zkprov.ensemble.hosts.host_files import read_failure
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Outcome, ServerFacts
from zkprov.model.text.shell import shell_command
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun, BaseRun
    from zkprov.hosts.host import Host
    from zkprov.system.clock import Clock

GLANCE_S = 0.02
"""Time between two checks of a server that starts."""
REFUSED_S = 0.1
"""The same while its port is closed. Java needs the processor then, and the port opens long before the server serves."""
START_S = 60.0
"""How long ago a server may have been started, if the time is unknown."""
ALIVE_S = 2.0
TIMES = 10
"""Time between two checks of its process, and how many times longer than a check it is at least. Over SSH, a check slows the start."""
LOG_S = 5.0
"""Time between two looks into the log of a server that does not serve yet."""
SLACK_S = 1.0
"""How exact the times in a log are."""


def start_server(run: ActiveRun, step: Step, start: Callable[[], None]) -> float:
    """Call `start`. Returns when that began, for the functions below. A failure also names its cause in the server's log."""
    began = run.clock.monotonic()
    try:
        start()
    except UnreachableError:
        raise
    except NotHealthyError as problem:
        failure = read_failure(run.ensemble, step.host, run.clock.monotonic() - began + SLACK_S)
        if failure is not None and failure.said not in problem.problem:
            host = run.ensemble.inventory_host(step.host)
            problem.also("; ".join(evidence_of(failure, host)))
            problem.remedy = remedy_for(failure, host, has_quorum=True) or problem.remedy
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
    watch = StartWatch(run, host, time_limit(run), began, gate=name, has_quorum=True)
    asleep = True
    while True:
        facts = run.ensemble.quick_look(step.host)
        gate = None
        if facts.serving:
            gate = serves()
            if gate.verdict is Verdict.PASS:
                return gate
        elif asleep and facts.srvr.outcome is Outcome.NOT_SERVING:
            run.ensemble.wake_admin_server(step.host)
            asleep = False
        watch.check(facts, gate)
        run.gates.pause(watch.limit.pause_s(REFUSED_S if facts.srvr.outcome is Outcome.REFUSED else GLANCE_S))


def serves_in_time(run: ActiveRun, host: Host, name: str) -> bool:
    """Waits until a server that runs serves. Returns False if it exits, or when the time limit is over."""
    limit = time_limit(run)
    process = Process(host, run.clock)
    meter = StartMeter(run.ensemble, name, run.clock, limit, run.events)
    while not (facts := run.ensemble.quick_look(name)).serving:
        meter.see(facts)
        if limit.is_over or process.ended():
            return False
        run.gates.pause(limit.pause_s(REFUSED_S))
    return True


class StartWatch:
    """Decides when to stop waiting for a server that was started, and says why.

    `since`: a time before its start; what it has logged from then on may be the cause
    `gate`: the name of the gate that fails
    `has_quorum`, `then`: see `remedy_for`
    """

    def __init__(
        self,
        run: BaseRun,
        host: Host,
        limit: TimeLimit,
        since: float,
        *,
        gate: str = "restart",
        has_quorum: bool = False,
        then: str = "",
    ) -> None:
        self.limit = limit
        self._run = run
        self._name = host.name
        self._since = since
        self._gate = gate
        self._has_quorum = has_quorum
        self._then = then
        self._process = Process(host, run.clock)
        self._meter = StartMeter(run.ensemble, host.name, run.clock, limit, run.meters.events)
        self._began = run.clock.monotonic()
        self._next_read = self._began + LOG_S

    def check(self, facts: ServerFacts, gate: GateResult | None = None) -> None:
        """Raises `GateFailed` if the server has exited, cannot succeed, or has run out of time.

        `facts`: of a quick look at it. `gate`: what it fails although it serves
        """
        self._meter.see(facts)
        if self._process.ended():
            raise GateFailed(self._failed(f"{self._name}: the server exited after its start", self._cause(), gate))
        if not facts.serving and (failure := self._hopeless_failure()):
            raise GateFailed(self._failed(f"{self._name} runs, but cannot serve", failure, gate))
        if self.limit.is_over and self._process.is_unreachable and not facts.up:
            # the silence of a host is no sign that its server loads a snapshot
            summary = f"{self._name} does not answer, nor does its host"
            remedy = f"make {self._name} reachable for zkprov"
            raise GateFailed(GateResult(self._gate, Verdict.FAIL, summary, remedy=remedy), self.limit)
        if self.limit.is_over:
            summary = gate.summary if gate else self._meter.why_not_serving(facts)
            failed = self._failed(summary, self._cause(), gate)
            raise GateFailed(failed, self.limit, more_time_helps=not facts.serving)

    def _cause(self) -> ServerFailure | None:
        return read_failure(self._run.ensemble, self._name, self._run.clock.monotonic() - self._since + SLACK_S)

    def _hopeless_failure(self) -> ServerFailure | None:
        now = self._run.clock.monotonic()
        if now < self._next_read:
            return None
        # what the former process has logged must not end this wait
        failure = read_failure(self._run.ensemble, self._name, now - self._began - SLACK_S)
        ended = self._run.clock.monotonic()
        self._next_read = ended + max(LOG_S, TIMES * (ended - now))
        return failure if failure is not None and is_hopeless(failure) else None

    def _failed(self, summary: str, failure: ServerFailure | None, gate: GateResult | None) -> GateResult:
        host = self._run.ensemble.inventory_host(self._name)
        gate = gate or GateResult(self._gate, Verdict.FAIL, summary, remedy=log_of(host))
        gate = msgspec.structs.replace(gate, verdict=Verdict.FAIL, summary=summary)
        if failure is None:
            return gate
        evidence = (*gate.evidence, *(Evidence(self._name, line) for line in evidence_of(failure, host)))
        remedy = remedy_for(failure, host, has_quorum=self._has_quorum, then=self._then) or gate.remedy
        return msgspec.structs.replace(gate, evidence=evidence, remedy=remedy)


class Process:
    """Checks now and then whether a server that starts has exited."""

    def __init__(self, host: Host, clock: Clock) -> None:
        self._host = host
        self._clock = clock
        self._next = clock.monotonic() + ALIVE_S
        self.is_unreachable = False
        """Whether the host did not answer the last check."""

    def ended(self) -> bool:
        began = self._clock.monotonic()
        if began < self._next:
            return False
        self.is_unreachable = False
        try:
            return not self._host.service.is_active()
        except UnreachableError:
            self.is_unreachable = True
            return False  # a host that does not answer does not prove that the server has exited (R9)
        finally:
            ended = self._clock.monotonic()
            self._next = ended + max(ALIVE_S, TIMES * (ended - began))


def log_of(host: InventoryHost) -> str:
    """Where to find the log of a server that does not start."""
    journal = host.connection != "local" and not host.start_command
    look = (
        f"see its log: {shell_command('journalctl -u {}', host.unit)} on {host.name}"
        if journal
        else f"see its log in {host.log_dir} on {host.name}"
    )
    return look + (
        "; with SASL, the members accept it only if they know its user and password" if host.quorum_sasl else ""
    )
