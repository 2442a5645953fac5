"""The search for data that a rebuild has moved aside, on real folders."""

from __future__ import annotations

from pathlib import Path

import pytest

from zkprov.hosts.paths import possible_places_aside
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.backup.disk_files import answer
from zkprov.remote.server.data_folders import set_aside


@pytest.mark.parametrize("data_dir", ["zk", "zk/data"], ids=["own folder", "within the configuration"])
@pytest.mark.parametrize("is_mount", [False, True])
@pytest.mark.parametrize(
    ("label", "has_data", "is_found"),
    [("recovered-1", True, True), ("recovered-1", False, False), ("set-aside-1", True, False)],
)
def test_finds_only_the_data_of_a_rebuild(tmp_path: Path, data_dir, is_mount, label, has_data, is_found):
    outer, data = str(tmp_path / "zk"), tmp_path / data_dir
    (data / "version-2").mkdir(parents=True)
    if has_data:
        (data / "version-2/snapshot.0").touch()
    set_aside([outer], label, lambda path: is_mount and path == outer)

    host = InventoryHost("zk1", "zk1", config_dir=outer, data_dir=str(data), data_log_dir=str(data))
    patterns = possible_places_aside(host, "recovered-*")
    found = answer({"act": "moved_data", "data_dir": host.data_dir, "patterns": patterns})["ok"]
    assert found == [possible_places_aside(host, label)[is_mount]] * is_found
