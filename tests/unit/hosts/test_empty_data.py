"""Only the folders `version-2` of a member are moved aside, and a missing myid is written."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.support.acted_on_host import either, host, put, remote
from zkprov.hosts.host import Host
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.files import LocalFiles
from zkprov.remote.backup.files import SNAPSHOT, with_zxids
from zkprov.remote.files.history import history_at
from zkprov.remote.read.answer_budget import AnswerBudget
from zkprov.remote.read.host_facts import record
from zkprov.remote.read.server_error import cause_in
from zkprov.remote.server import data_folders

pytestmark = pytest.mark.programs

__all__ = ["either", "host", "remote"]
HOLDER = FenceHolder("r1")


def put_data(host: InventoryHost) -> None:
    put(host.data_dir, {"version-2/snapshot.1": "tree", "myid": "4"})
    put(host.data_log_dir, {"version-2/log.1": "writes"})


def test_moves_the_data_and_keeps_myid(either: Host, host: InventoryHost) -> None:
    put_data(host)
    Path(host.data_dir, "version-2").chmod(0o750)
    either.fence.take(HOLDER)
    with pytest.raises(BusyError):
        either.data.empty("one", 4, FenceHolder("r2"))

    places = either.data.empty("one", 4, HOLDER)
    assert Path(places[0], "version-2/snapshot.1").read_text() == "tree"
    assert Path(places[-1], "version-2/log.1").read_text() == "writes"
    assert Path(host.data_dir, "myid").read_text() == "4"
    assert Path(host.data_dir, "version-2").stat().st_mode & 0o777 == 0o750
    assert not either.data.has_content()
    assert either.data.empty("one", 4, HOLDER) == []

    put_data(host)
    with pytest.raises(NotHealthyError, match="both"):
        either.data.empty("one", 4, HOLDER)


def test_writes_myid_on_a_new_disk(either: Host, host: InventoryHost) -> None:
    either.fence.take(HOLDER)
    assert either.data.empty("one", 4, HOLDER) == []
    assert Path(host.data_dir, "myid").read_text() == "4\n"


def test_moves_nothing_if_a_folder_is_a_link(either: Host, host: InventoryHost, tmp_path: Path) -> None:
    put_data(host)
    logs = Path(host.data_log_dir, "version-2")
    logs.symlink_to(logs.rename(tmp_path / "other-disk"))
    either.fence.take(HOLDER)
    with pytest.raises(NotHealthyError, match="is a link"):
        either.data.empty("one", 4, HOLDER)
    assert Path(host.data_dir, "version-2/snapshot.1").exists()


def test_a_crash_leaves_no_snapshot_without_its_logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    put(str(tmp_path), {"data/version-2/snapshot.1": "tree", "logs/version-2/log.1": "writes"})
    monkeypatch.setattr(data_folders, "sync_folder", Mock(side_effect=SystemExit))
    with pytest.raises(SystemExit):
        data_folders.empty_data([f"{tmp_path}/data", f"{tmp_path}/logs"], "one", 4, bars_vote=False, user="")
    assert [path.name for path in tmp_path.glob("*/version-2/*")] == ["log.1"]


def test_the_vote_barrier_stays_until_the_server_has_joined(either: Host, host: InventoryHost) -> None:
    version = Path(host.data_dir, "version-2")
    put(str(version), {"snapshot.0": "an empty tree"})
    either.fence.take(HOLDER)
    assert either.data.empty("one", 4, HOLDER, bars_vote=True)
    assert not either.data.empty("one", 4, HOLDER, bars_vote=True)

    put(str(version), {"currentEpoch": "-1", "snapshot.200000005": "a half"})
    either.data.mark_disk()
    assert len(list(version.glob("snapshot.0*/README"))) == 3

    put(str(version), {"currentEpoch": "2"})
    either.data.mark_disk()
    assert [path.name for path in version.glob("snapshot.*")] == ["snapshot.200000005"]


def test_the_vote_barrier_is_no_data(either: Host, host: InventoryHost) -> None:
    version = f"{host.data_dir}/version-2"
    either.fence.take(HOLDER)
    either.data.add_vote_barrier(HOLDER)
    assert Path(version, "snapshot.0").is_dir()
    assert not either.data.has_content()
    assert not LocalFiles().filled(Path(version), "")
    assert not record(version, AnswerBudget(100, left=100))["filled"]
    assert history_at(version, version, read_log=True) == {"snapshots": [], "logs": []}
    assert not with_zxids(SNAPSHOT, version)


def test_a_real_first_snapshot_is_no_barrier(either: Host, host: InventoryHost) -> None:
    put(host.data_dir, {"version-2/snapshot.0": "an empty tree", "version-2/currentEpoch": "1"})
    either.data.mark_disk()
    assert Path(host.data_dir, "version-2/snapshot.0").is_file()


@pytest.mark.parametrize("entry", ["WARN invalid snapshot /d/snapshot.0", "ERROR Unable to open file snapshot.0.gz"])
def test_a_skipped_barrier_is_no_cause_of_a_failure(entry: str) -> None:
    assert cause_in(f"10:00:00 {entry}\njava.io.FileNotFoundException: /d/snapshot.0 (Is a directory)") is None
