"""How a run ends if a step, a record or zkprov itself fails: its result, and what journal and ledger say."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.simulation.explore import truth
from tests.simulation.parts import Parts
from tests.simulation.scene import Scene
from tests.simulation.step_views import events, records_and_acts, state_in_journal, steps_in_records
from tests.simulation.well_formed import check_well_formed
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import NotRecorded
from zkprov.engine.steps.dependents import DependentChecks
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, StaleError
from zkprov.plan.run_state import State
from zkprov.plan.step import Step

ADD = "add zk4 --step-timeout 5s"
JOINER_FAILS = (ADD, "before step 3: crash zk4")
RESUME_OR_ABORT = ("bring zk4 back", "zkprov resume", "zkprov abort")


@pytest.fixture
def scene() -> Scene:
    return Scene("healthy 3", "spare zk4", checked=False)


def raises(error: Exception) -> Callable[[], None]:
    def fail() -> None:
        raise error

    return fail


def result_of(scene: Scene, state: State, exit_code: int) -> Result:
    """The result of the last command, which must agree with the journal."""
    check_well_formed(scene.last)
    result = scene.last.result
    assert (result.run, result.state, result.exit_code) == (scene.last.events[0].run, state, exit_code)
    assert state_in_journal(scene) == state
    return result


def test_a_finished_run_is_reported_and_recorded_as_done(scene: Scene) -> None:
    scene.play(ADD)
    result = result_of(scene, State.DONE, 0)
    assert (result.headline, result.next) == ("Done: main has the members {1,2,3,4}.", ())
    assert not truth.open_run(scene.world)


def test_a_run_reports_what_it_could_not_check() -> None:
    scene = Scene("healthy 3", "spare zk4", "no digests zk1, zk2, zk3, zk4", ADD)
    assert ["digests" in line for line in scene.last.result.unchecked] == [True]


def test_a_run_that_began_without_a_quorum_reports_what_it_could_not_check() -> None:
    others = "zk4, zk5, zk6, zk7"
    scene = Scene("healthy 3", f"spare {others}", f"outage {others}", f"no digests zk1, zk2, zk3, {others}")
    result = scene.play("zkprov heal --keep zk1").result
    assert result.state is State.DONE
    assert any("digests" in line for line in result.unchecked)


@pytest.mark.parametrize("number", [1, 2, 3])
def test_an_error_between_two_steps_stops_at_the_next_one(scene: Scene, number: int) -> None:
    def before(_checks: DependentChecks, step: Step) -> None:
        if step.number == number:
            raise NotHealthyError("no answer")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(DependentChecks, "before", before)
        scene.play(ADD)
    result = result_of(scene, State.STOPPED, 7)
    assert result.headline.startswith(f"Stopped at step {number} of")
    assert (result.undone, result.next) == ("", ("zkprov resume",))
    assert not events(scene, "step.failed") and "stop zk4" not in scene.acts
    assert scene.play("resume").result.state is State.DONE


@pytest.mark.parametrize("check", ["begin", "after_last_step"])
def test_an_error_before_or_after_all_steps_undoes_nothing(scene: Scene, check: str) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(DependentChecks, check, lambda _checks: raises(NotHealthyError("no answer"))())
        scene.play(ADD)
    result = result_of(scene, State.STOPPED, 7)
    assert (result.undone, result.next) == ("", ("zkprov resume",))
    assert scene.play("resume").result.state is State.DONE


def test_a_failed_gate_is_named_with_its_time_limit_and_remedy(scene: Scene) -> None:
    scene.play(*JOINER_FAILS)
    result, (failed,) = result_of(scene, State.UNDONE, 4), events(scene, "step.failed")
    assert (failed["step"], failed["gate"]) == ("promote 4", "members answer")
    assert failed["why"] in result.headline
    assert "--step-timeout is 5 s" in result.evidence[-1]
    assert result.next == ("bring zk4 back", "zkprov add-node zk4")


@pytest.mark.parametrize(
    ("error", "exit_code", "advice"),
    [
        (NotHealthyError("no space", place="zk4", remedy="make room"), 4, "make room"),
        (NotHealthyError("no space", place="zk4"), 4, "zkprov status"),
        (BusyError("no space", place="zk4"), 5, "zkprov status"),
    ],
)
def test_an_error_of_a_host_is_undone(scene: Scene, error: Exception, exit_code: int, advice: str) -> None:
    scene.play(ADD, at={"before install zk4": raises(error)})
    result = result_of(scene, State.UNDONE, exit_code)
    assert result.headline == "Stopped at step 1 of 4: zk4: no space."
    assert result.next == (advice, "zkprov add-node zk4")
    assert events(scene, "step.failed")[0]["gate"] == ""


def test_an_error_after_a_signal_is_not_undone(scene: Scene) -> None:
    scene.play(ADD, "at before install zk4: interrupt", at={"before install zk4": raises(NotHealthyError("ended"))})
    assert result_of(scene, State.STOPPED, 7).next == ("zkprov resume",)
    assert scene.last.result.headline.startswith("Stopped at step 1 of 4: ")
    assert scene.fenced == ["zk4"]


def test_a_change_by_another_client_is_not_undone(scene: Scene) -> None:
    scene.play(ADD, at={"before reconfig": raises(StaleError("changed", place="config 1a", remedy="look\nabort"))})
    result = result_of(scene, State.STOPPED, 7)
    assert (result.headline, result.next) == ("Stopped at step 2 of 4: config 1a: changed.", ("look", "abort"))
    assert (result.undone, result.stands) == ("", "")
    assert events(scene, "run.stopped") == [{"why": "config 1a: changed"}]
    assert steps_in_records(scene) == (2, 2)


def test_a_journal_that_cannot_be_written_stops_the_run_before_the_act(scene: Scene) -> None:
    scene.play(ADD, at={"before journal advance #3": raises(NotRecorded("disk full"))})
    result = result_of(scene, State.STOPPED, 7)
    assert (result.headline, result.next) == ("Stopped at step 2 of 4: disk full.", ("zkprov resume",))
    assert "before reconfig" not in scene.stage.points


def test_a_defect_of_zkprov_leaves_a_run_that_can_be_resumed(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zkprov.hosts.parts.data.ServerData.mark_disk", _defect_on_joiner)
    with pytest.raises(ZeroDivisionError):
        scene.play(ADD)
    assert (state_in_journal(scene), steps_in_records(scene)) == (State.STOPPED, (3, 3))


OTHER_SIDE = "zk4, zk5, zk6, zk7"
EACH_KIND_OF_RUN = {
    "with a quorum": ("healthy 3", "spare zk4", ADD),
    "heal": ("healthy 3", f"spare {OTHER_SIDE}", f"outage {OTHER_SIDE}", "zkprov heal --keep zk1"),
    "conversion": ("standalone", "zkprov adopt"),
    "repair": ("healthy 3", "overwrite zk1, zk2, zk3", "zkprov adopt"),
    "creation": ("empty 3", "sync"),
    "start": ("healthy 3", "crash zk1, zk2", "wait 5s", "restart zk1 zk2"),
}


@pytest.mark.parametrize("kind", EACH_KIND_OF_RUN)
def test_each_kind_of_run_records_a_defect_and_an_abort_alike(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    *setup, command = EACH_KIND_OF_RUN[kind]
    scene = Scene(*setup, checked=False)
    with monkeypatch.context() as patched, pytest.raises(ZeroDivisionError):
        patched.setattr("zkprov.engine.run.active_run.PlanRun.take_steps", lambda *_: 1 / 0)
        scene.play(command)
    assert state_in_journal(scene) == State.STOPPED

    result = scene.play("abort").result
    assert result.state == state_in_journal(scene) == State.ABORTED
    (end,) = events(scene, "run.ended")
    assert (end["state"], end["exit_code"], end["headline"]) == (result.state, result.exit_code, result.headline)


def _defect_on_joiner(data) -> str:
    if data._host.name == "zk4":
        raise ZeroDivisionError
    return ""


def test_a_fence_that_stays_keeps_the_run_open(scene: Scene) -> None:
    scene.play(ADD, at={"before unfence zk4": raises(NotHealthyError("no answer", place="zk4", remedy="other"))})
    result = result_of(scene, State.STOPPED, 7)
    assert (result.headline, result.next) == ("Stopped at step 4 of 4: zk4: no answer.", ("other", "zkprov resume"))


def test_an_undo_that_fails_continues_with_the_start_of_the_joiner(scene: Scene) -> None:
    scene.play(*JOINER_FAILS, at={"before set-aside zk4": raises(NotHealthyError("read-only"))})
    result = result_of(scene, State.STOPPED, 7)
    assert (result.undone, result.stands, result.next) == ("", "unknown: see zkprov status", RESUME_OR_ABORT)
    assert "the step could not be undone: read-only" in result.evidence
    assert steps_in_records(scene) == (1, 1)


def test_an_undone_step_stays_undone_if_the_end_is_not_recorded(scene: Scene) -> None:
    scene.play(*JOINER_FAILS, at={"before unfence zk4 #2": raises(NotHealthyError("read-only"))})
    result = result_of(scene, State.STOPPED, 7)
    assert result.undone.startswith("zk4 is stopped")
    assert (result.stands, result.next) == ("", RESUME_OR_ABORT)
    assert "the end of the run could not be recorded: read-only" in result.evidence


def test_a_signal_during_the_undo_stops_the_run(scene: Scene) -> None:
    scene.play(*JOINER_FAILS, "at after reconfig #2: interrupt")
    assert result_of(scene, State.STOPPED, 7).headline.startswith("Stopped at step 1 of 4: ")
    assert scene.last.commands == ("abort", "resume")
    assert scene.last.result.undone == ""


def test_a_signal_after_the_undo_says_what_was_undone(scene: Scene) -> None:
    scene.play(*JOINER_FAILS, at={"before unfence zk4 #2": raises(InterruptedRun("stopped"))})
    result = result_of(scene, State.STOPPED, 7)
    assert result.undone.startswith("zk4 is stopped")
    assert result.stands == ""


def test_a_step_that_cannot_be_undone_leaves_the_run_unfinished(scene: Scene) -> None:
    scene.play(ADD, "at after reconfig #2: crash zk1")
    result = result_of(scene, State.STOPPED, 7)
    assert (result.undone, result.stands) == ("", "zk4 is a voter and remains one")
    assert result.next == ("bring zk1 back", "zkprov resume")
    assert steps_in_records(scene) == (3, 3)


def test_a_signal_during_a_restart_says_what_became_of_the_server(scene: Scene) -> None:
    scene.play("restart", "at after restart zk1: interrupt")
    assert result_of(scene, State.STOPPED, 7).stands == "zk1 was stopped"


def test_an_abort_that_fails_says_how_to_go_on(scene: Scene) -> None:
    scene.play(ADD, "before step 3: interrupt")
    scene.play("abort", at={"before set-aside zk4": raises(NotHealthyError("read-only", remedy="mount it again"))})
    result = result_of(scene, State.STOPPED, 7)
    assert [line.split("  ")[0] for line in result.next] == ["mount it again", "zkprov abort", "zkprov resume"]
    assert events(scene, "run.aborting")[0]["head"] == 3


def test_the_dependents_are_told_of_each_step(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    told = []
    monkeypatch.setattr(DependentChecks, "after", lambda _checks, step: told.append(step.number))
    scene.play(ADD)
    assert told == [1, 2, 3, 4]


def test_a_danger_keeps_its_exit_code_although_the_run_can_be_resumed(scene: Scene) -> None:
    scene.play(ADD, "before step 4: diverge zk1; wait 5s")
    result_of(scene, State.STOPPED, 3)


def test_without_a_quorum_the_journal_alone_records_the_stop(scene: Scene) -> None:
    scene.play(ADD, "before step 3: crash zk1, zk2")
    result_of(scene, State.STOPPED, 7)
    assert [sorted(event) for event in events(scene, "ledger.missed")] == [["why"]]
    assert steps_in_records(scene)[0] == 3


def test_a_run_pauses_before_a_server_that_it_cannot_finish_in_time() -> None:
    scene = Scene("healthy 3", "spare zk4, zk5", "add zk4 zk5 --until 1h", "before step 4: wait 1h", checked=False)
    result = result_of(scene, State.STOPPED, 7)
    assert result.headline.startswith("Stopped at step 5 of 8: too little time before 20")
    assert (scene.last.step, steps_in_records(scene)) == (5, (5, 5))


def test_hooks_run_around_the_steps_that_are_no_playbooks(scene: Scene) -> None:
    scene.world.hooks = {"before-start", "before-admit", "after-promote"}
    scene.play(ADD)
    assert events(scene, "hook") == [{"hook": hook, "host": "zk4"} for hook in ("before-admit", "after-promote")]
    acts = [line.split(", ")[-1] for line in records_and_acts(scene)]
    assert acts[4:8] == ["hook before-admit zk4", "reconfig", "reconfig", "hook after-promote zk4"]


def test_no_hook_runs_on_a_dead_machine() -> None:
    scene = Scene("healthy 4", "power off zk1", "wait 20s")
    scene.world.hooks = {"before-remove"}
    scene.play("remove zk1 --no-backup")
    assert (scene.summary, events(scene, "hook")) == ("done; members {2,3,4}", [])


def test_a_failing_gate_is_reported_with_its_evidence_and_its_time(scene: Scene) -> None:
    scene.play(ADD, "before step 1: crash zk1; wait 1s")
    (reported,) = events(scene, "gate")
    assert (reported["gate"], reported["verdict"], reported["limit_s"]) == ("members answer", "fail", 5.0)
    assert reported["evidence"] == [reported["summary"]]
    assert 0 <= reported["elapsed_s"] < 1
    assert (reported["leader"], reported["epoch"], reported["config"]) == (3, 1, "100000000")


def test_the_tasks_of_playbooks_are_events_unless_they_were_skipped(scene: Scene) -> None:
    plan = scene.play("zkprov plan add-node zk4").plan
    parts = Parts(scene)
    parts.run(plan)
    task = {"host": "zk4", "play": "install", "task": "unpack", "outcome": "ok", "changed": True}
    parts.ensemble.on_play({**task, "stdout": "not for events"})
    parts.ensemble.on_play({**task, "outcome": "skipped"})
    assert [(event.kind, event.evidence) for event in parts.events] == [("play", task)]
