"""What a sync says about the things that it leaves as they are. `scenarios/sync.txt` has what it does."""

from __future__ import annotations

import msgspec
import pytest

from tests.simulation.edges.disk import read_disk
from tests.simulation.support.scene import Scene
from tests.simulation.world.world import World
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk, Recreation
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import Fact
from zkprov.plan.plan import Plan

UPGRADE_WITH_SETTING = ("release 3.8.6", "leader zk3", "edit all release=3.9.5 settings.maxClientCnxns=5")


def test_a_flag_that_only_the_joiner_gets_is_named() -> None:
    scene = Scene("healthy 3", "spare zk4", "own unit zk1, zk2, zk3", "edit all jvm_flags=-Djute.maxbuffer=4000000")
    said = " ".join(scene.play("zkprov plan add-node zk4").text.split())
    assert "zk4: jute.maxbuffer is 4000000, but not set on the members" in said


def test_an_aborted_upgrade_names_the_members_that_keep_their_new_settings() -> None:
    scene = Scene("healthy 3", *UPGRADE_WITH_SETTING, "sync --soak 1s", "at after stop zk2: kill", "wait 15s")
    result = scene.play("abort").result
    assert "all run 3.8.6" in result.headline
    assert "the new settings remain on zk1" in result.evidence
    assert result.next[-1].line().startswith("zkprov plan sync")


def test_an_abort_after_the_upgrade_says_that_the_release_remains() -> None:
    scene = Scene(
        "healthy 3", "spare zk4", *UPGRADE_WITH_SETTING, "sync --soak 1s", "at after start zk4: kill", "wait 15s"
    )
    assert "all members keep 3.9.5, because that change was complete" in scene.play("abort").result.evidence


def _differences(plan: Plan) -> set[tuple[str, str, str, str, tuple[str, ...]]]:
    about_files = [difference for difference in plan.differences if difference.hosts]
    return {(found.sign, found.what, found.old, found.new, found.hosts) for found in about_files}


def test_a_plan_shows_the_settings_of_new_servers_although_no_member_gets_them() -> None:
    moved = ("healthy 3", "spare zk4, zk5, zk6", "absent zk1, zk2, zk3")
    plan = Scene(*moved, "edit all settings.forceSync=no heap=2g").play("zkprov plan sync").plan
    new = ("zk4", "zk5", "zk6")
    assert _differences(plan) == {("+", "zoo.cfg forceSync", "", "no", new), ("~", "jvm_flags -Xmx", "1g", "2g", new)}


def test_a_joiner_shows_only_where_it_differs_from_the_members() -> None:
    scene = Scene("healthy 3", "spare zk4, zk5", "edit zk4 settings.forceSync=no")
    plan = scene.play("zkprov plan add-node zk4 zk5").plan
    assert _differences(plan) == {("+", "zoo.cfg forceSync", "", "no", ("zk4",))}


@pytest.mark.guard
def test_a_saved_plan_is_out_of_date_after_an_edit_that_it_would_undo() -> None:
    scene = Scene("healthy 3", "edit all settings.maxClientCnxns=5", "zkprov plan sync --out plan.json")
    machine = scene["zk2"]
    machine.files[machine.host.zoo_cfg] += "forceSync=no\n"
    assert scene.play("zkprov apply plan.json").exit_code == ExitCode.STALE_PLAN


def test_a_new_heap_is_shown_without_the_rest_of_the_command_line() -> None:
    plan = Scene("healthy 3", "edit zk1 heap=2g").play("zkprov plan sync").plan
    assert _differences(plan) == {("~", "unit ExecStart", "… -Xmx1g …", "… -Xmx2g …", ("zk1",))}


def test_drift_is_not_searched_while_a_joiner_is_unfinished() -> None:
    scene = Scene("healthy 3", "spare zk4, zk5", "sync", "at after start zk4: kill", "wait 15s")
    assert scene.play("zkprov sync --detailed-exitcode").exit_code == ExitCode.BUSY


def _as_containers(monkeypatch: pytest.MonkeyPatch, outdated: set[str]) -> None:
    """Each restart creates a new container. For the hosts that are in `outdated` by then, it has another image."""

    def read_container(world: World, host: InventoryHost) -> Fact[Disk]:
        fact = read_disk(world, host)
        recreation = Recreation(
            source="compose.yml",
            config=fact.value.start_config,
            my_id=host.id,
            image="zookeeper:3.8.6" if host.name in outdated else "zookeeper:3.9.5",
            running_image="zookeeper:3.9.5",
            is_outdated=host.name in outdated,
            is_on_restart=True,
            keeps_config=True,
        )
        return msgspec.structs.replace(fact, value=msgspec.structs.replace(fact.value, recreation=recreation))

    monkeypatch.setattr("tests.simulation.edges.machines.read_disk", read_container)


@pytest.mark.parametrize("command", ["zkprov restart --config", "sync"])
def test_new_settings_do_not_replace_outdated_containers(monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    _as_containers(monkeypatch, {"zk1", "zk2", "zk3"})
    scene = Scene("healthy 3", "edit all settings.maxClientCnxns=5", checked=False)
    outcome = scene.play(command)
    assert outcome.exit_code == ExitCode.NOT_HEALTHY
    assert "outdated containers" in outcome.refusal.headline
    assert not scene.acts


@pytest.mark.parametrize("command", ["zkprov restart --config", "sync"])
def test_a_definition_that_changes_during_the_run_stops_it(monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    outdated = set()
    _as_containers(monkeypatch, outdated)
    scene = Scene("healthy 3", "leader zk3", "edit all settings.maxClientCnxns=5", checked=False)
    result = scene.play(command, at={"after start zk1": lambda: outdated.add("zk2")}).result
    assert "compose.yml has changed since the plan was made" in result.headline
    assert not [act for act in scene.acts if "zk2" in act]


@pytest.mark.parametrize("command", ["remove zk1", "sync"])
def test_a_server_that_is_being_removed_need_not_be_able_to_start_again(command: str) -> None:
    scene = Scene("healthy 5", "absent zk1", checked=False)
    machine = scene["zk1"]
    machine.files[machine.host.zoo_cfg] += "maxClientCnxns=many\n"
    assert scene.play("zkprov check").exit_code == ExitCode.NOT_HEALTHY
    assert scene.play(command).exit_code == ExitCode.DONE


@pytest.mark.parametrize("command", ["add zk4", "sync"])
def test_a_new_container_must_keep_its_configuration(monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    forgetful = Recreation(source="compose.yml", zoo_cfg="/conf/zoo.cfg", keeps_config=False)
    monkeypatch.setattr("zkprov.operations.add_node.new_places.next_container", lambda *_: forgetful)
    scene = Scene("healthy 3", "spare zk4", checked=False)
    assert scene.play(command).refusal.rule == Rule.LIVE_CONFIG
    assert not scene.acts


@pytest.mark.parametrize("command", ["zkprov set-role zk4 participant", "sync"])
def test_a_vote_needs_a_newcomer_period_that_fits_the_members(command: str) -> None:
    slow = ("edit all settings.initLimit=500", "zkprov restart --config")
    scene = Scene("healthy 3 observers 1", *slow, "edit zk4 role=participant")
    assert scene.play(f"{command} --season 15m").refusal.rule == Rule.NEWCOMERS
