"""The events of a run besides its steps: when clients could not write, and how it ended."""

from __future__ import annotations

from collections.abc import Callable

import msgspec
import pytest

from tests.simulation.support.parts import Parts
from tests.support.plans import plan
from tests.support.runs import RunStory
from zkprov.checks.verdict import Verdict
from zkprov.engine.executor import Executor
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.result import Result, RunOutcome
from zkprov.engine.journal.store import NotRecorded
from zkprov.engine.run.canary import emit_write_pauses
from zkprov.engine.run.ending import End, RunStop, carry_out, end_without_steps
from zkprov.ensemble.canary import pauses as canary_module
from zkprov.ensemble.canary.numbers import Account
from zkprov.ensemble.canary.pauses import MOST, Canary, WritePause
from zkprov.ensemble.ledger.members import ensure_ledger
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import RESUME
from zkprov.plan.run_state import State
from zkprov.reports.run.build import run_report
from zkprov.reports.run.html import page
from zkprov.reports.run.text import extra_rows

# The canary ---------------------------------------------------------------------------------------------------------


class Time:
    """A clock that is put on by hand, for the canary alone."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = 1000.0
        monkeypatch.setattr(canary_module.time, "monotonic", lambda: self.now)


def sang(monkeypatch: pytest.MonkeyPatch, *took_s: float | None, round_trip_s: float = 0.0) -> tuple[Canary, Time]:
    """A canary whose writes took so long, begun a second apart; None: it failed, after a second."""
    time = Time(monkeypatch)
    left = list(took_s)
    canary = Canary(None, [])
    monkeypatch.setattr(canary, "_time_of_read_s", lambda: round_trip_s)

    def write() -> None:
        took = left.pop(0)
        time.now += 1.0 if took is None else took
        if not left:
            canary._stop.set()
        if took is None:
            raise RuntimeError("lost")

    def wait(_: float) -> bool:
        time.now += 1.0
        return False

    monkeypatch.setattr(canary, "_write", write)
    monkeypatch.setattr(canary._stop, "wait", wait)
    canary._write_until_stopped()
    return canary, time


def test_the_distance_to_the_server_is_no_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, _ = sang(monkeypatch, 0.21, 0.7, 0.22, round_trip_s=0.2)
    assert [pause.lasted_s for pause in canary.take_pauses()] == [pytest.approx(0.5)]


def test_a_slow_first_read_hides_no_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, _ = sang(monkeypatch, 0.01, 0.7, round_trip_s=0.9)
    assert [pause.lasted_s for pause in canary.take_pauses()] == [pytest.approx(0.69)]


def test_only_the_time_of_its_own_reconnection_is_left_out(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, time = sang(monkeypatch, 0.01, None)
    with canary.not_measuring():
        time.now += 30
    time.now += 5
    assert [pause.lasted_s for pause in canary.take_pauses()] == [pytest.approx(2), pytest.approx(5)]


def test_pauses_are_reported_with_their_times_and_the_longest_always(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, _ = sang(monkeypatch, 0.01, 0.4, 0.03)
    assert canary.take_pauses() == (WritePause(1001.01, pytest.approx(0.4)),)
    assert canary.take_pauses() == ()
    calm, _ = sang(monkeypatch, 0.01, 0.02)
    assert calm.take_pauses() == (WritePause(1001.01, pytest.approx(0.02)),)


def test_writes_that_fail_are_one_pause_until_one_succeeds(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, _ = sang(monkeypatch, 0.01, None, None, 0.5)
    assert canary.take_pauses() == (WritePause(1001.01, pytest.approx(4.5)),)


def test_a_pause_that_still_lasts_is_reported_with_its_length_so_far(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, time = sang(monkeypatch, 0.01, None)
    assert canary.take_pauses() == (WritePause(1001.01, pytest.approx(2.0)),)
    time.now += 5
    assert canary.take_pauses() == (WritePause(1001.01, pytest.approx(7.0)),)


def test_of_many_pauses_the_longest_are_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    canary, _ = sang(monkeypatch, *(0.1 + n / 1000 for n in range(100)))
    found = canary.take_pauses()
    assert len(found) == MOST and min(p.lasted_s for p in found) == pytest.approx(0.18)
    assert list(found) == sorted(found)


# The ends -----------------------------------------------------------------------------------------------------------


class PausedCanary:
    def __init__(self, pauses: tuple[WritePause, ...]) -> None:
        self._pauses = pauses
        self.account: Account | None = None

    def finish(self, patience_s: float) -> Account | None:
        return self.account

    def take_pauses(self) -> tuple[WritePause, ...]:
        return self._pauses


def run_with(reader: Callable[[Event], None], *pauses: WritePause) -> Executor:
    parts = Parts()
    parts.runner.readers.append(reader)
    run = parts.run(plan())
    ensure_ledger(parts.ensemble, parts.ledger, run.plan)
    run.release_hosts = lambda _: ()
    run.canary = PausedCanary(pauses)
    return run


def done() -> End:
    return End(State.DONE, lambda _: RunOutcome(ExitCode.DONE, "done"))


def full_disk(_: Event) -> None:
    raise NotRecorded("the disk is full")


def test_a_pause_has_the_time_of_day_at_which_it_began() -> None:
    """The simulated monotonic clock began at second 1,000,000,000."""
    told: list[Event] = []
    emit_write_pauses(run_with(told.append, WritePause(499.0, 0.4832)))
    assert [e.evidence for e in told] == [{"began": "2001-09-09T01:54:59.000Z", "lasted_s": 0.483}]


def test_the_last_event_has_the_state_and_the_next_commands() -> None:
    told: list[Event] = []
    run = run_with(told.append)
    result = carry_out(run, lambda: RunStop(RunOutcome(7, "Stopped.", ("zk4: x",), "a", "b", (RESUME,))))
    assert result == Result(run.plan.id, State.STOPPED, 7, "Stopped.", ("zk4: x",), "a", "b", (RESUME,))
    (end,) = told
    assert (end.kind, end.step) == ("run.ended", 0)
    assert end.evidence == {
        "state": "stopped", "exit_code": 7, "headline": "Stopped.", "evidence": ["zk4: x"], "undone": "a", "stands": "b",
        "next": ["zkprov resume"], "warnings": [], "unchecked": [], "longest_pause_s": 0.0,
    }  # fmt: skip


def test_the_account_of_the_test_writes_is_an_event_and_in_the_report() -> None:
    told: list[Event] = []
    writes = Account(Verdict.PASS, acknowledged=900, delayed=12)
    run = run_with(told.append)
    run.canary.account = writes
    assert carry_out(run, done).writes == writes
    assert [event.kind for event in told] == ["writes", "run.ended"]
    stored = msgspec.json.decode(msgspec.json.encode(told[0]), type=Event)
    made = RunStory().begin()
    made.say(stored.kind, **stored.evidence).ended()
    report = run_report(made.record(), made.events, "journal.db")
    assert report.attempts[0].writes == writes
    assert ("writes", "zkprov's own: 12 delayed, 0 lost, 0 duplicated") in list(extra_rows(report))
    assert "<dt>Writes by zkprov itself</dt><dd>12 delayed, 0 lost, 0 duplicated</dd>" in page(report)


def test_the_result_is_returned_although_the_last_event_cannot_be_recorded() -> None:
    assert carry_out(run_with(full_disk), done).state is State.DONE
    emit_write_pauses(run_with(full_disk, WritePause(1.0, 1.0)))


def test_a_run_without_steps_ends_in_the_journal_and_with_an_event() -> None:
    told: list[Event] = []
    run = run_with(told.append)
    result = end_without_steps(run.journal, run.events, State.ABORTED, RunOutcome(ExitCode.DONE, "Aborted."))
    (record,) = run.journal.runs()
    assert result == Result(record.id, State.ABORTED, ExitCode.DONE, "Aborted.")
    assert (record.state, record.ended) == (State.ABORTED, run.clock.now())
    assert [(event.kind, event.evidence["state"]) for event in told] == [("run.ended", "aborted")]


def test_an_error_that_no_run_expects_stops_it_and_is_raised() -> None:
    def fail() -> End:
        raise NotRecorded("the disk is full")

    run = run_with(lambda _: None)
    with pytest.raises(NotRecorded):
        carry_out(run, fail)
    assert run.journal.runs()[0].state is State.STOPPED
