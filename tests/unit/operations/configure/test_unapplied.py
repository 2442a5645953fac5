"""The advice for a value that is not in force names the file that decides it."""

from __future__ import annotations

import pytest

from zkprov.model.host.installed import Installed, InstalledUnit, RunningDifferences, UnitFlags
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.configure.unapplied import unapplied_start
from zkprov.remote.files.start_paths import drop_in_path, flags_drop_in_path

UNIT = "/lib/systemd/system/zookeeper.service"
OWN = "/etc/systemd/system/zookeeper.service.d/zz.conf"
WITH_FLAGS = flags_drop_in_path("zookeeper")


@pytest.mark.parametrize(
    ("drop_ins", "writes_unit", "given", "place"),
    [
        ((), False, (), UNIT),
        ((drop_in_path("zookeeper"), WITH_FLAGS), False, (), UNIT),
        ((WITH_FLAGS, OWN), False, (), f"{UNIT}, {OWN}"),
        ((WITH_FLAGS,), False, ("-Xmx2g",), UNIT),
        ((WITH_FLAGS,), True, (), WITH_FLAGS),
    ],
)
def test_the_file_that_decides_the_heap_is_named(
    drop_ins: tuple[str, ...], writes_unit: bool, given: tuple[str, ...], place: str
) -> None:
    running = RunningDifferences(flags=("-Xmx2g",), heap="1g")
    there = Installed(
        {}, unit=InstalledUnit(UNIT, drop_ins=drop_ins), running=running, unit_flags=UnitFlags(given=given)
    )
    (unapplied,) = unapplied_start(InventoryHost("zk4", "zk4", heap="2g"), there, (), writes_unit=writes_unit)
    assert (unapplied.variable, unapplied.place.partition(", or a file")[0]) == ("zkprov_heap", place)
