"""An unfinished recovery never replaces newer data, and can be aborted until it has moved data."""

from __future__ import annotations

import pytest

from tests.simulation.scene import Scene
from zkprov.model.errors import BusyError, StaleError
from zkprov.plan.run_state import State

RECOVER = "zkprov recover --dead zk3=fire --dead zk4=fire --dead zk5=fire"
FENCED = "after journal keep"
OTHER_MOVED = "after set-aside zk1"
FIRST_MOVED = "after set-aside zk2"
FIRST_CONFIGURED = "after configure zk2"
"""Points of the recovery. It takes the data of zk2."""


def killed_at(point: str) -> Scene:
    """Three of five hosts are switched off, and the servers of the other two are down."""
    scene = Scene("healthy 5", "crash zk1", "wait 30s", "crash zk2", "power off zk3, zk4, zk5", "wait 15s")
    scene.play(RECOVER, f"at {point}: kill")
    assert scene.fenced == ["zk1", "zk2"]
    return scene


def ends_as_stale(scene: Scene, why: str) -> str:
    """Returns the remedy."""
    error = scene.play(RECOVER).error
    assert isinstance(error, StaleError) and why in str(error), scene.last
    assert scene.acts == [] and not scene.fenced and not scene.has_unfinished_run
    return error.remedy


def test_status_names_a_recovery_that_has_left_no_fence() -> None:
    scene = killed_at(FENCED)
    for name in scene.fenced:
        scene[name].fence = None
    assert "continues the recovery, which is unfinished" in scene.play("status").text


def test_a_recovery_ends_if_the_ensemble_serves_again() -> None:
    scene = killed_at(FENCED)
    scene.play("repair", "wait 15s")
    ends_as_stale(scene, "the ensemble serves again")


def test_a_recovery_ends_if_a_destroyed_host_is_back() -> None:
    scene = killed_at(FENCED)
    scene.play("start zk3", "crash zk3")
    ends_as_stale(scene, "zk3 was confirmed as destroyed, but has data now")


@pytest.mark.parametrize("point", [FENCED, OTHER_MOVED])
def test_a_recovery_ends_if_the_chosen_disk_has_changed(point: str) -> None:
    scene = killed_at(point)
    scene["zk2"].data.snapshot = scene["zk2"].data.last.zxid + 100
    remedy = ends_as_stale(scene, "the disk of zk2 has changed")
    assert ("on zk1, and moved its data to" in remedy) is (point == OTHER_MOVED)


@pytest.mark.parametrize("point", [FENCED, OTHER_MOVED, FIRST_MOVED, FIRST_CONFIGURED])
def test_a_recovery_is_not_ended_by_its_own_changes(point: str) -> None:
    scene = killed_at(point)
    assert scene.play(RECOVER).exit_code == 0
    assert scene.stage.members() == "{1,2}"


def test_a_recovery_is_not_ended_by_a_half_moved_disk() -> None:
    scene = killed_at("before set-aside zk2")
    first = scene["zk2"]
    first.files = {path: text for path, text in first.files.items() if not path.startswith(first.host.config_dir)}
    del first.files[f"{first.host.data_dir}/myid"]
    assert scene.play(RECOVER).exit_code == 0, scene.last


@pytest.mark.parametrize("meanwhile", ["wait 1s", "power off zk2", "repair"])
def test_abort_ends_a_recovery_that_has_moved_nothing(meanwhile: str) -> None:
    scene = killed_at(FENCED)
    assert scene.play(meanwhile, "wait 15s", "abort").result.state is State.ABORTED
    assert not scene.has_unfinished_run and not scene["zk1"].fence


@pytest.mark.parametrize(
    ("point", "abort"),
    [(OTHER_MOVED, "abort"), (FIRST_CONFIGURED, "abort"), (FENCED, "abort 0a0a0a"), (FENCED, "abort --ledger-only")],
)
def test_abort_does_not_end_any_other_recovery(point: str, abort: str) -> None:
    scene = killed_at(point)
    assert isinstance(scene.play(abort).error, BusyError), scene.last
    assert scene.fenced == ["zk1", "zk2"]
