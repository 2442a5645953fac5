"""A backup reaches the host that restores it, from that host or from a folder of this machine."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.support import zookeeper_files as zk
from tests.support.backups import NAME, Server, either, host, made, server
from zkprov.hosts import backup_copies, backups
from zkprov.hosts.backup_copies import BackupCopy, drop_received, fetched_backups
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import HistoryIdentity

pytestmark = pytest.mark.programs

__all__ = ["either", "host", "server"]


@pytest.fixture
def part(host: InventoryHost, server: Server, tmp_path: Path) -> Path:
    """One host's part of a backup, where `backup fetch` writes it."""
    made(LocalHost(host))
    folder = tmp_path / "fetched" / NAME / "zk1"
    folder.parent.mkdir(mode=0o700, parents=True)
    backups.fetch(LocalHost(host), NAME, folder)
    return folder


def test_a_fetched_backup_is_sent_in_pieces_and_restored_with_a_higher_epoch(
    either: Host, part: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(backup_copies, "PIECE", 1000)
    for _ in range(2):  # as after an interruption
        BackupCopy(NAME, str(part)).send(LocalHost(either.host), lambda _: None)
    received = BackupCopy.received_by(either, NAME)
    assert received.damaged_files() == ()
    assert [backup.name for backup in backups.list_backups(either)] == [NAME], "the copy is no further backup"

    data = Path(either.host.data_dir, "version-2")
    for folder in {data, Path(either.host.data_log_dir, "version-2")}:
        shutil.rmtree(folder)
    received.restore(41)
    assert (data / "acceptedEpoch").read_text() == "41"
    assert backups.read_data_extent(either).zxid == 0x100000007
    drop_received(either)
    assert not Path(received.folder).exists()


def test_a_fetched_backup_is_found_from_each_of_its_folders(part: Path) -> None:
    for folder in (part, part.parent, part.parent.parent):
        assert {path: about.name for path, about in fetched_backups(folder).items()} == {part: NAME}
    with pytest.raises(BadInput, match="no folder"):
        fetched_backups(part / "missing")


@pytest.mark.parametrize("ending", ["", ".gz", ".snappy"])
@pytest.mark.parametrize("has_torn_snapshot", [False, True])
def test_the_ensemble_of_a_backup_is_read_however_it_is_compressed(
    either: Host, server: Server, ending: str, has_torn_snapshot: bool
) -> None:
    nodes = [zk.node("/app", bytes(30_000)), zk.node("/zkprov"), zk.node("/zkprov/ensemble", czxid=3, ctime=7000)]
    snapshot = zk.packed(zk.snapshot(nodes), ending)
    server.drop("snapshot.0", "snapshot.100000005", "log.100000001")
    server.snapshot(f"snapshot.100000005{ending}", snapshot)
    if has_torn_snapshot:
        server.snapshot(f"snapshot.100000006{ending}", snapshot[: len(snapshot) // 2])
    failed = zk.multi(zk.delete("/zkprov/ensemble"), zk.error())
    server.log("log.100000006", zk.log(zk.body(0x100000006, failed)))
    made(LocalHost(either.host))

    copy = BackupCopy.made_on(either, NAME)
    assert copy.content(copy.about()).identity == HistoryIdentity("/zkprov/ensemble", 3, 7000)


def test_a_changed_file_is_reported_before_anything_is_parsed(part: Path) -> None:
    (part / "config" / "zoo.cfg").write_bytes(b"\xff\\u")
    copy = BackupCopy(NAME, str(part))
    assert "config/zoo.cfg has changed" in copy.content(copy.about()).damaged[0]


@pytest.mark.parametrize("text", ["", "[]", '{"files": [], "size": "large"}', '{"files": [], "format": 2}'])
def test_an_invalid_manifest_is_bad_input(part: Path, text: str) -> None:
    (part / "manifest.json").write_text(text)
    with pytest.raises(BadInput):
        fetched_backups(part)
