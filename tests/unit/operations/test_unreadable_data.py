"""Data that was moved aside does not count as gone if zkprov cannot list it."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.support.acted_on_host import host
from tests.support.fake_ensemble import fake_ensemble, inventory_of
from zkprov.hosts.local.host import LocalHost
from zkprov.model.errors import NotHealthyError
from zkprov.operations.heal.set_aside_disks import SetAsideDisk, _find_disk
from zkprov.operations.recover.request import has_data_aside

__all__ = ["host"]
LABEL = "old"


def link_data(folder: str) -> None:
    Path(folder).mkdir(parents=True)
    Path(folder, "version-2").symlink_to("../larger-disk")


def test_a_recovery_does_not_take_it_for_lost(host) -> None:
    assert not has_data_aside(LocalHost(host), LABEL)
    link_data(f"{host.data_dir}.{LABEL}")
    with pytest.raises(NotHealthyError, match="is a link"):
        has_data_aside(LocalHost(host), LABEL)


def test_an_aborted_repair_still_names_it(host) -> None:
    local = replace(host, connection="local")
    ensemble = fake_ensemble(inventory_of(local), make_host=lambda _: LocalHost(host))
    disk = SetAsideDisk(host=host.name, side="B", data=f"{host.data_dir}.{LABEL}", log="", local=True)
    assert _find_disk(ensemble, disk, LABEL) is None
    link_data(disk.data)
    assert _find_disk(ensemble, disk, LABEL) == disk
