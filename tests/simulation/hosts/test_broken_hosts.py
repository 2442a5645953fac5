"""What zkprov says while a host stays broken, where `scenarios/broken_hosts.txt` cannot show it."""

from tests.simulation.support.scene import Scene
from zkprov.model.suggestion import (
    ABORT,
    RESUME,
    Verb,
    inventory_edit,
    manual_step,
    only_if,
    step_then,
    suggestion_lines,
)
from zkprov.model.ways_on import ways_on

REMOVE_LEADER = "remove zk3 --override R4 --reason x"


def test_the_plan_warns_if_the_run_would_hand_over_instead_of_stopping():
    scene = Scene("healthy 3", "long log zk1", "lose java zk3")
    plan = scene.play("zkprov plan remove-node zk3 --override R4 --reason x").plan
    assert "an election is not possible: zk3 would not start" in " ".join(plan.warnings)
    assert "stops first" not in " ".join((*plan.notes, *plan.warnings))


def test_a_server_that_zkprov_cannot_stop_is_named_until_it_is_off():
    scene = Scene("healthy 5", "no ssh zk1", "remove zk1")
    assert "keeps running" in " ".join(scene.last.plan.warnings)
    assert "switch zk1 off" in scene.last.text and "switch zk1 off" in scene.play("status").text
    assert "switch zk1 off" not in scene.play("power off zk1", "wait 20s", "status").text


def test_a_run_whose_host_has_died_advises_abort_before_the_replacement():
    resumed = Scene("healthy 3", "restart", "at after restart zk1: power off zk1").play("resume")
    assert resumed.commands == ("resume", "abort", "replace-node zk1 NEW")


def test_a_new_obstacle_needs_a_new_plan():
    stopped = Scene("healthy 3", "restart", "after step 1: withhold next-start of zk2 lost").last
    assert "abort, and repeat the change with --accept next-start" in suggestion_lines(stopped.result.next)[-1]


def test_a_run_says_why_its_accept_does_not_cover_a_new_obstacle():
    stopped = Scene("healthy 3", "restart --accept next-start", "after step 1: lose java zk2").last
    assert "--accept covers only what the plan has shown" in suggestion_lines(stopped.result.next)[-1]


def test_an_edit_of_the_inventory_is_not_followed_by_resume():
    edit = inventory_edit("correct zkprov_data_dir")
    assert [step.text for step in ways_on((edit, RESUME, ABORT))] == ["zkprov abort", ""]
    assert RESUME in ways_on((manual_step("mount it"), RESUME))


def test_an_edit_of_the_inventory_rules_out_every_form_of_resume():
    edit = inventory_edit("correct zkprov_data_dir")
    mount, then_resume = step_then("mount it", RESUME.command)
    assert ways_on((edit, mount, then_resume))[1:] == (edit, mount)
    assert ways_on((edit, *only_if("it is slow", Verb.RESUME.command(step_timeout="10m"))))[1:] == (edit,)


def test_an_edited_dynamic_file_gets_its_correction():
    assert "replace the dynamic file on zk1" in Scene("healthy 3", "outdate config zk1").play("status").text


def test_a_recovery_names_the_removed_disk_that_keeps_it_from_growing():
    scene = Scene("healthy 3", "long log zk1", REMOVE_LEADER, "wipe zk1", "wait 15s")
    assert scene.play("zkprov recover --wiped zk1=replaced").commands[0].endswith(" --wiped zk3=WHY")
    scene["zk3"].data_aside.clear()
    assert scene.play("zkprov recover --wiped zk1=replaced --wiped zk3=deleted").exit_code == 0


def test_a_server_that_another_machine_has_disabled_stays_down():
    scene = Scene("healthy 3", "new setting", "restart --config", "at after stop zk2: kill; crash zk1", "wait 20s")
    scene["zk2"].disabled = scene["zk2"].disabled_by_repair = True
    assert "has disabled the server" in scene.play("elsewhere restart --only zk2").text
    assert scene["zk2"].server is None
