"""The first change of the release takes the operator's jars over, and each way back returns them."""

from __future__ import annotations

import pytest

from tests.simulation.edges import host_releases
from tests.simulation.edges.host_releases import adopt_as_2_0, has_drop_in
from tests.simulation.support.scene import Scene
from tests.simulation.world.build import inventory_host
from zkprov.model.host.layout import Layout
from zkprov.plan.step_kinds import StepKind

OLD = "3.8.6"
NEW = "3.9.5"
UPGRADE = f"zkprov upgrade --to {NEW} --soak 1s"
DOWNGRADE = f"zkprov downgrade --to {OLD} --soak 1s --reason bug"
SYNC = (f"edit all release={NEW} settings.maxClientCnxns=500", "sync --soak 1s")
ALL = ["zk1", "zk2", "zk3"]


def with_own_jars(own: list[str] = ALL, setup: str = "healthy 3", release: str = OLD, checked: bool = True) -> Scene:
    """These hosts have no installation by zkprov, and no archive of the release that they run."""
    scene = Scene(setup, f"release {release}", f"own unit {', '.join(own)}", checked=checked)
    for name in own:
        scene[name].releases = ()
        sources = {known: source for known, source in scene[name].host.releases.items() if known != release}
        scene.set_variables(name, releases=sources, archive="", heap="")
    return scene


def mounted(scene: Scene) -> list[str]:
    return [name for name, machine in scene.world.machines.items() if has_drop_in(machine)]


@pytest.mark.parametrize("setup", ["static 3", "standalone"])
def test_an_adoption_leaves_the_jars(setup):
    scene = with_own_jars(ALL[: 1 if setup == "standalone" else 3], setup)
    outcome = scene.play("zkprov adopt")
    assert outcome.exit_code == 0, outcome.text
    assert not mounted(scene) and not any(step.release for step in outcome.plan.steps)
    assert scene.play("zkprov adopt").plan is None and scene.last.exit_code == 0
    assert scene.play("zkprov plan sync --detailed-exitcode").exit_code == 0, scene.last.text


def test_a_new_server_needs_the_archive_that_the_adoption_did_not():
    scene = Scene("static 3", "spare zk4", f"release {OLD}", "own unit zk1, zk2, zk3", "zkprov adopt", checked=False)
    listed = scene["zk4"].host
    scene["zk4"].releases = ()
    scene.set_variables("zk4", releases={}, archive="")
    refused = scene.play("add zk4")
    assert refused.exit_code != 0 and not scene.acts and "archive" in refused.text
    scene["zk4"].host = listed
    assert scene.play("add zk4", "wait 16m", UPGRADE).exit_code == 0
    assert scene.releases == [NEW] * 4 and mounted(scene) == ALL


@pytest.mark.parametrize(
    "lines",
    [
        ("crash zk1", "wipe zk1", "wait 5s", "replace zk1 --same-host"),
        ("wipe zk1, zk2", "wait 5s", "zkprov recover --wiped zk1=disk --wiped zk2=disk"),
    ],
    ids=["replace", "recover"],
)
def test_a_repair_asks_for_the_archive_before_it_acts(lines):
    scene = with_own_jars(setup="static 3")
    refused = scene.play("zkprov adopt", *lines)
    assert refused.exit_code == 4 and not scene.acts and "archive" in refused.text
    for name in ALL:
        scene.set_variables(name, releases=inventory_host(1, OLD).releases)
    assert scene.play(lines[-1]).exit_code == 0, scene.last.text
    assert scene.releases[0] == OLD


@pytest.mark.parametrize(
    ("setup", "own", "release", "commands", "target"),
    [
        ("healthy 3", ALL, OLD, (UPGRADE,), NEW),
        ("healthy 3", ALL, OLD, SYNC, NEW),
        ("healthy 3", ["zk2"], OLD, (UPGRADE,), NEW),
        ("static 3", ALL, OLD, (UPGRADE,), NEW),
        ("healthy 3", ALL, NEW, (DOWNGRADE,), OLD),
    ],
)
def test_one_restart_takes_the_jars_over(setup, own, release, commands, target):
    scene = with_own_jars(own, setup, release)
    outcome = scene.play(*commands)
    assert outcome.exit_code == 0, outcome.text
    assert scene.releases == [target] * 3 and mounted(scene) == own
    assert [act for act in scene.acts if act.startswith("stop")] == ["stop zk1", "stop zk2", "stop zk3"]
    assert "+ drop-in of the unit" in outcome.text
    assert any(note.startswith(f"{', '.join(own)}: zkprov mounts its jars") for note in outcome.plan.notes)


def test_only_the_first_release_of_a_path_changes_the_unit():
    scene = with_own_jars(release="3.7.2")
    plan = scene.play(UPGRADE).plan
    assert scene.releases == [NEW] * 3
    assert [bool(step.layout) for step in plan.steps if step.kind is StepKind.RESTART] == [True] * 3 + [False] * 3


@pytest.mark.parametrize("own", [ALL, ["zk1", "zk3"], ["zk2", "zk3"]], ids=" ".join)
@pytest.mark.parametrize("commands", [(UPGRADE,), SYNC], ids=["upgrade", "sync"])
@pytest.mark.parametrize("point", ["after note-layout zk3", "after take-layout zk3"])
def test_abort_gives_the_jars_back(own, commands, point):
    scene = with_own_jars(own)
    outcome = scene.play(*commands, f"at {point}: kill", "wait 15s", "abort")
    assert outcome.exit_code == 0, outcome.text
    assert scene.releases == [OLD] * 3 and not mounted(scene)


@pytest.mark.parametrize("point", ["after note-layout zk2", "after stop zk2", "after take-layout zk2"])
def test_another_machine_resumes_the_takeover(point):
    scene = with_own_jars()
    assert scene.play(UPGRADE, f"at {point}: kill", "wait 15s", "elsewhere resume RUN").exit_code == 0
    assert scene.releases == [NEW] * 3 and mounted(scene) == ALL


@pytest.mark.parametrize(
    "back", [(DOWNGRADE,), ("zkprov adopt --revert",), ("sync --allow-downgrade --reason bug --soak 1s",)], ids=str
)
def test_the_way_back_needs_no_archive(back):
    scene = with_own_jars()
    outcome = scene.play(UPGRADE, *back)
    assert outcome.exit_code == 0, outcome.text
    assert scene.releases == [OLD] * 3 and not mounted(scene)


def test_a_revert_also_returns_to_newer_jars():
    scene = with_own_jars(release=NEW)
    assert scene.play(DOWNGRADE, "zkprov adopt --revert").exit_code == 0
    assert scene.releases == [NEW] * 3 and not mounted(scene)


@pytest.mark.parametrize(("own", "there", "back"), [(OLD, UPGRADE, DOWNGRADE), (NEW, DOWNGRADE, UPGRADE)])
def test_a_revert_beside_a_server_of_zkprov_advises_the_change_back(own, there, back):
    scene = with_own_jars(["zk1", "zk2"], release=own)
    refused = scene.play(there, "zkprov adopt --revert")
    assert refused.exit_code != 0 and refused.commands[0].split()[:3] == back.split()[1:4]
    assert scene.play(back).exit_code == 0
    assert scene.releases == [own] * 3 and not mounted(scene)


def test_a_member_that_fails_with_its_own_jars_gets_the_drop_in_again():
    scene = with_own_jars()
    scene.play(UPGRADE)
    outcome = scene.play(DOWNGRADE, "at after leave-layout zk1: break start zk1", "at after take-layout zk1: repair")
    assert f"zk1 is back on {NEW}" in outcome.result.undone
    assert scene.releases[0] == NEW and has_drop_in(scene["zk1"])


def test_an_adoption_of_2_0_keeps_its_drop_in():
    scene = with_own_jars()
    for name in ALL:
        adopt_as_2_0(scene[name])
    for command, release in ((UPGRADE, NEW), (DOWNGRADE, OLD)):
        outcome = scene.play(command)
        assert scene.releases == [release] * 3 and mounted(scene) == ALL
        assert "drop-in" not in outcome.text


@pytest.mark.guard
@pytest.mark.parametrize(
    ("obstacle", "advises_adoption"),
    [
        ({"folder": "/var/lib/zookeeper.config"}, True),
        ({"has_drop_in": True}, True),
        ({"problem": "systemd 237 cannot show other jars to a unit"}, False),
        ({"shared": "rc-local.service also starts other programs"}, False),
    ],
)
def test_a_unit_that_needs_more_than_the_drop_in_is_refused(monkeypatch, obstacle, advises_adoption):
    scene = with_own_jars(checked=False)
    monkeypatch.setattr(host_releases, "layout", lambda _: Layout(switches=False, **obstacle))
    refused = scene.play(UPGRADE)
    assert refused.exit_code == 3 and not scene.acts
    assert ("adopt" in refused.commands) == advises_adoption


def test_the_new_jars_open_no_admin_port():
    scene = with_own_jars()
    for name in ALL:
        machine = scene[name]
        scene.set_variables(name, admin_port=None)
        lines = machine.files[machine.host.zoo_cfg].splitlines(keepends=True)
        machine.files[machine.host.zoo_cfg] = "".join(line for line in lines if "admin.enableServer" not in line)
        machine.files[machine.host.zoo_cfg] += "admin.serverPort=8099\n"
    assert scene.play(UPGRADE, "at after stop zk2: kill", "wait 15s", "elsewhere resume RUN").exit_code == 0
    assert [scene[name].server.settings.get("admin.enableServer") for name in ALL] == ["false"] * 3
