"""Waits until a server that was started serves."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.server_failure import (
    evidence_of,
    is_hopeless,
    log_advice,
    suggest_for_failure,
)
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.joiner import joiner_follows
from zkprov.checks.silence.absent_members import ALLOW_LONGER_SYNC
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import Evidence, GateResult, Verdict, failed_gate
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.start_meter import StartMeter, next_question_at
from zkprov.engine.run.time_limit import TimeLimit, time_limit
from zkprov.engine.step_helpers.failed_start import explain_failed_start
from zkprov.ensemble.surveys.host_files import LOG_TIME_TOLERANCE_S, read_failure
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.host.server_failure import MOST_CRASHES, FailureKind, ServerFailure
from zkprov.model.suggestion import Suggestions, manual_step
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

if TYPE_CHECKING:
    from zkprov.checks.health import Health
    from zkprov.engine.run.active_run import ActiveRun, BaseRun
    from zkprov.hosts.host import Host
    from zkprov.model.host.disk_facts import ProcessFacts
    from zkprov.system.clock import Clock

PROBE_INTERVAL_S = 0.02
"""Time between two checks of a server that starts."""
CLOSED_PORT_INTERVAL_S = 0.1
"""Time between two checks while its port is closed. Java needs the processor then, and the port opens long before the server serves."""
WITHOUT_QUORUM_INTERVAL_S = 0.3
"""Time between two checks of a server that may have to wait for others."""
ASSUMED_START_AGE_S = 60.0
"""How long ago a server may have been started, if the time is unknown."""
PROCESS_CHECK_INTERVAL_S = 2.0
"""Shortest time between two checks of its process."""
LOG_READ_INTERVAL_S = 5.0
"""Shortest time between two readings of the log of a server that does not serve yet."""

_GATE_OF_STEP = {
    StepKind.CREATE: Gate.JOINER,
    StepKind.RESTART: Gate.RESTART,
    StepKind.RETURN: Gate.RETURN,
    StepKind.REFILL: Gate.RETURN,
    StepKind.MOVE: Gate.MOVE,
}
"""The gate that fails if the server of such a step does not serve."""


def explaining_start(run: ActiveRun, step: Step) -> AbstractContextManager[float]:
    return explaining_start_of(run, step.host, has_quorum=True)


@contextmanager
def explaining_start_of(run: BaseRun, name: str, *, has_quorum: bool) -> Iterator[float]:
    """Adds the cause in the server's log to an error of the start within `with`. Yields the time, by the monotonic clock."""
    began = run.clock.monotonic()
    try:
        yield began
    except UnreachableError:
        raise
    except NotHealthyError as error:
        failure = read_failure(run.ensemble, name, began)
        if found := explain_failed_start(run.ensemble, name, failure):
            error.also(found.text)
            error.next = found.next or error.next
        # the host's own message may quote that line of the log already
        elif failure is not None and failure.said not in error.problem:
            host = run.ensemble.inventory_host(name)
            error.also("; ".join(evidence_of(failure, host)))
            if remedy := suggest_for_failure(failure, host, has_quorum=has_quorum):
                error.next = remedy
        raise


def await_serving(
    run: ActiveRun, host: Host, step: Step, since: float | None = None, cannot_join: Callable[[], bool] | None = None
) -> bool:
    """Raises `GateFailed` if the server exits, or does not serve within the step's time limit.

    `since`: a time before its start; what it has logged from then on may be the cause
    `cannot_join`: asked while the server runs and does not serve; if it is true, the wait ends and returns False
    """
    return _StartWatchWithQuorum(run, host, _GATE_OF_STEP[step.kind], since).await_serving(cannot_join) is not None


def await_follower(run: ActiveRun, host: Host, step: Step, since: float | None = None) -> tuple[str, Survey]:
    """Like `await_serving`, but waits until the joiner follows the leader. Returns the gate's summary, and its survey."""
    watch = _StartWatchWithQuorum(run, host, Gate.JOINER, since)
    while True:
        facts = watch.await_serving()
        assert facts is not None  # noqa: S101 - only `cannot_join` ends that wait early
        survey = run.gates.take_survey()
        result = joiner_follows(topology_of(survey), step.host, step.server)
        if result.verdict is Verdict.PASS:
            run.gates.keep(survey)
            return result.summary, survey
        watch.check(facts, result, survey)
        run.pause(watch.limit.pause_s(PROBE_INTERVAL_S))


class ExitWatch:
    """Ends a wait for the gates as soon as the server that a step has started, and that has served, has exited."""

    def __init__(self, run: ActiveRun, name: str, since: float | None) -> None:
        self._new_watch = partial(_StartWatchWithQuorum, run, run.ensemble.host(name), Gate.MEMBERS_ANSWER, since)
        self._name = name
        self._watch: StartWatch | None = None

    def check(self, health: Health) -> None:
        """Raises `GateFailed`."""
        facts = health.topology.survey.by_name(self._name)
        if facts is None or facts.serving or facts.disk.value is None:
            self._watch = None
            return
        self._watch = self._watch or self._new_watch()
        self._watch.check_alive(facts, facts.disk.value.process)


class StartWatch:
    """Decides when to stop waiting for a server that was started, and says why.

    `since`: a time before its start; what it has logged from then on may be the cause
    `then`: the commands that try again, to be suggested after the fix for a cause in the log
    """

    own_gate = Gate.RESTART
    """The gate that fails if the server does not serve."""
    has_quorum = False
    """Whether the other members serve, so that this one can get their data."""

    def __init__(self, run: BaseRun, host: Host, limit: TimeLimit, since: float, *, then: Suggestions = ()) -> None:
        self.limit = limit
        self._run = run
        self._name = host.name
        self._since = since
        self._retry_commands = then
        self._process = ProcessWatch(host, run.clock)
        self._process_ids: set[str] = set()
        self._meter = StartMeter(run.ensemble, host.name, limit, run.meters.events, run.judged_survey)
        self._began = run.clock.monotonic()
        self._next_read = self._began + LOG_READ_INTERVAL_S

    def check(self, facts: ServerFacts, failing_result: GateResult | None = None, survey: Survey | None = None) -> None:
        """Raises `GateFailed` if the server has exited, cannot succeed, or has run out of time.

        `facts`: its answer to a probe
        `failing_result`: the result of a gate that it fails although it serves; `survey`: what that gate has judged
        """
        probed_at = self._run.clock.monotonic()
        self._meter.see(facts, survey)
        self.check_alive(facts, self._meter.process, failing_result)
        # not the present time: it may have begun to serve while a slow host was asked
        if probed_at > self.limit.deadline:
            raise self._timeout_error(facts, failing_result)

    def check_alive(
        self, facts: ServerFacts, process: ProcessFacts | None, failing_result: GateResult | None = None
    ) -> None:
        """Like `check`, without the time limit. `process`: that of the server, if it was just read."""
        if process is not None:
            self._process_ids.add(process.id)
        keeps_crashing = len(self._process_ids) - 1 > MOST_CRASHES
        if keeps_crashing or self._process.has_ended():
            what = "keeps crashing" if keeps_crashing else "exited after its start"
            raise GateFailed(self._failed_gate(f"{self._name}: the server {what}", self._read_cause(), failing_result))

        hopeless = None if facts.serving else self._read_hopeless_failure()
        if hopeless is not None:
            what = ": the server exited after its start" if hopeless.has_exited else " runs, but cannot serve"
            raise GateFailed(self._failed_gate(self._name + what, hopeless, failing_result))

    def wait_until(self, is_ready: Callable[[ServerFacts], bool]) -> None:
        """Probes the server until it is ready. Raises like `check`."""
        while not is_ready(facts := self._run.ensemble.probes.ask(self._name)):
            self.check(facts)
            self._run.pause(self.limit.pause_s(WITHOUT_QUORUM_INTERVAL_S))

    def _timeout_error(self, facts: ServerFacts, failing_result: GateResult | None) -> GateFailed:
        if self._process.is_unreachable and not facts.up:
            # more time would not help, because a silent host is no sign that its server loads a snapshot
            summary = f"{self._name} does not answer, nor does its host"
            remedy = manual_step(f"make {self._name} reachable for zkprov")
            return GateFailed(failed_gate(self.own_gate, summary, remedy=remedy), self.limit, is_explained=True)

        summary = failing_result.summary if failing_result else self._meter.why_not_serving(facts)
        cause = self._read_cause()
        failed = self._failed_gate(summary, cause, failing_result)
        is_cause_known = cause is not None and cause.kind is not FailureKind.OTHER
        if facts.srvr.outcome is FactOutcome.NOT_SERVING and not is_cause_known:
            failed = failed.with_next(tuple(dict.fromkeys((*failed.next, ALLOW_LONGER_SYNC))))
        return GateFailed(failed, self.limit, more_time_helps=not facts.serving, is_explained=True)

    def _read_cause(self) -> ServerFailure | None:
        """The first failure in the server's log since before its start."""
        # the host counts back from the moment at which the question arrives
        return read_failure(self._run.ensemble, self._name, self._since - self._process.answer_s)

    def _read_hopeless_failure(self) -> ServerFailure | None:
        """A failure in the log after which the server never serves. None also if it is too early to read the log again."""
        now = self._run.clock.monotonic()
        if now < self._next_read:
            return None
        # what the former process has logged must not end this wait
        failure = read_failure(self._run.ensemble, self._name, self._began + 2 * LOG_TIME_TOLERANCE_S)
        self._next_read = next_question_at(self._run.clock, now, LOG_READ_INTERVAL_S)
        return failure if failure is not None and is_hopeless(failure) else None

    def _failed_gate(self, summary: str, cause: ServerFailure | None, failing_result: GateResult | None) -> GateResult:
        """A failure with this summary and its cause. It is based on `failing_result`, or else on `own_gate`."""
        host = self._run.ensemble.inventory_host(self._name)
        if failing_result is None:
            failed = failed_gate(self.own_gate, summary, remedy=log_advice(host, self._run.ensemble.inventory.path))
        else:
            failed = msgspec.structs.replace(failing_result, verdict=Verdict.FAIL, summary=summary)

        lines = evidence_of(cause, host) if cause else ()
        found = (
            None
            if failing_result
            else explain_failed_start(self._run.ensemble, self._name, cause, self._retry_commands)
        )
        if found is not None:
            lines = (*lines[:1], found.text)
            remedy = found.next
        elif cause is not None:
            remedy = suggest_for_failure(cause, host, has_quorum=self.has_quorum, then=self._retry_commands)
        else:
            return failed

        evidence = [Evidence(self._name, line) for line in lines]
        failed = msgspec.structs.replace(failed, evidence=(*failed.evidence, *evidence))
        return failed.with_next(remedy or (manual_step("correct that cause"), *failed.next))


class _StartWatchWithQuorum(StartWatch):
    """Watches a start in a step of an `ActiveRun`. Its time limit begins now. `since`: None if the start's time is unknown."""

    has_quorum = True

    def __init__(self, run: ActiveRun, host: Host, gate: Gate, since: float | None) -> None:
        if since is None:
            since = run.clock.monotonic() - ASSUMED_START_AGE_S
        super().__init__(run, host, time_limit(run), since)
        self.own_gate = gate
        self._is_admin_server_awake = False

    def await_serving(self, cannot_join: Callable[[], bool] | None = None) -> ServerFacts | None:
        """The first answer in which the server serves; None if it `cannot_join`. Raises like `check`."""
        probes = self._run.ensemble.probes
        while not (facts := probes.ask(self._name)).serving:
            if facts.srvr.outcome is FactOutcome.NOT_SERVING and not self._is_admin_server_awake:
                # the first answer of an AdminServer is slow, so get that over with while the server syncs
                probes.wake_admin_server(self._name)
                self._is_admin_server_awake = True
            elif facts.srvr.outcome is FactOutcome.NOT_SERVING and cannot_join is not None and cannot_join():
                return None
            self.check(facts)
            shortest_s = CLOSED_PORT_INTERVAL_S if facts.srvr.outcome is FactOutcome.REFUSED else PROBE_INTERVAL_S
            self._run.pause(self.limit.pause_s(shortest_s))
        return facts


class ProcessWatch:
    """Checks now and then whether a server that starts has exited."""

    def __init__(self, host: Host, clock: Clock) -> None:
        self._host = host
        self._clock = clock
        self._next_check = clock.monotonic() + PROCESS_CHECK_INTERVAL_S
        self.is_unreachable = False
        """Whether the host did not answer the last check."""
        self.answer_s = 0.0
        """How long it took to answer."""

    def has_ended(self) -> bool:
        """False also if it is too early to ask the host again."""
        began = self._clock.monotonic()
        if began < self._next_check:
            return False
        self.is_unreachable = False
        try:
            is_active = self._host.service.is_active()
        except NotHealthyError as error:
            self.is_unreachable = isinstance(error, UnreachableError)
            return False  # a question without an answer does not prove that the server has exited (R9)
        else:
            self.answer_s = self._clock.monotonic() - began
            return not is_active
        finally:
            self._next_check = next_question_at(self._clock, began, PROCESS_CHECK_INTERVAL_S)
