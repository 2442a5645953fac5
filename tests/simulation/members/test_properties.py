"""Each change that makes a server gives it the system properties of the members, or is refused."""

from __future__ import annotations

import pytest

from tests.simulation.edges import host_programs
from tests.simulation.support.scene import Scene
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.exit_codes import ExitCode

TTL_FLAG = "-Dzookeeper.extendedTypesEnabled=true"
MAX_BUFFER = "-Djute.maxbuffer=4194304"


def members_with(*flags: str, line: str = "", checked: bool = True) -> Scene:
    scene = Scene("healthy 3", "spare zk4", checked=checked)
    for name in ("zk1", "zk2", "zk3"):
        machine = scene[name]
        machine.server.flags += flags
        machine.files[machine.host.zoo_cfg] += line
    return scene


@pytest.mark.parametrize(
    ("lines", "name"),
    [
        (["add zk4"], "zk4"),
        (["replace zk1 zk4"], "zk4"),
        (["crash zk1", "wipe zk1", "wait 5s", "replace zk1 --same-host"], "zk1"),
    ],
)
def test_a_new_server_runs_with_the_flags_of_the_members(lines: list[str], name: str) -> None:
    scene = members_with(TTL_FLAG, MAX_BUFFER)
    outcomes = [scene.play(line) for line in lines]
    assert outcomes[-1].exit_code == 0
    assert {TTL_FLAG, MAX_BUFFER} <= set(scene[name].server.flags)


def test_a_line_that_only_the_members_have_is_taken() -> None:
    scene = members_with(line="ssl.quorum.hostnameVerification=false\nclientTcpKeepAlive=true\n")
    assert scene.play("add zk4").exit_code == 0
    assert {"ssl.quorum.hostnameVerification", "clientTcpKeepAlive"} <= scene["zk4"].server.settings.keys()


def test_another_value_in_the_inventory_is_refused() -> None:
    scene = members_with(TTL_FLAG)
    scene.play("edit zk4 settings.extendedTypesEnabled=false")
    refused = scene.play("add zk4")
    assert refused.exit_code == ExitCode.NOT_HEALTHY and scene["zk4"].server is None
    assert "zookeeper.extendedTypesEnabled is false, but true on the members" in " ".join(refused.render().split())


def test_the_unit_of_the_operator_gets_a_property_that_zoo_cfg_cannot_set() -> None:
    scene = members_with(MAX_BUFFER)
    scene.play("own unit zk4")
    assert scene.play("add zk4").exit_code == 0 and MAX_BUFFER in scene["zk4"].server.flags


def test_a_joiner_that_starts_without_a_property_does_not_become_a_member(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = members_with(MAX_BUFFER, checked=False)
    scene.play("own unit zk4")
    monkeypatch.setattr("tests.simulation.world.unit.UNIT_FLAGS", "what its script does not pass on")
    failed = scene.play("add zk4")
    assert failed.exit_code == ExitCode.NOT_HEALTHY
    assert "jute.maxbuffer is not set, but 4194304 on the members" in " ".join(failed.render().split())
    assert 4 not in scene["zk1"].server.config.ids


def test_a_sync_is_refused_only_for_a_property_that_the_members_keep() -> None:
    assert members_with(TTL_FLAG).play("zkprov plan sync").exit_code == ExitCode.NOT_HEALTHY
    changed = members_with(line="snapCount=50\n")
    changed.play("edit all settings.snapCount=70")
    assert changed.play("sync").exit_code == 0


def test_a_plan_can_be_made_without_the_password_of_the_super_user() -> None:
    assert members_with(line=f"{SUPER_DIGEST}=super:x\n").play("zkprov plan add-node zk4").exit_code == 0
    assert members_with(line="plugin.password=x\n").play("zkprov plan add-node zk4").exit_code == ExitCode.NOT_HEALTHY


@pytest.mark.parametrize("command", ["restart --config", "sync"])
def test_ttl_znodes_keep_their_setting_unless_the_loss_is_accepted(command: str) -> None:
    scene = Scene("healthy 3", "edit all settings.extendedTypesEnabled=true", "restart --config")
    scene.play("edit all settings.extendedTypesEnabled=")
    assert scene.play(command).exit_code == ExitCode.NOT_HEALTHY
    assert "extendedTypesEnabled" in scene["zk1"].server.settings
    assert scene.play(f"{command} --accept data-loss").exit_code == 0
    assert "extendedTypesEnabled" not in scene["zk1"].server.settings


def rebuilding(command: str) -> tuple[Scene, str]:
    """Only the files of zk1, or its backup, have the flags."""
    scene = members_with(TTL_FLAG, MAX_BUFFER, line="authProvider.1=example.Own\n")
    scene.play("zkprov backup create --data-of zk1")
    scene["zk1"].files[f"{scene['zk1'].host.config_dir}/jvm_flags"] = f"{TTL_FLAG}\n{MAX_BUFFER}\n"
    wiped = ("zk2", "zk3") if command == "recover" else ("zk1", "zk2", "zk3")
    scene.play("crash zk1, zk2, zk3", f"wipe {', '.join(wiped)}", "wait 5s")
    return scene, f"zkprov {command} " + " ".join(f"--wiped {name}=disk" for name in wiped)


@pytest.mark.parametrize("is_interrupted", [False, True])
@pytest.mark.parametrize("command", ["recover", "backup restore"])
def test_a_rebuild_keeps_what_its_data_needs(command: str, is_interrupted: bool) -> None:
    scene, line = rebuilding(command)
    if is_interrupted:
        scene.play(line, "at after set-aside zk1: kill", "wait 15s")
    assert scene.play(line).exit_code == 0
    for server in (scene["zk1"].server, scene["zk2"].server):
        assert TTL_FLAG in server.flags and MAX_BUFFER in server.flags


def test_a_rebuild_keeps_a_provider_that_only_zoo_cfg_has() -> None:
    scene, line = rebuilding("recover")
    assert "authProvider.1=example.Own" in scene.play(line).text
    assert scene["zk1"].server.settings["authProvider.1"] == "example.Own"


@pytest.mark.guard
@pytest.mark.parametrize("command", ["recover", "backup restore"])
def test_a_rebuild_refuses_an_inventory_that_deletes_ttl_znodes(command: str) -> None:
    scene, line = rebuilding(command)
    refused = scene.play("edit all settings.extendedTypesEnabled=false", line)
    assert refused.exit_code == 2 and "deletes the TTL znodes" in refused.render()
    assert scene.play("edit all settings.extendedTypesEnabled=true", line).exit_code == 0


@pytest.mark.parametrize("command", ["recover", "backup restore"])
def test_a_rebuild_names_a_search_for_ttl_znodes_that_has_ended_early(command: str, monkeypatch) -> None:
    monkeypatch.setattr(host_programs, "TTL_SEARCH", {"why_incomplete": "it is too large to be searched"})
    scene = Scene("healthy 3", "zkprov backup create", "wipe zk2", "wipe zk3", "wait 20s")
    done = scene.play(f"zkprov {command} --wiped zk2=new --wiped zk3=new")
    assert done.exit_code == 0 and "cannot determine whether the data has TTL znodes" in done.render()


@pytest.mark.parametrize(
    ("setup", "commands"),
    [("healthy 3", ("upgrade --to 3.9.5", "downgrade --to 3.8.6 --reason test")), ("static 3", ("adopt",))],
)
def test_a_change_that_leaves_the_settings_alone_is_not_refused(setup: str, commands: tuple[str, ...]) -> None:
    scene = Scene(setup, "release 3.8.6")
    for machine in (scene["zk1"], scene["zk2"], scene["zk3"]):
        machine.files[machine.host.zoo_cfg] += "extendedTypesEnabled=true\n"
    for command in commands:
        assert scene.play(f"zkprov {command} --soak 1s").exit_code == 0, scene.last
