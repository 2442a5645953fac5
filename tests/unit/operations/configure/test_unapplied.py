"""The advice for a value that has no effect names the file that decides it."""

from __future__ import annotations

import pytest

from zkprov.model.host.installed import Installed, InstalledUnit, RunningDifferences
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.configure.unapplied import unapplied_start
from zkprov.remote.files.start_paths import drop_in_path, flags_drop_in_path

UNIT = "/lib/systemd/system/zookeeper.service"
WITH_FLAGS = flags_drop_in_path("zookeeper")


@pytest.mark.parametrize(
    ("drop_ins", "file"),
    [((), UNIT), ((drop_in_path("zookeeper"),), UNIT), ((drop_in_path("zookeeper"), WITH_FLAGS), WITH_FLAGS)],
)
def test_the_drop_in_with_the_members_flags_is_named_instead_of_the_unit(drop_ins: tuple[str, ...], file: str) -> None:
    running = RunningDifferences(flags=("-Xmx2g",), heap="1g")
    there = Installed({}, unit=InstalledUnit(UNIT, drop_ins=drop_ins), running=running)
    (unapplied,) = unapplied_start(InventoryHost("zk4", "zk4", heap="2g"), there, (), writes_unit=False)
    assert (unapplied.variable, unapplied.place.partition(",")[0]) == ("zkprov_heap", file)
