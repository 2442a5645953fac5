"""The timeline of a run: each thing is where its time is, long runs stay short, and no value of an event breaks it."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.plans import plan
from tests.support.runs import RunStory
from tests.unit.reports.run.test_build import EVENTS
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.store import State
from zkprov.plan.plan import Step, StepKind
from zkprov.reports.run.build import run_report
from zkprov.reports.run.document import Ending
from zkprov.reports.run.timeline import MOST_ROWS, Timeline, timeline


def drawn(told: RunStory, state: State = State.DONE, **changed: object) -> Timeline:
    return timeline(run_report(told.record(state, **changed), told.events, "journal.db"))


def restarts(count: int) -> RunStory:
    base = plan().base
    steps = tuple(Step(n, StepKind.RESTART, 1, "zk1", base, base, 1, ()) for n in range(1, count + 1))
    return RunStory(of=plan(kind="restart", steps=steps)).begin()


def test_steps_leaders_and_pauses_are_where_their_times_are() -> None:
    told = restarts(2).step_begun(1).gates(leader=3).step_done(took_s=10.0)
    told.step_begun(2).gates(leader=1, epoch=8).pause(1.0, ago_s=0.0).step_done(took_s=10.0).ended()
    found = drawn(told)
    length_s = 20.5
    first, second = (row.bars[0].part for row in found.steps)
    assert first.begin == pytest.approx(100 * 0.1 / length_s, abs=0.01)
    assert second.begin == pytest.approx(100 * 10.3 / length_s, abs=0.01)
    assert first.width == pytest.approx(100 * 10.1 / length_s, abs=0.01) == second.width
    leader = found.lanes[0]
    assert leader.changes == "zk3 → zk1" and [part.text for part in leader.rooms] == ["zk3", "zk1"]
    ((pause, height),) = found.pauses.placed
    assert (pause.begin, pause.text, height) == (leader.seen[1].begin, "1000 ms", 80)
    assert [(level.height, level.text) for level in found.pauses.levels] == [(40, "500 ms"), (80, "1000 ms")]


def test_failures_are_visible_without_colour() -> None:
    told = restarts(3).step_begun(1)
    told.say("step.failed", 5.0, why="no answer", took_s=5.0).ended(State.STOPPED, 4)
    told.resume(1).step_begun(1).step_done().step_begun(2).say("run.stopped", why="killed")
    found = drawn(told, State.STOPPED)
    assert found.legend == "Striped: failed. Hollow: interrupted."
    assert [row.ending for row in found.steps] == [Ending.DONE, Ending.CUT_OFF, Ending.NOT_REACHED]
    (note,) = found.gap_notes
    assert note.text == "60 s later" and note.begin >= 0 and note.begin + note.width <= 100


def test_a_long_run_has_few_rows_and_the_failed_step_its_own() -> None:
    told = restarts(1000)
    for number in range(1, 700):
        told.step_begun(number).gates().step_done()
    told.step_begun(700).say("step.failed", why="no answer").ended(State.STOPPED, 4)
    rows = drawn(told, State.STOPPED).steps
    assert len(rows) <= MOST_ROWS
    assert [row.numbers for row in (rows[0], *rows[-3:])] == ["1–25", "676–699", "700", "701–1000"]
    assert sum(len(row.bars) for row in rows) == 700


@given(st.lists(EVENTS, max_size=12), st.floats(0, allow_infinity=False))
def test_any_events_give_a_timeline(events: list[Event], lasted_s: float) -> None:
    pause = Event(
        "2026-11-28T22:00:00.500Z", "4f1c00", 1, "pause", {"began": "2026-11-28T22:00:00Z", "lasted_s": lasted_s}
    )
    found = timeline(run_report(RunStory().record(), [*events, pause], "journal.db"))
    assert len(found.steps) == 4 and len(found.lanes) == 3
