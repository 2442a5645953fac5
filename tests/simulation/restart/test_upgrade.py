"""An upgrade that fails or is aborted: which servers return to the former release, and which stay."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest

from tests.simulation.support.scene import Scene
from zkprov.plan.run_state import State

OLD = "3.8.6"
NEW = "3.9.5"
UPGRADE = f"zkprov upgrade --to {NEW} --soak 1s"
DOWNGRADE = f"zkprov downgrade --to {OLD} --soak 1s --reason bug"
BOTH_WAYS = (f"zkprov upgrade --to {NEW}", f"zkprov downgrade --to {OLD} --reason …")
FORWARD = BACK = ["stop zk1", "switch zk1", "start zk1"]
SOAK = 4
"""The number of the step in which only zk1 runs the new release."""


@pytest.fixture
def scene() -> Scene:
    return Scene("healthy 3", f"release {OLD}")


def killed(scene: Scene, trigger: str, command: str = UPGRADE) -> None:
    scene.play(command, f"{trigger}: kill", "wait 15s")


def suggests_both_ways(scene: Scene) -> bool:
    commands = [suggestion.text for suggestion in scene.last.suggestions]
    return all(any(command.startswith(expected) for command in commands) for expected in BOTH_WAYS)


def test_a_server_that_does_not_start_returns_to_the_former_release(scene: Scene) -> None:
    def break_start(broken: bool) -> Callable[[], None]:
        return partial(setattr, scene["zk1"], "start_fails", broken)

    outcome = scene.play(UPGRADE, at={"after switch zk1": break_start(True), "after switch zk1 #2": break_start(False)})
    assert f"zk1 is back on {OLD} and serves again" in outcome.result.undone
    assert scene.acts == FORWARD + BACK
    assert scene.releases == [OLD] * 3
    assert all(NEW in machine.releases for machine in scene.world.machines.values()), "it stays installed"


@pytest.mark.parametrize("trigger", ["at after start zk1", f"before step {SOAK}"])
def test_abort_rolls_back_the_first_server_although_it_serves(scene: Scene, trigger: str) -> None:
    killed(scene, trigger)
    outcome = scene.play("abort")
    assert (outcome.exit_code, outcome.suggestions) == (0, ())
    assert scene.acts == BACK and scene.releases == [OLD] * 3


def test_a_failure_in_the_soak_rolls_back_the_first_server(scene: Scene) -> None:
    outcome = scene.play(f"zkprov upgrade --to {NEW} --soak 30s", f"before step {SOAK}: crash zk1")
    assert outcome.result.state is State.UNDONE and scene.releases == [OLD] * 3


def test_no_server_is_stopped_for_a_release_that_was_deleted(scene: Scene) -> None:
    killed(scene, f"before step {SOAK}")
    scene["zk1"].releases = (NEW,)
    scene.play("abort --no-rollback")
    assert scene.acts == [] and f"{OLD} is no longer installed there" in scene.undo_notes


@pytest.mark.parametrize("trigger", ["before step 3", "at before stop zk1"])
def test_abort_does_not_restart_a_server_that_still_runs_the_former_release(scene: Scene, trigger: str) -> None:
    """Only its next start would run the new release."""
    killed(scene, trigger)
    scene["zk1"].release = NEW
    scene.play("abort")
    assert scene.acts == [] and scene.releases == [OLD] * 3


def test_a_server_that_the_quorum_needs_is_not_rolled_back(scene: Scene) -> None:
    killed(scene, f"before step {SOAK}")
    outcome = scene.play("crash zk2", "wait 5s", "abort")
    assert outcome.exit_code == 4 and scene.acts == []
    assert "there would be no quorum (R4)" in scene.undo_notes
    assert "there would be no quorum (R4)" in " ".join(outcome.text.split())
    assert f"{OLD} on zk2, zk3; {NEW} on zk1" in outcome.result.stands
    assert f"zk1 serves with {NEW}" in outcome.result.stands
    assert suggests_both_ways(scene)


def test_abort_says_that_the_first_server_does_not_serve(scene: Scene) -> None:
    killed(scene, f"before step {SOAK}")
    scene["zk1"].releases = (NEW,)
    outcome = scene.play("break start zk1", "crash zk1", "wait 5s", "abort")
    assert outcome.exit_code == 4 and "zk1 does not serve" in outcome.result.stands
    assert suggests_both_ways(scene)


def test_a_server_whose_data_differs_stays_as_evidence(scene: Scene) -> None:
    outcome = scene.play(UPGRADE, f"before step {SOAK}: diverge zk1; wait 30s")
    assert outcome.exit_code == 3 and scene.acts == FORWARD
    assert scene.releases == [NEW, OLD, OLD]


@pytest.mark.parametrize("point", ["before stop zk2", "after start zk2"])
def test_resume_accepts_either_release_on_the_server_of_its_step(scene: Scene, point: str) -> None:
    killed(scene, f"at {point}")
    assert scene.play("resume").exit_code == 0
    assert scene.releases == [NEW] * 3


@pytest.mark.parametrize("name", ["zk2", "zk3"])
def test_a_server_that_has_the_new_release_before_its_turn_stops_the_run(scene: Scene, name: str) -> None:
    def upgrade_manually() -> None:
        scene[name].release = NEW
        scene.play(f"bounce {name}", "wait 15s")

    outcome = scene.play(UPGRADE, at={"after start zk1": upgrade_manually})
    assert outcome.failed_step.evidence["gate"] == "release"
    assert "stop zk2" not in scene.acts


def test_abort_downgrades_the_others_in_a_run_of_its_own(scene: Scene) -> None:
    killed(scene, "at after switch zk2")
    aborted = scene.last.plan.id
    outcome = scene.play("abort")
    assert outcome.exit_code == 0 and scene.releases == [OLD] * 3
    assert f"Rollback in run {outcome.result.run}" in outcome.result.headline
    assert f"zk2 is back on {OLD}" in outcome.result.undone
    (options,) = (run.plan.options for run in scene.recorded_runs if run.id == outcome.result.run)
    assert (options.reason, options.backup, options.soak_s) == (f"run {aborted} was aborted", False, 0)


def test_abort_without_rollback_leaves_the_others(scene: Scene) -> None:
    killed(scene, "at after switch zk2")
    outcome = scene.play("abort --no-rollback")
    assert outcome.exit_code == 4 and scene.releases == [NEW, OLD, OLD]
    assert f"{OLD} on zk2, zk3; {NEW} on zk1" in outcome.result.stands
    assert suggests_both_ways(scene)


def test_an_aborted_downgrade_is_not_rolled_back() -> None:
    scene = Scene("healthy 3", f"release {NEW}")
    killed(scene, "at after switch zk2", DOWNGRADE)
    outcome = scene.play("abort")
    assert (outcome.exit_code, outcome.result.evidence) == (4, ())
    assert scene.releases == [OLD, NEW, NEW]


def test_an_interrupted_abort_begins_no_rollback(scene: Scene) -> None:
    killed(scene, "at after switch zk2")
    outcome = scene.play("break start zk2", "abort", "at before switch zk2: interrupt")
    assert (outcome.result.state, outcome.result.evidence) == (State.STOPPED, ())
    assert scene.releases[0] == NEW


@pytest.mark.parametrize("fault", ["crash zk3", "cut off zk1"])
def test_abort_says_why_the_others_were_not_downgraded(scene: Scene, fault: str) -> None:
    killed(scene, "at after switch zk2")
    outcome = scene.play("abort", f"at after journal finish: {fault}; wait 5s")
    assert outcome.exit_code == 4 and scene.releases[0] == NEW
    assert any(line.startswith("no other member was downgraded: ") for line in outcome.result.evidence)


def test_abort_rolls_back_a_first_server_that_could_not_return_a_moment_ago(scene: Scene) -> None:
    killed(scene, f"before step {SOAK}")
    outcome = scene.play("crash zk2", "wait 5s", "abort", "at after journal finish: start zk2; wait 15s")
    assert outcome.exit_code == 0 and scene.releases == [OLD] * 3


@pytest.mark.parametrize("point", ["after install-release zk3", "before stop zk3"])
def test_abort_leaves_a_server_that_an_earlier_run_has_upgraded(scene: Scene, point: str) -> None:
    killed(scene, "at before stop zk2")
    scene.play("abort --no-rollback")
    scene["zk3"].releases = (OLD,)
    killed(scene, f"at {point}")
    run = scene.last.plan.id
    outcome = scene.play("abort")
    assert outcome.exit_code == 4 and scene.releases[0] == NEW
    assert outcome.result.evidence[-1] == f"no other member was downgraded: server 1 had {NEW} before run {run}"


def test_the_row_of_a_step_that_fails_before_it_begins_names_its_own_server(scene: Scene) -> None:
    outcome = scene.play(f"zkprov upgrade --to {NEW} --soak 1s", f"after step {SOAK}: crash zk1")
    (row,) = (line for line in outcome.text.splitlines() if "FAILED" in line)
    assert row.startswith(f"{SOAK + 1}  restart zk2 ")


@pytest.mark.parametrize("fault", ["kill", "interrupt"])
def test_resume_installs_the_release_only_where_it_is_missing(scene: Scene, fault: str) -> None:
    scene.play(UPGRADE, f"at after install-release zk1: {fault}", "wait 15s")
    missing = [name for name, machine in scene.world.machines.items() if NEW not in machine.releases]
    assert scene.acts == [] and "zk1" not in missing
    assert scene.play("resume").exit_code == 0
    installs = [point for point in scene.stage.points if point.startswith("after install-release")]
    assert sorted(installs) == [f"after install-release {name}" for name in missing]
    assert scene.releases == [NEW] * 3
