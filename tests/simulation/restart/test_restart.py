"""A restart that is interrupted, and a start without a quorum."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.self_tests.test_client import Operator
from tests.simulation.support.scene import Scene
from zkprov.checks.health import check_health
from zkprov.operations.restart.restarted import STOPPED, process_of, was_restarted
from zkprov.plan.run_state import State
from zkprov.remote.files.zoo_cfg import properties

UPGRADE = "zkprov upgrade --to 3.9.5 --soak 1s"
CONFIG = "restart --config"


@pytest.mark.parametrize(
    ("before", "command", "point"),
    [
        ((), "restart", "after restart zk1"),
        (("crash zk1", "wait 5s"), "restart zk1", "after restart zk1"),
        (("release 3.8.6",), UPGRADE, "after start zk1"),
        (("new setting",), CONFIG, "before journal advance #4"),
    ],
    ids=["plain", "was down", "upgraded", "with its files"],
)
def test_resume_does_not_stop_a_restarted_server_again(before: tuple[str, ...], command: str, point: str) -> None:
    scene = Scene("healthy 3", *before, command, f"at {point}: kill", "wait 15s")
    process = scene["zk1"].server
    assert scene.play("resume").exit_code == 0
    assert scene["zk1"].server is process is not None


@pytest.mark.parametrize(
    ("before", "command", "point", "meanwhile"),
    [
        ((), "restart", "before restart zk1", "wait 1s"),
        ((), "restart", "after restart zk1", "crash zk1"),
        ((), "restart", "after fence zk1", "bounce zk1"),
        ((), "restart --reboot", "after stop zk1", "start zk1"),
        (("release 3.8.6",), UPGRADE, "after stop zk1", "start zk1"),
        (("new setting",), CONFIG, "after stop zk1", "start zk1"),
        (("new setting",), CONFIG, "after replace-files zk1", "start zk1"),
    ],
    ids=[
        "never stopped",
        "down",
        "stop not recorded",
        "not rebooted",
        "old release",
        "files not written",
        "files not recorded",
    ],
)
def test_resume_restarts_any_other_server(before: tuple[str, ...], command: str, point: str, meanwhile: str) -> None:
    scene = Scene("healthy 3", *before, command, f"at {point}: kill", meanwhile, "wait 15s")
    process = scene["zk1"].server
    assert scene.play("resume").exit_code == 0
    assert scene["zk1"].server not in (process, None)


def test_resume_restarts_a_server_whose_former_process_is_unknown() -> None:
    """Runs of older releases did not record it."""
    scene = Scene("healthy 3", "restart", "at after restart zk1: kill", "wait 15s")
    (run,) = scene.recorded_runs
    step = run.plan.steps[0]
    health = check_health(Operator(scene.world, "zk1").ensemble.survey())
    assert process_of(health.topology.survey, "zk1") not in ("", STOPPED, step.stopped_process)
    assert not was_restarted(None, replace(step, stopped_process=""), health)


def test_resume_restarts_a_server_whose_files_were_put_back() -> None:
    scene = Scene("healthy 3", "new setting", CONFIG, "at before journal advance #4: kill", "crash zk1", "wait 15s")
    scene.play("abort", "at after put-back zk1: kill", "start zk1", "wait 15s")
    assert "maxClientCnxns=500" not in scene["zk1"].files[scene["zk1"].host.zoo_cfg]
    assert scene.play("resume").exit_code == 0
    assert scene["zk1"].server.settings["maxClientCnxns"] == "500"


@pytest.mark.parametrize(
    ("before", "command", "point", "restored"),
    [
        ("release 3.8.6", UPGRADE, "after switch zk1", "is back on 3.8.6"),
        ("new setting", CONFIG, "after replace-files zk1", "has its former files"),
    ],
)
def test_after_a_signal_a_server_that_does_not_start_gets_back_what_it_had(
    before: str, command: str, point: str, restored: str
) -> None:
    scene = Scene("healthy 3", before, "break start zk1", command, f"at {point}: interrupt")
    assert scene.last.result.undone == f"zk1 {restored} and was started again", scene.last


def test_files_are_rendered_again_if_the_server_wrote_zoo_cfg_just_before_its_stop() -> None:
    scene = Scene("healthy 3", "new setting")
    files = scene["zk1"].files
    zoo_cfg = scene["zk1"].host.zoo_cfg
    former = properties(files[zoo_cfg])["dynamicConfigFile"]
    other = former.replace(".dynamic.", ".dynamic.0")

    def name_another_dynamic_file() -> None:
        files[other] = files.pop(former)
        files[zoo_cfg] = files[zoo_cfg].replace(former, other)

    assert scene.play(f"{CONFIG} --only zk1", at={"before stop zk1": name_another_dynamic_file}).exit_code == 0
    assert properties(files[zoo_cfg])["dynamicConfigFile"] == other
    assert scene["zk1"].server.settings["maxClientCnxns"] == "500"
    assert scene.acts.count("stop zk1") == 1


def test_a_host_that_is_lost_between_stop_and_start_may_have_done_either() -> None:
    scene = Scene("healthy 3", "release 3.8.6", UPGRADE, "at after stop zk1: power off zk1")
    assert "zk1 may be down or restarting with 3.9.5" in scene.last.result.stands, scene.last


@pytest.mark.parametrize(
    ("step", "dead", "only"), [(5, "zk4", "zk3,zk5"), (9, "zk1", "zk5")], ids=["a later one", "an earlier one"]
)
def test_the_rest_is_restarted_after_the_start_of_a_member_that_died(step: int, dead: str, only: str) -> None:
    scene = Scene("healthy 5", "restart", f"before step {step}: crash {dead}")
    assert scene.last.commands[:3] == ("abort", f"restart --only {dead}", f"restart --only {only}")


def test_a_restart_does_not_leave_out_the_server_of_its_step() -> None:
    scene = Scene("healthy 5", "break start zk3", "restart")
    assert not [command for command in scene.last.commands if command.endswith("zk4,zk5")]


def test_an_upgrade_leaves_out_no_member() -> None:
    scene = Scene("healthy 5", "release 3.8.6", UPGRADE, "before step 7: crash zk4")
    assert scene.last.commands == ("abort", "restart --only zk4", "resume")


@pytest.fixture
def without_quorum() -> Scene:
    """zk1 runs without data. zk2 and zk3 are down, and zk3 has the newer data."""
    return Scene("healthy 3", "crash zk2", "wait 30s", "crash zk3", "wipe zk1", "wait 5s")


def test_the_newest_data_starts_first(without_quorum: Scene) -> None:
    assert without_quorum.play("restart zk2 zk3").exit_code == 0
    assert without_quorum.acts == ["start zk3", "start zk2"]


def test_a_start_stops_if_the_newest_data_no_longer_runs(without_quorum: Scene) -> None:
    outcome = without_quorum.play("restart zk2 zk3", "before step 2: crash zk3")
    assert "the run has started zk3, which no longer runs" in outcome.text
    assert without_quorum.acts == ["start zk3"]


def test_a_start_stops_if_another_disk_has_become_unreadable(without_quorum: Scene) -> None:
    outcome = without_quorum.play("restart zk2 zk3", "before step 1: power off zk2")
    assert outcome.exit_code and without_quorum.acts == []


def test_a_start_stops_if_another_disk_has_become_the_newest(without_quorum: Scene) -> None:
    def swap_data() -> None:
        second = without_quorum["zk2"]
        third = without_quorum["zk3"]
        second.data, third.data = third.data, second.data

    outcome = without_quorum.play("restart zk2 zk3", at={"after journal begin": swap_data})
    assert "zk3 would complete a quorum before the newest data runs" in " ".join(outcome.text.split())
    assert without_quorum.acts == []


def test_a_start_that_leaves_no_quorum_ends_with_exit_code_4() -> None:
    scene = Scene("healthy 3", "crash zk1, zk2, zk3", "restart zk1")
    assert (scene.last.exit_code, scene.last.result.headline) == (
        4,
        "Started zk1, but the ensemble still has no quorum.",
    )
    assert scene.last.commands[0] == "restart --only zk2,zk3"


def test_abort_ends_a_start_whose_host_has_left_the_inventory() -> None:
    scene = Scene("healthy 3", "crash zk2, zk3", "wait 5s", "restart zk2", "at after fence zk2: kill")
    del scene.world.machines["zk2"]
    result = scene.play("abort").result
    assert result.state is State.ABORTED and "zk2 still has this run's fence" in result.evidence[0]
    assert not scene.has_unfinished_run


@pytest.mark.parametrize("release", ["3.5.8", "3.9.5"])
@pytest.mark.parametrize("command", ["restart", "restart --reboot"])
def test_a_plan_before_adoption_says_nothing_about_changes_of_members(release: str, command: str) -> None:
    scene = Scene("static 3", f"release {release}")
    scene.play(f"{command} --dry-run --details")
    said = " ".join(scene.last.text.split())
    assert "(the configuration is static)" in said
    assert [word for word in ("changes of members", "R12", "reconfig", "adopt") if word in said] == []
