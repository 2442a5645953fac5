"""A server that was stopped during a sync loses its `currentEpoch`. Any other server keeps it."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.acted_on_host import either, host, put, remote
from tests.support.backups import SNAPSHOT, log
from tests.unit.remote.server.test_host_actions import server
from zkprov.hosts.host import Host
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.programs

__all__ = ["either", "host", "remote", "server"]
HOLDER = FenceHolder("r1")


def zxid(epoch: int) -> int:
    return epoch << 32 | 1


def snapshot_of(epoch: int, content: bytes = SNAPSHOT, suffix: str = "") -> dict[str, bytes]:
    return {f"snapshot.{zxid(epoch):x}{suffix}": content}


def log_of(*epochs: int) -> dict[str, bytes]:
    return {f"log.{zxid(epochs[0]):x}": log(*map(zxid, epochs))}


def put_data(host: InventoryHost, data: dict[str, bytes], accepted: str | None = "7", current: str = "6") -> Path:
    """Returns the path of `currentEpoch`."""
    epochs = {"acceptedEpoch": accepted, "currentEpoch": current}
    put(host.data_dir, {f"version-2/{name}": text for name, text in epochs.items() if text is not None})
    for name, content in data.items():
        file = Path(host.data_log_dir if name.startswith("log.") else host.data_dir, "version-2", name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    return Path(host.data_dir, "version-2", "currentEpoch")


@pytest.mark.parametrize("data", [snapshot_of(7), log_of(6, 7), log_of(6) | snapshot_of(7, suffix=".snappy")])
def test_only_the_outdated_file_is_removed(either: Host, host: InventoryHost, data: dict[str, bytes]) -> None:
    current = put_data(host, data)
    others = set(current.parent.iterdir()) - {current}
    either.fence.take(HOLDER)
    with pytest.raises(BusyError):
        either.data.drop_outdated_epoch(FenceHolder("r2"))

    assert either.data.drop_outdated_epoch(HOLDER) is True
    assert set(current.parent.iterdir()) == others
    assert either.data.drop_outdated_epoch(HOLDER) is False


@pytest.mark.parametrize(("accepted", "current"), [("7", "7"), ("5", "6"), (None, "6"), ("x", "6"), ("7", "-1")])
def test_other_epochs_stay(either: Host, host: InventoryHost, accepted: str | None, current: str) -> None:
    file = put_data(host, snapshot_of(7), accepted, current)
    either.fence.take(HOLDER)
    assert either.data.drop_outdated_epoch(HOLDER) is False
    assert file.read_text() == current


@pytest.mark.parametrize(
    "data",
    [
        snapshot_of(5),
        log_of(5, 6),
        snapshot_of(8),
        snapshot_of(5) | snapshot_of(7, SNAPSHOT[:50]),
        log_of(5) | snapshot_of(7, suffix=".snappy"),
    ],
)
def test_the_file_stays_unless_a_sync_wrote_newer_data(
    either: Host, host: InventoryHost, data: dict[str, bytes]
) -> None:
    file = put_data(host, data)
    either.fence.take(HOLDER)
    assert either.data.drop_outdated_epoch(HOLDER) is False
    assert file.read_text() == "6"


def test_a_running_server_keeps_the_file(either: Host, host: InventoryHost, server) -> None:
    file = put_data(host, snapshot_of(7))
    either.fence.take(HOLDER)
    server()
    with pytest.raises(NotHealthyError, match="a server is running"):
        either.data.drop_outdated_epoch(HOLDER)
    assert file.exists()
