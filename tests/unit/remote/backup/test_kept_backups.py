"""Which backups on a host count as complete, and which are removed."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.support.backups import ABOUT, LATER, NAME, Server, arguments_for, either, host, log, made, place, server
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.model.errors import BadInput, BusyError, NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.backup import actions as program
from zkprov.reports.backups import row

pytestmark = pytest.mark.programs

__all__ = ["either", "host", "server"]


def test_an_interrupted_backup_is_incomplete_and_the_next_one_removes_it(either: Host) -> None:
    backups.copy(either, NAME, "", data=False)
    (partial,) = backups.list_backups(either)
    assert (partial.name, partial.state, partial.what) == (NAME, "partial", "") and partial.size > 0
    again = "20261129T000000Z-4f1c2a"  # of the same run, taken up
    made(either, again, data=False)
    assert [(b.name, b.state) for b in backups.list_backups(either)] == [(again, "whole")]
    with pytest.raises(NotHealthyError, match="missing or incomplete"):
        backups.seal(either, NAME, ABOUT)


@pytest.mark.parametrize("what", ["sealed", "renamed", "gone"])
def test_listing_backups_while_one_is_made_gives_no_error(
    host: InventoryHost, monkeypatch: pytest.MonkeyPatch, what: str
) -> None:
    """The moment after a folder was found without its manifest cannot be timed."""
    local = LocalHost(host)
    manifest = program.manifest
    backups.copy(local, NAME, "", data=False)

    def just_before(folder: str) -> Any:
        found = manifest(folder)
        monkeypatch.setattr(program, "manifest", manifest)
        if what == "sealed":
            backups.seal(local, NAME, ABOUT)
        if what == "gone":
            backups.drop(local, NAME)
        return found

    monkeypatch.setattr(program, "manifest", just_before)
    if what == "renamed":
        walk = os.walk
        monkeypatch.setattr(os, "walk", lambda top: [(at, ds, [*fs, "myid.part"]) for at, ds, fs in walk(top)])
    expected = {"sealed": [(NAME, "whole")], "renamed": [(NAME, "partial")], "gone": []}[what]
    assert [(b.name, b.state) for b in backups.list_backups(local)] == expected


def test_a_copy_without_manifest_is_kept_for_a_while(either: Host, host: InventoryHost) -> None:
    """Somebody else's, who copies on other hosts still."""
    backups.copy(either, NAME, "", data=False)
    made(either, LATER, data=False)
    assert [(b.name, b.state) for b in backups.list_backups(either)] == [(LATER, "whole"), (NAME, "partial")]
    backups.seal(either, NAME, ABOUT)
    (place(host) / "manifest.json").rename(place(host) / "unsealed.json")
    os.utime(place(host) / "unsealed.json", (0, 0))
    made(either, "20261130T000000Z-by-hand", data=False)
    assert {b.state for b in backups.list_backups(either)} == {"whole"} and not place(host).exists()


def test_an_incomplete_copy_is_removed_by_any_later_backup(either: Host, host: InventoryHost) -> None:
    backups.copy(either, NAME, "", data=False)
    (place(host) / "unsealed.json").unlink()
    made(either, LATER, data=False)
    assert not place(host).exists()


def test_an_aborted_backup_is_removed_but_never_a_complete_one(either: Host) -> None:
    backups.drop(either, NAME)  # where there is nothing at all
    backups.copy(either, NAME, "", data=False)
    backups.drop(either, NAME)
    assert backups.list_backups(either) == ()
    made(either, LATER, data=False)
    backups.drop(either, LATER)
    assert [b.state for b in backups.list_backups(either)] == ["whole"]


def test_the_newest_backups_are_kept_and_none_is_removed_before_the_new_one_is_complete(
    host: InventoryHost, server: Server
) -> None:
    local = LocalHost(host)
    names = [f"2026112{n}T000000Z-{n}" for n in range(1, 5)]
    for name in names[:2]:
        made(local, name, data=False)
    backups.copy(local, names[2], "", data=False)
    assert {b.name for b in backups.list_backups(local) if b.state == "whole"} == set(names[:2])
    backups.seal(local, names[2], ABOUT)
    assert [b.name for b in backups.list_backups(local)] == [names[2], names[1]], "backup_keep is 2"
    (place(host, names[2]) / "manifest.json").write_text("{")
    made(local, names[3], data=False)
    assert [(b.name, b.state) for b in backups.list_backups(local)] == [
        (names[3], "whole"), (names[2], "damaged"), (names[1], "whole")
    ]  # fmt: skip


def make_as(kind: str, local: Host, name: str, server: Server) -> None:
    if kind == "of-damaged-disk":
        server.log("log.100000009", log(0x100000009))
    saved = backups.copy(local, name, "", data=kind != "config", keep_damaged=True)
    assert bool(saved.damage) == (kind == "of-damaged-disk")
    server.drop("log.100000009")
    if kind != "partial":
        backups.seal(local, name, ABOUT)
    snapshot = place(local.host, name) / "data/version-2/snapshot.100000005"
    if kind == "changed":
        snapshot.write_bytes(snapshot.read_bytes()[::-1])
    if kind == "lost-file":
        snapshot.unlink()


@pytest.mark.parametrize(
    ("keep", "kinds", "kept"),
    [
        (2, "data config config config", {0, 2, 3}),
        (1, "data config config", {0, 2}),
        (2, "data data config config", {1, 2, 3}),
        (2, "data config config data", {2, 3}),
        (1, "data data", {1}),
        (2, "data of-damaged-disk of-damaged-disk of-damaged-disk", {0, 2, 3}),
        (1, "data partial config", {0, 1, 2}),
        (2, "data changed config config", {0, 2, 3}),
        (2, "data lost-file config", {0, 1, 2}),
    ],
)
def test_the_newest_backup_with_intact_data_stays(
    host: InventoryHost, server: Server, keep: int, kinds: str, kept: set[int]
) -> None:
    local = LocalHost(msgspec.structs.replace(host, backup_keep=keep))
    for number, kind in enumerate(kinds.split()):
        make_as(kind, local, f"20261120T000000Z-{number}", server)
    assert {int(backup.name[-1]) for backup in backups.list_backups(local)} == kept


def test_a_resumed_run_that_seals_its_backup_again_keeps_newer_data(host: InventoryHost, server: Server) -> None:
    made(LocalHost(host), NAME)
    made(LocalHost(host), LATER)
    backups.seal(LocalHost(msgspec.structs.replace(host, backup_keep=1)), NAME, ABOUT)
    assert place(host, LATER).exists()


def test_the_backups_made_last_are_kept_even_if_the_clock_was_set_back(either: Host) -> None:
    """`backup_keep` is 2."""
    ahead = [f"2030112{n}T000000Z-{n}" for n in (1, 2)]
    back = [f"2026112{n}T000000Z-{n}" for n in (3, 2, 1)]
    for name in ahead:
        made(either, name, data=False)
    made(either, back[0], data=False)
    assert {b.name for b in backups.list_backups(either)} == {ahead[1], back[0]}
    for name in back[1:]:
        made(either, name, data=False)
    assert {b.name for b in backups.list_backups(either)} == set(back[1:])


def test_backups_of_another_server_in_the_same_folder_are_left_alone(
    host: InventoryHost, server: Server, tmp_path: Path
) -> None:
    folders = {f"{kind}_dir": str(tmp_path / "zk9" / kind) for kind in ("config", "data", "data_log", "log")}
    Server(tmp_path / "zk9")
    other = LocalHost(InventoryHost(name="zk9", address="127.0.0.1", backup_dir=host.backups, **folders))  # type: ignore[arg-type]
    made(other, "20260101T000000Z-other", data=False)
    for number in range(1, 4):
        made(LocalHost(host), f"2026112{number}T000000Z-{number}", data=False)
    assert len(backups.list_backups(LocalHost(host))) == 2, "backup_keep is 2"
    assert [b.name for b in backups.list_backups(other)] == ["20260101T000000Z-other"]


def test_hosts_with_the_same_paths_that_share_a_folder_keep_their_own_backups(
    host: InventoryHost, server: Server
) -> None:
    """Two ensembles may mount one folder, and have their files at the same place."""
    other = LocalHost(msgspec.structs.replace(host, name="test-zk1"))
    made(other, "20260101T000000Z-other", data=False)
    for number in range(1, 4):
        made(LocalHost(host), f"2026112{number}T000000Z-{number}", data=False)
    assert [b.name for b in backups.list_backups(other)] == ["20260101T000000Z-other"]
    assert len(backups.list_backups(LocalHost(host))) == 2


def test_a_backup_that_is_completed_during_the_wait_for_the_lock_stays(
    host: InventoryHost, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    local = LocalHost(host)
    alone = program.locked
    backups.copy(local, NAME, "", data=True)

    def waits(folder: str) -> Any:
        monkeypatch.setattr(program, "locked", alone)
        backups.seal(local, NAME, ABOUT)
        return alone(folder)

    monkeypatch.setattr(program, "locked", waits)
    backups.copy(local, NAME, "", data=True)
    assert [(b.state, b.data) for b in backups.list_backups(local)] == [("whole", True)]
    assert not backups.damaged_files(local, NAME)


def test_a_copy_of_another_server_with_the_same_name_is_not_removed(either: Host) -> None:
    """By hand a name may be given twice; neither call knows the other."""
    backups.copy(either, LATER, "", data=False)
    with pytest.raises(BusyError, match="exists and is incomplete"):
        backups.copy(either, LATER, "", data=False)
    assert backups.seal(either, LATER, ABOUT).state == "whole"


@pytest.mark.parametrize("folders", ["its own", "named alike"])
@pytest.mark.parametrize("first_is", ["copied", "sealed"])
def test_a_backup_folder_that_hosts_share_is_reported(
    host: InventoryHost, server: Server, tmp_path: Path, folders: str, first_is: str
) -> None:
    """A mount of several machines, where each part of one backup has the same name."""
    second = msgspec.structs.replace(host, name="zk2", backup_dir=host.backups)
    if folders == "its own":
        Server(tmp_path / "zk2")
        own = {f"{kind}_dir": str(tmp_path / "zk2" / kind) for kind in ("config", "data", "data_log")}
        second = msgspec.structs.replace(second, **own)
    backups.copy(LocalHost(host), NAME, "4f1c2a", data=True)
    if first_is == "sealed":
        backups.seal(LocalHost(host), NAME, ABOUT)
    for act in (lambda h: backups.copy(h, NAME, "4f1c2a", data=False), lambda h: backups.seal(h, NAME, ABOUT)):
        with pytest.raises(NotHealthyError, match=r"zk2: .* is a backup of another server, zk1 \(") as told:
            act(LocalHost(second))
        assert told.value.remedy == "give each host a zkprov_backup_dir of its own"
    assert backups.seal(LocalHost(host), NAME, ABOUT).data
    assert not backups.damaged_files(LocalHost(host), NAME)


def test_unrelated_files_in_the_backup_folder_are_left_alone(host: InventoryHost, server: Server) -> None:
    (Path(host.backups) / "mine").mkdir(parents=True, mode=0o700)
    Path(host.backups).chmod(0o700)
    made(LocalHost(host), data=False)
    assert [b.name for b in backups.list_backups(LocalHost(host))] == [NAME] and (Path(host.backups) / "mine").is_dir()


@pytest.mark.parametrize(
    ("damage", "said"),
    [
        (lambda f: (f / "data/myid").unlink(), "data/myid is missing"),
        (lambda f: (f / "data/myid").write_text("2\n"), "data/myid has changed since the backup"),
        (
            lambda f: (f / "config/zoo.cfg").write_text(""),
            "config/zoo.cfg has changed since the backup: 0 bytes instead of",
        ),
    ],
)
def test_damaged_files_of_a_backup_are_named(either: Host, host: InventoryHost, damage: Any, said: str) -> None:
    made(either, data=False)
    damage(place(host))
    (told,) = backups.damaged_files(either, NAME)
    assert told.startswith(said)


@pytest.mark.parametrize(
    ("damage", "state"),
    [(lambda _: None, "whole"), (Path.unlink, "damaged"), (lambda path: os.truncate(path, 10), "damaged")],
    ids=["untouched", "deleted", "truncated"],
)
def test_a_backup_is_listed_as_whole_only_with_all_its_files(
    either: Host, host: InventoryHost, damage: Any, state: str
) -> None:
    made(LocalHost(host))
    damage(next(place(host).rglob("log.*")))
    (listed,) = backups.list_backups(either)
    assert row(listed).state == state


def test_a_manifest_of_a_newer_zkprov(host: InventoryHost, server: Server) -> None:
    made(LocalHost(host), data=False)
    file = place(host) / "manifest.json"
    file.write_text(json.dumps({**json.loads(file.read_text()), "format": 2}))
    with pytest.raises(BadInput, match="its format is 2, but this version of zkprov reads only 1"):
        backups.list_backups(LocalHost(host))


def test_a_copy_that_begins_after_its_backup_was_aborted_copies_nothing(host: InventoryHost, server: Server) -> None:
    """A play that is ended here may have its program about to begin on the host."""
    given = {"name": NAME, "run": "r1", "data": True}
    arguments = arguments_for(host, "copy", **{**given, "name": "20270115T080000Z-before"})
    assert program.answer(arguments)
    arguments = arguments_for(host, "drop", **{"name": NAME, "late": True})
    program.answer(arguments)
    arguments = arguments_for(host, "copy", **given)
    assert "was aborted" in str(program.answer(arguments))
    assert not (Path(host.backups) / NAME).exists()
