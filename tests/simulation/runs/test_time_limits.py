"""Time limits grow with the data and with visible progress, and end when there is none."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.simulation.edges.host import SimulatedHost
from tests.simulation.support.parts import ChosenMachines, Parts, ScriptedServers
from tests.support.clients import look, state, system
from tests.support.plans import plan
from tests.support.surveys import disk_of, facts, healthy
from tests.unit.plan.summary.test_watching import PLAN
from zkprov.checks.changes.data_size import DataSize
from zkprov.engine.run.client_watch import ClientWatch
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.time_limit import TimeLimit
from zkprov.engine.step_helpers import server_start
from zkprov.ensemble.write import reconfig
from zkprov.model.errors import InterruptedRun, NotHealthyError
from zkprov.model.host.disk_facts import ProcessFacts, Sockets
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.model.inventory.dependents import Watch
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.client_look import ClientSurvey
from zkprov.model.survey.facts import FactOutcome
from zkprov.plan.plan import Options
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

MB = 1_000_000
SMALL = DataSize(znodes=20, bytes=2000)
LARGE = DataSize(znodes=1_000_000, bytes=400 * MB)

# -- a server that starts

Course = Callable[[float], tuple[FactOutcome, int | None]]
"""Seconds since the start → the outcome of `srvr`, and the bytes that the process has read."""


class LoggingMachines(ChosenMachines):
    failure: ServerFailure | None = None

    def first_failure(self, *_):
        return self.failure


class Start(Parts):
    """The world has no large data, so the size and the course of a start are given."""

    def __init__(self, size: DataSize, course: Course, sockets: Sockets | None = None) -> None:
        """`sockets`: those of the server while it answers without serving."""
        super().__init__(machines=LoggingMachines)
        self.ensemble.survey()
        self._sockets = sockets
        self._course = course
        self.process_at: Callable[[float], str] = lambda _: "7@9"
        self.ensemble.surveys.data_size = lambda: size
        self.ensemble.probes.ask = self._probe
        self.ensemble.hosts.read_disk = self._read_disk

    def _probe(self, name):
        outcome, _ = self._course(self.elapsed_s)
        return healthy(3).servers[0] if outcome is FactOutcome.OK else facts(name, None, srvr=outcome)

    def _read_disk(self, name):
        outcome, bytes_read = self._course(self.elapsed_s)
        sockets = self._sockets if outcome is FactOutcome.NOT_SERVING else None
        return disk_of(1, healthy(3).live, process=ProcessFacts(self.process_at(self.elapsed_s), bytes_read, sockets))

    def wait(self) -> None:
        run = self.run(plan(options=Options(step_timeout_s=60.0)))
        step = Step(1, StepKind.RESTART, 1, "zk1", run.plan.base, run.plan.base, 1)
        server_start.await_serving(run, self.ensemble.host("zk1"), step)


def test_only_large_data_adds_to_the_limit():
    clock = Parts().clock
    small = TimeLimit(clock, 60.0, SMALL)
    large = TimeLimit(clock, 60.0, LARGE)
    assert (small.seconds, str(small)) == (60.0, "the time limit ended this step: --step-timeout is 60 s")
    assert large.seconds > 90.0
    assert "for the size of the data" in str(large)


def test_a_server_may_load_and_receive_for_longer_than_the_limit():
    def course(time_s):
        outcome = FactOutcome.TIMEOUT if time_s < 188 else FactOutcome.NOT_SERVING if time_s < 376 else FactOutcome.OK
        return outcome, int(time_s * 2.5 * MB)

    start = Start(LARGE, course, Sockets(connected=(2888,)))
    start.wait()
    phases = dict.fromkeys(event.evidence["phase"] for event in start.events)
    assert list(phases) == [
        "not answering yet",
        "loading its data",
        "connected to its leader",
        "receiving data from its leader",
    ]
    last = start.events[-1].evidence
    assert (last["total"], last["unit"]) == (LARGE.snapshot_bytes, "bytes")
    assert 0.9 < last["done"] / last["total"] <= 1
    assert last["elapsed_s"] < last["limit_s"]


@pytest.mark.parametrize(
    ("sockets", "phase"),
    [
        (None, "running, but not serving yet"),
        (Sockets(connected=(3888,)), "not connected to a leader"),
        (Sockets(connected=(3888,), connecting=(2888,)), "getting no answer from its leader's quorum port"),
        (Sockets(listening=(2181, 2888)), "elected, and waiting for its followers"),
    ],
)
def test_a_server_that_reads_without_a_connection_to_its_leader_is_not_shown_as_receiving(sockets, phase):
    """Java reads megabytes of classes when the AdminServer gets its first question."""
    start = Start(SMALL, lambda time_s: (FactOutcome.NOT_SERVING, int(min(time_s, 6) * 5 * MB)), sockets)
    with pytest.raises(GateFailed, match=f"it is {phase}"):
        start.wait()
    assert {event.evidence["phase"] for event in start.events} == {"running, but not serving yet", phase}
    assert not any(event.evidence["done"] for event in start.events)


@pytest.mark.parametrize("bytes_read", [5 * MB, None])
def test_without_progress_the_limit_ends_the_wait(bytes_read):
    with pytest.raises(GateFailed, match=r"zk1 does not serve after 6\d s: it is running, but not serving") as failed:
        Start(SMALL, lambda _: (FactOutcome.NOT_SERVING, bytes_read)).wait()
    assert failed.value.more_time_helps
    assert failed.value.limit.longer == "5m"


@pytest.mark.parametrize("bytes_per_s", [100 * MB, 50_000])
@pytest.mark.parametrize(
    "outcome",
    [FactOutcome.NOT_SERVING, FactOutcome.TIMEOUT, FactOutcome.REFUSED],
    ids=["its sync fails again and again", "it follows behind a firewall", "it follows at another port"],
)
def test_a_server_that_never_stops_reading_is_not_awaited_for_ever(outcome, bytes_per_s):
    start = Start(LARGE, lambda time_s: (outcome, int(time_s * bytes_per_s)))
    with pytest.raises(GateFailed, match="does not serve after"):
        start.wait()
    assert start.elapsed_s < TimeLimit(start.clock, 60.0, LARGE).seconds + 30


@pytest.mark.guard
def test_a_sync_that_can_never_succeed_is_not_awaited():
    """Each attempt reads a part of the snapshot, which looks like progress."""
    start = Start(SMALL, lambda time_s: (FactOutcome.NOT_SERVING, int(time_s * 2 * MB)))
    said = "Unreasonable length = 3000000"
    start.machines.failure = ServerFailure(said, FailureKind.TOO_LARGE, times=3, is_recent=True)
    with pytest.raises(GateFailed, match="zk1 runs, but cannot serve") as failed:
        start.wait()
    assert start.elapsed_s < 10
    assert failed.value.limit is None
    assert "-Djute.maxbuffer" in remedy_text(failed.value.gate.next)


def test_a_server_that_its_host_starts_again_and_again_is_not_awaited():
    """Each new process reads its classes, which looks like progress."""
    start = Start(LARGE, lambda time_s: (FactOutcome.REFUSED, int(time_s % 2 * 5 * MB)))
    start.process_at = lambda time_s: f"{int(time_s / 2)}@9"
    with pytest.raises(GateFailed, match="zk1: the server keeps crashing"):
        start.wait()
    assert start.elapsed_s < 10


def test_an_exit_in_the_log_ends_the_wait_although_the_server_runs_again():
    start = Start(LARGE, lambda time_s: (FactOutcome.TIMEOUT, int(time_s * 2 * MB)))
    start.machines.failure = ServerFailure("IOException: no key", is_recent=True, has_exited=True)
    with pytest.raises(GateFailed, match="zk1: the server exited after its start") as failed:
        start.wait()
    assert start.elapsed_s < 10
    assert "zk1: its log says: IOException: no key" in failed.value.gate.lines


def test_neither_a_forking_script_nor_an_exit_of_unknown_age_is_a_crash():
    start = Start(LARGE, lambda time_s: (FactOutcome.TIMEOUT if time_s < 200 else FactOutcome.OK, int(time_s * 2 * MB)))
    start.process_at = lambda time_s: "7@9" if time_s < 5 else "8@9"
    start.machines.failure = ServerFailure("IOException: no key", has_exited=True)
    start.wait()
    assert start.elapsed_s >= 200


def test_a_question_that_fails_is_no_sign_that_the_server_has_exited():
    def fail():
        raise NotHealthyError("systemctl show: Connection timed out")

    parts = Parts()
    host = parts.ensemble.host("zk1")
    host.service.is_active = fail
    process = server_start.ProcessWatch(host, parts.clock)
    parts.world.advance(3)
    assert not process.has_ended()


class CountingHost(SimulatedHost):
    questions = 0

    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self._is_active = self.service.is_active
        self.service.is_active = self._count_question

    def _count_question(self) -> bool:
        self.questions += 1
        return self._is_active()


def test_a_host_is_asked_only_now_and_then_whether_its_server_runs():
    parts = Parts()
    host = CountingHost(parts.process, parts.scene["zk1"].host)
    parts.world.after(3.0, lambda: parts.world.stop(parts.scene["zk1"]))
    process = server_start.ProcessWatch(host, parts.clock)
    while not process.has_ended():
        parts.world.advance(0.02)
    assert host.questions == 2
    assert 3.0 <= parts.elapsed_s < 3.0 + server_start.PROCESS_CHECK_INTERVAL_S


def test_a_host_that_does_not_answer_is_no_sign_that_its_server_has_exited():
    parts = Parts()
    process = server_start.ProcessWatch(parts.ensemble.host("zk1"), parts.clock)
    parts.scene.play("crash zk1", "cut off zk1", "wait 3s")
    assert not process.has_ended()
    parts.scene.play("mend", "wait 1m")
    assert process.has_ended()


def test_an_unanswered_check_of_rights_is_reported_instead_of_raised():
    parts = Parts()
    client = parts.client
    parts.scene.play("crash zk1, zk2, zk3")
    assert str(reconfig.find_acl_blocker(client)) == "cannot check the right to reconfig: KazooTimeoutError"


# -- the clients of a stopped server

KAFKA = system("kafka", Watch.STOP)
COMPLETE = look({1: "zk3"}, (KAFKA, state({"/brokers/ids/1": 1})))
EMPTY = look({}, (KAFKA, state()))


class ServersWithClients(ScriptedServers):
    """The world's clients have no sessions, so they are given."""

    clients: Callable[[], ClientSurvey]

    def look_at_clients(self, *_):
        return self.clients()


class Stop(Parts):
    """A run that has just stopped zk3. `later`: seconds since then → the look at the clients."""

    def __init__(self, first: ClientSurvey, later: Callable[[float], ClientSurvey]) -> None:
        super().__init__(servers=ServersWithClients)
        self.watch = ClientWatch(self.run(PLAN))
        self.servers.clients = lambda: first
        self.watch.begin([dependent for dependent, _ in first.systems], ())
        self.watch.confirm(stops_next=True)
        self.watch.note_stop("zk3")
        self.servers.clients = lambda: later(self.elapsed_s)

    def waited_s(self) -> float:
        self.watch.confirm(stops_next=False)
        return self.elapsed_s


def test_a_run_does_not_wait_for_clients_that_are_connected():
    assert Stop(COMPLETE, lambda _: COMPLETE).waited_s() < 0.1


def test_a_member_that_restarts_after_a_long_wait_has_the_whole_limit():
    back = look({9: "zk1"}, (KAFKA, state({"/brokers/ids/1": 9})))
    stop = Stop(COMPLETE, lambda time_s: EMPTY if time_s < 170 else back)
    stop.world.advance(120)
    assert stop.waited_s() == pytest.approx(170, abs=1)


def test_a_member_that_stays_away_stops_the_run_at_the_limit():
    stop = Stop(COMPLETE, lambda _: EMPTY)
    with pytest.raises(InterruptedRun, match="/brokers/ids/1 is not registered"):
        stop.waited_s()
    assert stop.elapsed_s == pytest.approx(60, abs=1)


def test_sessions_of_16_hours_that_cannot_be_seen_take_only_the_limit():
    unseen = look({}, *COMPLETE.systems, unlisted={"zk1": "no cons"}, longest_session_s=60_000)
    stop = Stop(unseen, lambda _: unseen)
    assert stop.waited_s() == pytest.approx(60, abs=1)
    assert any("maxSessionTimeout" in line for line in stop.watch.unchecked)


def test_servers_that_did_not_list_their_sessions_are_named_in_one_line():
    stop = Stop(look({}, unlisted={"zk1": "no cons"}), lambda _: look({}, unlisted={"zk2": "no cons"}))
    stop.waited_s()
    assert stop.watch.unchecked == ("whether the clients on zk1, zk2 reconnect: no cons",)


def test_another_client_is_awaited_until_its_session_has_expired():
    stop = Stop(look({1: "zk3"}), lambda time_s: look({}, expired=int(time_s > 18)))
    assert stop.waited_s() == pytest.approx(22, abs=1)
    assert len(stop.watch.warnings) == 1


def test_a_run_that_ends_before_the_wait_reports_its_clients_as_unchecked():
    stop = Stop(COMPLETE, lambda _: COMPLETE)
    assert "whether the clients of zk3 have reconnected" in stop.watch.not_confirmed[0]
    stop.waited_s()
    assert stop.watch.not_confirmed == ()
