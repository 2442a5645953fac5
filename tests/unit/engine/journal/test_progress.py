"""`progress` events: how often they are emitted, and which of them the journal keeps."""

from __future__ import annotations

import contextlib
import threading
from pathlib import Path

from zkprov.engine.journal.event_kinds import Acting, RunBegun
from zkprov.engine.journal.events import Event, Events
from zkprov.engine.journal.progress import ProgressMeter
from zkprov.engine.journal.store import Journal, NotRecorded
from zkprov.reports.run.reader import RunReader


class ManualClock:
    def __init__(self) -> None:
        self.seconds = 0.0

    def now(self) -> float:
        return 1.8e9 + self.seconds

    def monotonic(self) -> float:
        return self.seconds

    def wait(self, stop: threading.Event, seconds: float) -> bool:
        self.seconds += seconds
        return stop.is_set()


def report_for(meter: ProgressMeter, clock: ManualClock, phase: str, seconds: int) -> None:
    for _ in range(seconds * 8):
        meter.report(phase)
        clock.seconds += 0.125


def test_emits_once_a_second_and_a_new_phase_at_once() -> None:
    clock = ManualClock()
    emitted = list[Event]()
    meter = ProgressMeter(Events("4f1c00", clock.now, [emitted.append]), clock, "zk4", limit_s=300)
    report_for(meter, clock, "starting", 3)
    clock.seconds -= 0.5
    meter.report("catching up", 10, 400, "transactions")
    assert [event.evidence["elapsed_s"] for event in emitted] == [0, 1, 2, 2.5]
    assert emitted[-1].evidence == {
        "phase": "catching up",
        "host": "zk4",
        "elapsed_s": 2.5,
        "limit_s": 300,
        "done": 10,
        "total": 400,
        "unit": "transactions",
    }


def test_alternating_phases_do_not_defeat_the_throttle() -> None:
    clock = ManualClock()
    emitted = list[Event]()
    meter = ProgressMeter(Events("4f1c00", clock.now, [emitted.append]), clock)
    for _ in range(50):
        meter.report("starting")
        meter.report("catching up")
    assert len(emitted) == 2


def test_journal_keeps_each_phase_and_one_event_a_minute(tmp_path: Path) -> None:
    clock = ManualClock()
    with contextlib.closing(Journal(tmp_path / "journal.db")) as journal:
        events = Events("4f1c00", clock.now, [journal.record])
        meter = ProgressMeter(events, clock, "zk4")
        report_for(meter, clock, "starting", 5)
        report_for(meter, clock, "receiving the snapshot", 150)
        report_for(ProgressMeter(events, clock, "zk4"), clock, "receiving the snapshot", 5)
        kept = journal.events("4f1c00")
    assert [event.evidence["elapsed_s"] for event in kept] == [0, 5, 65, 125, 0]


def test_reports_do_not_list_progress() -> None:
    clock = ManualClock()
    reader = RunReader()
    events = Events("4f1c00", clock.now, [reader.take])
    events.emit(RunBegun.from_evidence({"titles": ["add zk4"]}))
    report_for(ProgressMeter(events, clock, "zk4"), clock, "starting", 3)
    assert len(reader.attempts) == 1
    assert reader.happenings == []


def test_failing_journal_does_not_end_a_wait() -> None:
    tried = []

    def failing(event: Event) -> None:
        tried.append(event.kind)
        raise NotRecorded("the disk is full")

    clock = ManualClock()
    ProgressMeter(Events("4f1c00", clock.now, [failing]), clock).report("starting")
    assert tried == ["progress"]


def test_an_event_of_another_thread_waits_until_all_readers_have_the_present_one() -> None:
    """The playbooks of several hosts report their tasks at the same time."""
    read: list[object] = []
    other = threading.Thread(target=lambda: events.emit(Acting(what="second")))

    def slow_reader(event: Event) -> None:
        if event.evidence["what"] == "first":
            other.start()
            other.join(0.2)

    events = Events("4f1c", ManualClock().now, [slow_reader, lambda event: read.append(event.evidence["what"])])
    events.emit(Acting(what="first"))
    other.join()
    assert read == ["first", "second"]
