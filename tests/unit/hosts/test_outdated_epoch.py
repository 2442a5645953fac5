"""A server that was stopped during a sync loses its `currentEpoch`. Any other server keeps it."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.acted_on_host import either, host, put, remote
from zkprov.hosts.host import Host
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError
from zkprov.model.inventory.hosts import InventoryHost

__all__ = ["either", "host", "remote"]
HOLDER = FenceHolder("r1")


def put_epochs(host: InventoryHost, accepted: str | None, current: str) -> Path:
    """Returns the path of `currentEpoch`."""
    files = {"acceptedEpoch": accepted, "currentEpoch": current, "snapshot.200000004": "data"}
    put(host.data_dir, {f"version-2/{name}": text for name, text in files.items() if text is not None})
    return Path(host.data_dir, "version-2", "currentEpoch")


def test_only_the_outdated_file_is_removed(either: Host, host: InventoryHost) -> None:
    current = put_epochs(host, accepted="10", current="9")
    either.fence.take(HOLDER)
    with pytest.raises(BusyError):
        either.data.drop_outdated_epoch(FenceHolder("r2"))

    assert either.data.drop_outdated_epoch(HOLDER) is True
    assert {file.name for file in current.parent.iterdir()} == {"acceptedEpoch", "snapshot.200000004"}
    assert either.data.drop_outdated_epoch(HOLDER) is False


@pytest.mark.parametrize(("accepted", "current"), [("2", "2"), ("1", "2"), (None, "1"), ("x", "1"), ("2", "-1")])
def test_other_epochs_stay(either: Host, host: InventoryHost, accepted: str | None, current: str) -> None:
    file = put_epochs(host, accepted, current)
    either.fence.take(HOLDER)
    assert either.data.drop_outdated_epoch(HOLDER) is False
    assert file.read_text() == current
