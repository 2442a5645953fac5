"""Servers are added, restarted and removed on systemd hosts, while the ensemble has data and many clients."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from tests.hosts.operator import QUICK, Operator
from tests.real.busy import FORCE_SNAPSHOTS, SnapshotSyncs, assert_nothing_lost, leader_among, synced_under_writes
from tests.real.driver import mode
from zkprov.lab.busy.background import BackgroundLoad
from zkprov.lab.busy.client import LoadAccess
from zkprov.lab.busy.fill import fill
from zkprov.lab.busy.sizes import Data, Load
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
LOAD = Load(writes_per_s=200, sessions=100)


@pytest.mark.always
@pytest.mark.changes("bootstrap", "add", "restart", "remove")
@pytest.mark.timeout(600)
def test_add_restart_and_remove(operator: Callable[[int], Operator], request: pytest.FixtureRequest) -> None:
    data = Data(200_000 if request.config.getoption("--whole") else 50_000)
    made = operator(4)
    made.variables |= {
        "zkprov_heap": f"{data.heap_mb}m",
        "zkprov_settings": {**FORCE_SNAPSHOTS, "maxClientCnxns": "0"},
    }
    made.of(3)("bootstrap", *QUICK, timeout_s=300).expect(0)
    zkprov = made.of(4)
    hosts = made.hosts()
    endpoints = {number: (host.client.host, host.client.port) for number, host in enumerate(hosts, 1)}
    access = LoadAccess(endpoints, members=(1, 2, 3))
    load = BackgroundLoad(made.folder / "load")

    def process_of(host: InventoryHost) -> str:
        return made.machines[host.name].shell("systemctl show --property MainPID zookeeper")

    @contextmanager
    def busy_change() -> Iterator[None]:
        with synced_under_writes(load, SnapshotSyncs(hosts, process_of)):
            yield
        zkprov("check", "--timeout", "10").expect(0)
        assert_nothing_lost(load.report(access))

    fill(access, data)
    request.addfinalizer(load.stop)
    load.start(access, LOAD)
    with busy_change():
        zkprov("add-node", "zk4", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3,4}")
    with busy_change():
        zkprov("restart", *QUICK, timeout_s=300).expect(0)
    leader = leader_among(hosts)
    with busy_change():
        zkprov("remove-node", leader.name, *QUICK, timeout_s=300).expect(0)
    assert not mode(leader)
    load.stop()
    report = load.report(access)
    assert_nothing_lost(report)
    assert len(report.compared) == 3
