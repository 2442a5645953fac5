"""The report of a run has what its journal holds: for every ending, for older releases, and for damaged events."""

from __future__ import annotations

import json
from typing import Any

import msgspec
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from tests.support.pace import in_time
from tests.support.plans import plan
from tests.support.runs import RunStory, finished_run
from tools.docs_generator.schemas import schema
from zkprov.engine.journal.events import Event
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.reports.documents import as_json
from zkprov.reports.run.build import run_report
from zkprov.reports.run.document import Ending, RunReport, Tone
from zkprov.reports.run.reader import timestamp_of
from zkprov.reports.run.text import markdown
from zkprov.reports.run.time_axis import Axis
from zkprov.reports.run.timeline import timeline
from zkprov.stored.advice import read_with_advice


def report(told: RunStory, state: State = State.DONE, **changed: Any) -> RunReport:
    return run_report(told.record(state, **changed), told.events, "journal.db")


class TestWhole:
    def test_each_step_has_the_values_of_its_event(self) -> None:
        made = report(finished_run())
        assert [s.ending for s in made.steps] == [Ending.DONE] * 4
        assert [t.took_s for s in made.steps for t in s.tries] == [1.25] * 4
        assert [t.pause_s for s in made.steps for t in s.tries] == [0.02, 0.02, 0.483, 0.02]
        assert [s.title for s in made.steps] == [s.title for s in plan().steps]
        assert (made.done, made.tone, made.pause_s) == (4, Tone.GOOD, 0.483)
        assert "all 4 steps" in made.verdict and "483 ms" in made.verdict

    def test_moments_follow_leader_epoch_and_config(self) -> None:
        told = finished_run()
        made = report(told)
        looks = [e.time for e in told.events if e.kind == "gates"]
        assert [(m.leader, m.epoch, m.config) for m in made.moments] == [(3, 7, "100000000"), (1, 8, "200000003")]
        assert made.moments_told
        assert (made.moments[0].until, made.moments[1].time, made.moments[1].until) == (looks[1], looks[2], looks[3])

    def test_reboots_are_listed_with_their_times(self) -> None:
        told = RunStory().begin()
        for number, host in enumerate(("zk1", "zk2", "zk3"), 1):
            told.step_begun(number).say("act", what=f"{host}: reboot", boot="b").say("act", what=f"{host}: start")
            if host == "zk1":
                told.say("rebooted", 42.0, host=host, was="b", boot="c", took_s=42.0).step_done()
            if host == "zk2":  # killed meanwhile, and resumed when the host was back
                told.resume(2).step_begun(2).step_done()
        made = report(told, State.RUNNING)
        assert [(r.host, r.step, r.took_s, bool(r.ended)) for r in made.reboots] == [
            ("zk1", 1, 42.0, True),
            ("zk2", 2, None, True),
            ("zk3", 3, None, False),
        ]
        assert "- reboots: zk1 in 42 s, zk2; zk3 not back yet" in markdown(made)
        assert [len(row.reboots) for row in timeline(made).steps] == [1, 1, 1, 0]

    def test_gates_have_their_last_summary(self) -> None:
        made = report(finished_run())
        gate = next(g for g in made.gates if g.gate == "one leader")
        assert (gate.passed, gate.held_up, gate.said) == (4, 0, "one leader: 3 (epoch 7, followed by 1, 2)")

    def test_failing_gate_is_listed_as_a_stop(self) -> None:
        told = RunStory().begin().step_begun(1)
        told.say("gate", gate="synced", verdict="fail", summary="4 is behind", evidence=["4: 656"]).gates().step_done()
        made = report(told)
        (stop,) = made.stops
        assert (stop.step, stop.gate, stop.verdict, stop.summary, stop.evidence) == (
            1, "synced", "fail", "4 is behind", ["4: 656"],
        )  # fmt: skip
        assert next(g for g in made.gates if g.gate == "synced").held_up == 1

    def test_report_names_operators_and_reason(self) -> None:
        told = finished_run(
            RunStory(of=plan(options=msgspec.structs.replace(plan().options, reason="why", overrides={"R4": ""})))
        )
        made = report(told)
        assert (made.planned_by, made.carried_out_by) == ("you@here", ["you@here"])
        assert (made.reason, made.overrides) == ("why", {"R4": ""})

    def test_artifacts_list_backups_moved_data_and_the_journal(self) -> None:
        told = RunStory().begin().step_begun(1).say("backup", name="2026-11-24-4f1c00", hosts={"zk1": "config"}, size=1)
        told.say("undo", what="zk4: stopped; its data was moved to /srv/set-aside")
        left = {(a.what, a.where) for a in report(told).artifacts}
        assert ("backup", "2026-11-24-4f1c00") in left and any("/srv/set-aside" in where for _, where in left)
        assert any(where == "journal.db" for _, where in left)

    def test_new_order_of_steps_has_its_reason(self) -> None:
        told = RunStory().begin().say("turned", leader=2, steps=[])
        told.say("turned", leader=None, stuck=["zk1 is not in sync, so it is restarted first"], steps=[])
        assert [h.what for h in report(told).happenings] == [
            "server 2 leads now: the order of the remaining steps changed",
            "zk1 is not in sync, so it is restarted first: the order of the remaining steps changed",
        ]

    def test_tasks_of_plays_are_counted_and_failed_ones_listed(self) -> None:
        told = RunStory().begin().step_begun(1)
        for outcome in ("ok", "ok", "failed"):
            told.say("play", host="zk4", play="start", task="start it", outcome=outcome, changed=True)
        made = report(told)
        assert made.steps[0].tasks == 2
        assert [h.what for h in made.happenings] == ["zk4: start, start it: failed"]


class TestAttempts:
    def test_killed_and_resumed_run_has_two_attempts(self) -> None:
        told = RunStory().begin().step_begun(1).step_done().step_begun(2)
        cut_off_at = told.events[-1].time
        told.resume(2).step_begun(2).step_done().ended()
        made = report(told)
        assert [(a.kind, a.who, a.ending, a.from_step) for a in made.attempts] == [
            ("begun", "you@here", "cut off", 0),
            ("resumed", "other@there", "done", 2),
        ]
        first, second = made.steps[1].tries
        assert (first.ending, first.ended, first.attempt) == (Ending.CUT_OFF, cut_off_at, 1)
        assert (second.ending, second.attempt, made.steps[1].ending) == (Ending.DONE, 2, Ending.DONE)
        assert made.took_s == pytest.approx(sum(a.took_s for a in made.attempts))
        assert in_time(made.took_s, 60), "the time between attempts is none of its own"

    def test_a_resume_does_not_put_the_config_back(self) -> None:
        told = (
            RunStory().begin().step_begun(1).gates(config="200000003").resume(1).step_begun(1).gates(config="200000003")
        )
        assert [m.config for m in report(told).moments] == ["100000000", "200000003"]

    def test_undone_run_has_its_failed_step_and_what_was_undone(self) -> None:
        told = RunStory().begin().step_begun(1).say("step.failed", 2.0, step="start 4", why="zk4: no room", gate="")
        told.ended(State.UNDONE, 4, "Stopped at step 1.", undone="4 stopped", next=["zkprov status"])
        made = report(told, State.UNDONE, head=1)
        assert (made.steps[0].ending, made.steps[0].said, made.tone) == (Ending.FAILED, "zk4: no room", Tone.WARNING)
        assert made.last is not None and (made.last.exit_code, made.last.undone) == (4, "4 stopped")
        assert made.verdict.startswith("Not done")

    def test_abort_is_an_attempt_of_its_own(self) -> None:
        told = RunStory().begin().step_begun(1)
        told.step = 0
        told.say("run.aborting", 9.0, head=1, by="third")
        # a release that had no event for the end of it
        made = report(told, State.ABORTED, head=1)
        assert [(a.kind, a.who) for a in made.attempts] == [("begun", "you@here"), ("abort", "third")]
        assert "Aborted at step 1" in made.verdict and made.carried_out_by == ["you@here", "third"]

    def test_plan_that_is_applied_again_has_two_attempts(self) -> None:
        told = (
            RunStory().begin().step_begun(1).say("step.failed", step="", why="x", gate="").ended(State.UNDONE, 4, "x")
        )
        finished_run(told)
        made = report(told)
        assert [a.ending for a in made.attempts] == ["undone", "done"] and made.done == 4

    def test_open_step_is_running_or_cut_off_as_the_run_is(self) -> None:
        told = RunStory().begin().step_begun(1)
        made = report(told, State.RUNNING, head=1, ended=None)
        assert (made.steps[0].ending, made.attempts[0].ending, made.tone) == (Ending.IN_HAND, "running", Tone.OPEN)
        assert report(told, State.STOPPED, head=1).steps[0].ending is Ending.CUT_OFF

    def test_run_without_events_has_no_attempts(self) -> None:
        made = run_report(RunStory().record(State.RUNNING, head=1), (), "journal.db")
        assert made.attempts == [] and {s.ending for s in made.steps} == {Ending.NOT_REACHED}


class TestPauses:
    def test_pause_that_outlasts_its_step_is_listed_once(self) -> None:
        told = RunStory().begin().step_begun(1).pause(0.4, ago_s=0.4)
        told.step_done(took_s=1.0).pause(1.8, ago_s=1.401)
        (pause,) = report(told).pauses
        assert pause.lasted_s == 1.8

    def test_without_a_canary_no_pause_is_measured(self) -> None:
        made = report(RunStory().begin().step_begun(1).step_done(pause_s=0.0))
        assert made.pause_s is None and made.steps[0].tries[0].pause_s is None


class TestOlder:
    """A journal of a release whose events did not tell of looks and moments."""

    def test_old_journal_gives_a_report_without_surveys_and_pauses(self) -> None:
        made = report(finished_run(old=True))
        assert made.done == 4 and made.pause_s == 0.483 and made.pauses == []
        assert not made.moments_told and made.moments[0].leader == 3
        assert {g.gate: g.said for g in made.gates} == {"one leader": "", "synced": ""}

    def test_old_journal_takes_the_config_from_its_acts(self) -> None:
        told = RunStory().begin().step_begun(1).say("act", what="reconfig", from_config="200000003")
        assert [m.config for m in report(told).moments] == ["100000000", "200000003"]


class TestAxis:
    def test_what_lies_between_attempts_is_shortened(self) -> None:
        axis = Axis([(0.0, 10.0), (86_410.0, 86_420.0)])
        (gap,) = axis.gaps
        assert axis.length == 21.0 and (gap.begin, gap.end, gap.lasted) == (10.0, 11.0, "24 h")
        assert [axis.place(t) for t in (-5.0, 0.0, 10.0, 500.0, 86_410.0, 86_415.0, 1e9)] == [0, 0, 10, 10, 11, 16, 21]

    def test_a_short_break_is_shown_as_long_as_it_was(self) -> None:
        axis = Axis([(0.0, 10.0), (10.5, 20.0)])
        assert axis.length == 20.0 and not axis.gaps

    @given(st.lists(st.tuples(st.floats(0, 1e9), st.floats(0, 1e6)), min_size=1, max_size=8))
    @example([(0.0, 0.25), (536870912.0, 0.0)])
    def test_places_keep_their_order_and_ticks_are_few(self, given_spans: list[tuple[float, float]]) -> None:
        spans = [(begin, begin + long) for begin, long in given_spans]
        axis = Axis(spans)
        places = [axis.place(t) for t in sorted(t for span in spans for t in span)]
        assert places == sorted(places) and places[0] >= 0 and places[-1] <= axis.length * (1 + 1e-9)
        ticks = axis.ticks()
        # a time after many years is exact to less than a microsecond
        assert 1 <= len(ticks) <= 25 and all(-1e-6 <= t.place <= axis.length * (1 + 1e-9) + 1e-6 for t in ticks)

    def test_ticks_are_times_of_day(self) -> None:
        assert [
            t.label
            for t in Axis(
                [(timestamp_of("2026-11-28T22:00:00.400Z"), timestamp_of("2026-11-28T22:00:04.000Z"))]
            ).ticks()
        ] == [
            *("22:00:00.5", "22:00:01.0", "22:00:01.5", "22:00:02.0", "22:00:02.5", "22:00:03.0", "22:00:03.5"),
            "22:00:04.0",
        ]


KINDS = (
    *("run.begun", "run.resumed", "run.aborting", "run.stopped", "run.ended", "step.begun", "step.done", "step.failed"),
    *(
        "gate",
        "gates",
        "sample",
        "pause",
        "act",
        "answer",
        "undo",
        "mend",
        "hook",
        "backup",
        "play",
        "turned",
        "new",
        "writes",
    ),
)
KEYS = (
    *("who", "by", "head", "base", "why", "state", "exit_code", "headline", "evidence", "next", "said", "took_s"),
    *("longest_pause_s", "gate", "passed", "leader", "epoch", "config", "began", "lasted_s", "what", "from_config"),
    *("outcome", "summary", "verdict", "name", "lost", "reasons"),
)
VALUES = st.one_of(
    st.none(), st.booleans(), st.integers(-5, 5), st.floats(), st.text(max_size=8), st.lists(st.text(max_size=4), max_size=3),
    st.dictionaries(st.text(max_size=4), st.text(max_size=4), max_size=2), st.just("2026-11-28T22:00:00.000Z"),
)  # fmt: skip
EVENTS = st.builds(
    Event,
    time=st.sampled_from(["2026-11-28T22:00:00.000Z", "2026-11-28T22:00:01.000Z", "2026-11-29T00:00:00.000Z", "soon"]),
    run=st.just("4f1c00"),
    step=st.integers(0, 6),
    kind=st.sampled_from(KINDS),
    evidence=st.dictionaries(st.sampled_from(KEYS), VALUES, max_size=5),
)


@given(st.lists(EVENTS, max_size=12), st.sampled_from(State))
def test_any_events_give_a_report(events: list[Event], state: State) -> None:
    """Those of a newer release, or of a damaged file: nothing of them ends in a traceback."""
    made = run_report(RunStory().record(state), events, "journal.db")
    decoded = read_with_advice(as_json(made), RunReport)
    assert len(decoded.steps) == 4 and decoded.events == len(events) and markdown(made)


def test_what_is_printed_is_what_the_schema_describes() -> None:
    printed = json.loads(as_json(report(finished_run())))
    described = json.loads(schema("report"))["$defs"]["RunReport"]
    assert printed["format"] == 1 and printed.keys() == described["properties"].keys()
    assert set(described["required"]) <= printed.keys()


def test_plan_without_steps_gives_a_report() -> None:
    empty: Plan = plan(steps=())
    told = RunStory(of=empty).begin().ended(headline="nothing to do")
    assert report(told).steps == [] and markdown(report(told))
