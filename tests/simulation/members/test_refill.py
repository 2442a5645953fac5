"""`replace-node --same-host` for damaged data, and on a static ensemble. zk1 is out, and zk3 leads."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from tests.simulation.edges import host_software
from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.every_point import points_of
from tests.simulation.support.scene import Scene
from tests.simulation.world import world

REFILL = "replace zk1 --same-host"
DAMAGED = ("crash zk1", "damage log zk1", "wait 5s")
EMPTY = ("crash zk1", "wipe zk1", "lose myid zk1", "wait 5s")


def zoo_cfg(scene: Scene) -> str:
    return scene["zk1"].files[scene["zk1"].host.zoo_cfg]


def is_safe(scene: Scene) -> bool:
    scene.play("status")
    return scene.summary.startswith("safe; members")


@pytest.mark.parametrize("layout", ["healthy", "adopted", "static"])
def test_only_the_damaged_data_is_moved_aside(layout: str) -> None:
    scene = Scene(f"{layout} 3", *DAMAGED)
    damaged = scene["zk1"].data
    before = zoo_cfg(scene)
    assert scene.play(REFILL).exit_code == 0
    assert list(scene["zk1"].data_aside.values()) == [damaged]
    assert zoo_cfg(scene) == before
    assert is_safe(scene)


def test_status_leads_a_static_member_back() -> None:
    scene = Scene("static 3", *EMPTY, "status", "follow")
    assert is_safe(scene)


def test_each_trial_gets_the_myid_that_the_step_writes(monkeypatch) -> None:
    scene = Scene("static 3", *EMPTY, checked=False)
    next_start = Mock(wraps=host_software.next_start)
    monkeypatch.setattr(host_software, "next_start", next_start)
    scene.play(REFILL)
    changes = [change for (machine, change), _ in next_start.call_args_list if machine.name == "zk1"]
    assert {change.files for change in changes if change.is_tried} == {(("myid", "1\n"),)}


@pytest.mark.guard
def test_a_new_static_host_needs_the_files_of_the_others() -> None:
    scene = Scene("static 3", *EMPTY, checked=False)
    del scene["zk1"].files[scene["zk1"].host.zoo_cfg]
    for command in ("status", REFILL):
        assert "install ZooKeeper on zk1" in repr(scene.play(command))


ONLY_COPY = ("crash zk2", "wait 5s", "clients write", *DAMAGED, "wipe zk3", "start zk2", "wait 10s")
AFTER_NEWCOMER = ("crash zk2", "wipe zk2", "wait 5s", "replace zk2 --same-host", *DAMAGED)


@pytest.mark.guard
@pytest.mark.parametrize(
    ("lines", "why"),
    [
        (("crash zk1", "wait 5s"), "it has data"),
        (("damage log zk1",), "is running"),
        (("crash zk3", *DAMAGED), "leader"),
        (("release 3.5.10", *EMPTY), "lets an empty server vote"),
        (("release 3.5.10", *DAMAGED), "lets an empty server vote"),
        (("in containers", *EMPTY), "container"),
        ((*EMPTY, "lose java zk1"), "does not exist"),
        ((*DAMAGED, "withhold next-start of zk1 lost"), "it has data"),
        (ONLY_COPY, "unsafe"),
        (AFTER_NEWCOMER, "(R2)"),
    ],
)
def test_refusals(lines: tuple[str, ...], why: str) -> None:
    scene = Scene("static 3", *lines)
    said = repr(scene.play(REFILL))
    assert "Refused" in said and why in said
    assert not scene.acts and not scene["zk1"].data_aside


def test_refuses_the_only_copy_also_if_no_zxid_shows_that() -> None:
    scene = Scene("static 3", *ONLY_COPY)
    of_leader = scene["zk2"].data
    assert of_leader is not None
    of_leader.elected_with = ()
    assert "it may have the only copy of acknowledged writes" in repr(scene.play(REFILL))


def test_the_release_of_its_own_host_counts_despite_accept() -> None:
    scene = Scene("static 3", *EMPTY)
    scene["zk1"].release = "3.5.10"
    assert "lets an empty server vote" in repr(scene.play(f"{REFILL} --accept next-start"))


def test_data_that_was_repaired_since_the_plan_stays() -> None:
    scene = Scene("healthy 3", *DAMAGED)
    outcome = scene.play(REFILL, at={"after fence zk1": lambda: setattr(scene["zk1"].data, "is_damaged", False)})
    assert "shows no damage" in repr(outcome)
    assert not scene["zk1"].data_aside and not scene.has_unfinished_run


@pytest.mark.guard
@pytest.mark.parametrize("point", ["after edit-zoo-cfg zk1", "after empty-data zk1"])
def test_no_start_after_another_program_has_removed_the_line(point: str) -> None:
    scene = Scene("static 3", *DAMAGED)
    former = {scene["zk1"].host.zoo_cfg: zoo_cfg(scene)}
    outcome = scene.play(REFILL, at={point: lambda: scene["zk1"].files.update(former)})
    assert "could vote without data" in repr(outcome)
    assert scene["zk1"].server is None


@pytest.mark.parametrize("layout", ["healthy", "static"])
def test_it_can_be_repeated_after_a_failed_start(layout: str) -> None:
    scene = Scene(f"{layout} 3", *DAMAGED, "break start zk1", REFILL)
    assert not scene.has_unfinished_run and "db.autocreate=false" in zoo_cfg(scene)
    scene.play("repair", REFILL)
    assert is_safe(scene)


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["resume", "abort"])
def test_the_empty_server_never_votes_wherever_zkprov_and_the_leader_are_lost(ending: str) -> None:
    (change,) = (change for change in CHANGES if change.name == "replace-data-static")
    points = [point for point in points_of(change) if point.startswith("after ") and " zk1" in point]
    during = points[points.index("after fence zk1") : points.index("after start zk1") + 1]
    assert "after empty-data zk1" in during
    for point in during:
        scene = Scene(*change.before, "slow sync zk1 5s", REFILL, f"at {point}: kill; crash zk3; start zk1", "wait 30s")
        assert not any(server.serves for server in scene.world.servers), point
        scene.play("start zk3", "wait 30s", ending)
        if scene["zk1"].server is None:
            scene.play(REFILL)
        assert is_safe(scene), point
        assert [data.is_damaged for data in scene["zk1"].data_aside.values()] == [True]


@pytest.mark.parametrize("before", [("static 3", *DAMAGED), ("healthy 3", *EMPTY)])
def test_an_unfinished_run_lets_its_server_restore_the_quorum(before: tuple[str, ...]) -> None:
    scene = Scene(*before, REFILL, "at after start zk1: kill", "wait 15s", "crash zk1, zk3", "wait 15s")
    assert scene.play("restart zk1 zk3 --accept older-data").exit_code == 0, scene.last
    scene.play("resume")
    assert is_safe(scene)


@pytest.mark.parametrize("layout", ["healthy", "adopted", "static"])
@pytest.mark.parametrize("first", ["status", "restart zk1"])
def test_the_advice_for_a_damaged_log_is_the_cure(first: str, layout: str) -> None:
    scene = Scene(f"{layout} 3", *DAMAGED, first)
    assert "mv " not in repr(scene.last)
    scene.play("follow")
    assert is_safe(scene)


def remove_line_at_each_start(patch: pytest.MonkeyPatch) -> None:
    read_startup = world.read_startup

    def after_script(machine):
        path = machine.host.zoo_cfg
        machine.files[path] = machine.files[path].replace("db.autocreate=false\n", "")
        return read_startup(machine)

    patch.setattr(world, "read_startup", after_script)


@pytest.mark.parametrize("layout", ["static", "adopted"])
@pytest.mark.parametrize("fault", [EMPTY, DAMAGED], ids=["empty", "damaged"])
def test_a_start_script_that_removes_the_line_gets_no_server(monkeypatch, layout: str, fault: tuple[str, ...]) -> None:
    scene = Scene(f"{layout} 3", *fault)
    starts = scene["zk1"].starts
    with monkeypatch.context() as patch:
        remove_line_at_each_start(patch)
        outcome = scene.play(REFILL)
    assert scene["zk1"].starts == starts
    assert "its start removes" in repr(outcome) and "keeps db.autocreate" not in repr(outcome)
    assert not scene.has_unfinished_run

    scene.play("follow")
    assert is_safe(scene) and not scene["zk1"].has_vote_barrier


def test_such_a_script_elects_no_leader_after_zkprov_is_lost(monkeypatch) -> None:
    scene = Scene("static 3", *DAMAGED)
    remove_line_at_each_start(monkeypatch)
    scene.play(REFILL, "at after empty-data zk1: kill; crash zk3; start zk1", "wait 30s")
    assert not any(server.serves for server in scene.world.servers)
