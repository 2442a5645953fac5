"""A backup on several hosts is sealed on all of them or on none, and names the members without one."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.acted_on_host import before_each_act
from tests.support.backed_up_ensemble import Here, make, room
from tests.support.surveys import ZXID, disk_of, healthy, members
from zkprov.hosts import backups
from zkprov.hosts.acts.backup import DropBackup, ReadExtent, SealBackup
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.survey.facts import Fact, FactOutcome

__all__ = ["room"]


def test_backs_up_every_host_and_the_data_of_one(tmp_path: Path) -> None:
    world = Here(tmp_path, healthy(3), 4)
    made = make(world, leaving=frozenset({1}))
    assert [(b.host, b.server, b.data) for b in made.backups] == [
        ("zk1", 1, False),
        ("zk2", 2, True),
        ("zk3", 3, False),
    ]
    assert str(made).startswith(
        "20270115T080000Z-4f1c2a: configs and epochs of zk1, zk2, zk3, data of zk2 up to 0x7000004a1 ("
    )
    data = made.data
    assert data is not None and len(data.looks) == 2 and data.digests and (data.by, data.run) == ("op@host", "4f1c2a")
    assert world.hooked == [("before", "zk2"), ("after", "zk2")], "only around the copy of the data, as over SSH"
    assert backups.list_backups(world.host("zk4")) == (), "it is no member"


@pytest.mark.parametrize("failing", ["zk1", "zk2"])
def test_a_failure_on_one_host_leaves_no_backup_on_any(tmp_path: Path, failing: str) -> None:
    """`zk1` has the data, `zk2` the configs alone."""
    world = Here(tmp_path, healthy(3), 3)
    folder = Path(world.host(failing).host.backups)
    folder.mkdir()
    folder.chmod(0o777)
    with pytest.raises(NotHealthyError, match=f"{failing}: other users can write to"):
        make(world)
    assert not any(backups.list_backups(world.host(name)) for name in ("zk1", "zk2", "zk3") if name != failing)
    assert not list(folder.glob("[0-9]*"))


def test_a_disk_whose_newest_log_was_deleted_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zkprov.operations.backup.steps.LOGGED_S", -1)
    world = Here(tmp_path, healthy(3), 3)
    (tmp_path / f"zk1/data_log/version-2/log.{ZXID:x}").unlink()
    with pytest.raises(NotHealthyError, match="its disk ends at 0x7000004a0, but the server has 0x7000004a1"):
        make(world)
    assert not any(backups.list_backups(world.host(name)) for name in ("zk1", "zk2", "zk3"))


def test_a_disk_that_logs_late_is_copied_again(tmp_path: Path) -> None:
    world = Here(tmp_path, healthy(3), 3)
    newest = tmp_path / f"zk1/data_log/version-2/log.{ZXID:x}"
    unwritten = newest.rename(tmp_path / "unwritten")

    def catch_up(act: object) -> None:
        if isinstance(act, ReadExtent):
            unwritten.rename(newest)

    plain = world.host
    world.host = lambda name: before_each_act(plain(name), catch_up)  # type: ignore[method-assign]
    assert make(world, run="").data.zxid == ZXID


def failing_at(host: Host, kinds: tuple[type, ...], error: Exception) -> Host:
    def fail(act: object) -> None:
        if isinstance(act, kinds):
            raise error

    return before_each_act(host, fail)


def test_unsealed_parts_are_removed_and_complete_ones_are_named(tmp_path: Path) -> None:
    full = NotHealthyError("no space left on the disk", place="zk2")
    world = Here(tmp_path, healthy(3), 3)
    plain = world.host
    world.host = lambda name: (
        failing_at(LocalHost(plain(name).host), (SealBackup,), full) if name == "zk2" else plain(name)
    )  # type: ignore[method-assign]
    with pytest.raises(
        NotHealthyError, match=r"zk2: no space left on the disk; 20270115T080000Z-4f1c2a is complete on zk1, zk3"
    ):
        make(world)
    assert backups.list_backups(world.host("zk2")) == ()


def test_a_host_that_is_lost_before_its_copy_is_sealed_is_named(tmp_path: Path) -> None:
    lost = UnreachableError("no answer in time", outcome=FactOutcome.TIMEOUT, place="zk2")
    world = Here(tmp_path, healthy(3), 3)
    plain = world.host
    world.host = lambda name: (
        failing_at(LocalHost(plain(name).host), (SealBackup, DropBackup), lost) if name == "zk2" else plain(name)
    )  # type: ignore[method-assign]
    with pytest.raises(
        NotHealthyError,
        match=r"zk2: no answer in time; .*unknown whether a part of 20270115T080000Z-4f1c2a remains on zk2",
    ):
        make(world)


def test_two_machines_may_make_one_in_the_same_second(tmp_path: Path) -> None:
    world = Here(tmp_path, healthy(3), 3)
    first, second = (make(world, run="") for _ in range(2))
    assert first.name != second.name and first.name.startswith("20270115T080000Z-by-hand-")
    for name in ("zk1", "zk2", "zk3"):
        assert {(b.name, b.state) for b in backups.list_backups(world.host(name))} == {
            (first.name, "whole"), (second.name, "whole")
        }  # fmt: skip


def test_an_unreachable_member_that_is_down_is_reported_as_missing(tmp_path: Path) -> None:
    made = healthy(3).down(2).having(2, disk=Fact("disk", FactOutcome.TIMEOUT, detail="no answer in time"))
    world = Here(tmp_path, made, 3)
    found = make(world)
    assert [b.host for b in found.backups] == ["zk1", "zk3"]
    assert "; no backup of zk2: disk: no answer in time" in str(found)


def test_a_member_that_is_down_is_backed_up_if_its_host_answers(tmp_path: Path) -> None:
    live = members((1, 2, 3))
    world = Here(tmp_path, healthy(3).down(2).having(2, disk=disk_of(2, live, active=False)), 3)
    assert [b.host for b in make(world).backups] == ["zk1", "zk2", "zk3"]


def test_a_member_outside_the_inventory_is_reported_as_missing(tmp_path: Path) -> None:
    world = Here(tmp_path, healthy(3), 2)
    assert "; no backup of server 3: not a host of the inventory" in str(make(world))
