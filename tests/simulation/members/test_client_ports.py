"""All server lines have a client port, or none has. Otherwise Curator knows only a part of the members."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from tests.simulation.world.oracle import live_config

WARNING = "Curator clients know only zk3"
MIXED = ("adopted 3", "spare zk4", "manually add zk3", "wait 5s")
"""The `reconfig` gives the line of zk3 a client port."""
CHANGES = (
    "add zk4",
    "add zk4 --role observer|zkprov set-role zk4 participant",
    "add zk4 zk5 --wait",
    "add zk4|after step 2: kill|wait 30s|elsewhere resume RUN",
    "add zk4|at after reconfig: kill|wait 30s|abort",
    "zkprov plan add-node zk4 --out plan.json|zkprov apply plan.json",
    "replace zk1 zk4",
    "power off zk1|wait 20s|replace zk1 zk4",
    "crash zk1|wipe zk1|wait 20s|replace zk1 --same-host",
    "absent zk1, zk5|sync",
    "add zk4|new port zk4|zkprov set-address zk4",
    "zkprov backup create|zkprov backup restore BACKUP --wait",
    "crash zk2, zk3|wipe zk2, zk3|wait 20s|zkprov recover --wiped zk2=x --wiped zk3=x --wait",
    "diverge zk1|wait 5s|zkprov heal --keep zk3",
)


def ids_with_port(scene):
    return {server.id for server in live_config(scene.world).servers if server.client}


def all_serve_at_their_ports(scene):
    members = [machine for machine in scene.world.machines.values() if machine.server]
    return all(machine.server.serves and machine.server.client_port == 2181 for machine in members)


@pytest.mark.parametrize("layout", ["healthy", "adopted"])
@pytest.mark.parametrize("change", CHANGES)
def test_a_change_keeps_the_form_of_the_lines(layout, change):
    scene = Scene(f"{layout} 3", "spare zk4, zk5")
    assert scene.play(*change.split("|")).exit_code == 0
    assert ids_with_port(scene) == (live_config(scene.world).ids if layout == "healthy" else set())
    assert scene.play("restart").exit_code == 0 and all_serve_at_their_ports(scene)
    assert "Curator" not in scene.play("zkprov check").text


def test_a_joiner_gets_the_files_that_were_shown_and_is_in_sync():
    scene = Scene("adopted 3", "spare zk4")
    shown = scene.play("zkprov render zk4").text
    assert "clientPort=2181" in shown and ";" not in shown.partition("server.4=")[2].splitlines()[0]
    assert scene.play("add zk4", "zkprov plan sync --detailed-exitcode").exit_code == 0


@pytest.mark.parametrize("command", ["status", "zkprov check"])
def test_the_advice_for_mixed_lines_gives_each_line_its_port(command):
    scene = Scene(*MIXED)
    warned = scene.play(command)
    assert warned.exit_code == 0 and WARNING in warned.text
    assert warned.commands == ("set-address zk1", "set-address zk2")
    for advised in warned.commands:
        done = scene.play(f"zkprov {advised}")
        assert done.exit_code == 0 and not scene.acts and "connect" not in done.text
    assert ids_with_port(scene) == {1, 2, 3}
    assert "Curator" not in scene.play(command).text
    assert scene.play("restart").exit_code == 0 and all_serve_at_their_ports(scene)


def test_sync_corrects_mixed_lines_before_it_removes_the_only_known_server():
    scene = Scene(*MIXED, "absent zk3")
    assert scene.play("sync").exit_code == 0
    order = [step.kind for step in scene.last.plan.steps if step.kind in ("move", "remove")]
    assert order == ["move", "move", "remove"]
    assert ids_with_port(scene) == {1, 2, 4}
    assert scene.play("zkprov plan sync --detailed-exitcode").exit_code == 0


@pytest.mark.parametrize("plan", ["restart", "add-node zk4", "replace-node zk3 zk4"])
def test_other_plans_warn_of_mixed_lines(plan):
    assert any(WARNING in warning for warning in Scene(*MIXED).play(f"zkprov plan {plan}").plan.warnings)


def test_the_only_server_that_curator_knows_is_removed_after_the_correction():
    scene = Scene("adopted 4", "manually add zk3", "wait 5s")
    refused = scene.play("remove zk3")
    assert refused.exit_code == 4 and WARNING in refused.text
    assert [scene.play(f"zkprov {advised}").exit_code for advised in refused.commands] == [0] * 4
    assert ids_with_port(scene) == {1, 2, 4}


@pytest.mark.parametrize("removal", ["remove zk1", "crash zk3|wait 20s|remove zk3"])
def test_mixed_lines_prevent_no_other_removal(removal):
    assert Scene("adopted 4", "manually add zk3", "wait 5s").play(*removal.split("|")).exit_code == 0


def test_an_abort_leaves_the_port_in_the_line():
    """ZooKeeper has deleted it from zoo.cfg."""
    scene = Scene(*MIXED, "zkprov set-address zk1", "at after reconfig: kill", "wait 30s")
    assert scene.play("abort").exit_code == 0 and ids_with_port(scene) == {1, 3}
    assert scene.play("restart").exit_code == 0 and all_serve_at_their_ports(scene)


def test_another_port_than_that_in_zoo_cfg_is_still_refused():
    scene = Scene(*MIXED, "edit zk1 client_port=2182")
    assert scene.play("zkprov set-address zk1").exit_code and ids_with_port(scene) == {3}


def test_a_member_that_is_down_gets_no_advice_that_is_refused():
    status = Scene(*MIXED, "crash zk1", "wait 20s").play("status")
    assert not any(command.startswith("set-address") for command in status.commands)


@pytest.mark.parametrize("change", ["replace zk3 zk4", "absent zk3|sync"])
def test_the_lines_are_not_mixed_again_after_the_only_known_server_has_died(change):
    scene = Scene(*MIXED, "power off zk3", "wait 20s")
    assert scene.play(*change.split("|")).exit_code == 0 and not ids_with_port(scene)


@pytest.mark.parametrize("command", ["zkprov set-address zk1", "sync"])
def test_a_line_gets_its_port_without_a_spare_voter(command):
    scene = Scene("adopted 2", "manually add zk2", "wait 5s")
    assert scene.play(command).exit_code == 0 and ids_with_port(scene) == {1, 2}


@pytest.mark.parametrize("lines", ["unlist zk1|status", "unlist zk3|status", "zkprov status --connect 192.0.2.1:2181"])
def test_a_member_outside_the_inventory_leads_to_no_advice_that_is_refused(lines):
    status = Scene(*MIXED).play(*lines.split("|"))
    assert not status.commands and "an inventory of all members" in status.text
