"""Adopted hosts get a backup while clients write, and while a removed server still runs."""

from __future__ import annotations

import re

import pytest

from tests.hosts.layouts import started_by
from tests.hosts.operator import QUICK
from tests.hosts.test_copies import adopted, await_writes
from tests.hosts.test_way_out import LONG_S
from tests.hosts.years import Years
from tests.real.driver import Load, client, mode, wait_for

__all__ = ["adopted"]
pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]


def test_a_restore_ends_well_beside_a_removed_server(adopted: Years) -> None:
    old = adopted
    first, second, removed = old.hosts[:3]
    machines = old.made.machines
    zoo_cfg = old.made.host(1).zoo_cfg
    machines["zk3"].power_cut()
    wait_for(lambda: {mode(first), mode(second)} == {"leader", "follower"}, 120, "a leader")
    old.zkprov("replace-node", "zk3", "zk4", *QUICK, timeout_s=LONG_S).expect(0)
    machines["zk3"].power_on()
    wait_for(lambda: mode(removed), 180, "the removed server serves")

    with client(first) as session:
        session.create("/saved")
    with Load([second], per_s=10) as load:
        await_writes(load)
        backup = re.search(r"\w+-by-hand-\w+", old.zkprov("backup", "create", timeout_s=LONG_S).expect(0).said)[0]
        with client(first) as session:
            session.delete("/saved")
        # only its unit shows the heap of a stopped server
        machines["zk1"].shell(f"systemctl stop zookeeper; echo maxSessionTimeout=54321 >> {zoo_cfg}")
        old.layout.add_flag(machines["zk1"], "-Xmx136m")
        wait_for(lambda: "leader" in (mode(second), mode(old.hosts[3])), 120, "a leader")
        restored = old.zkprov("backup", "restore", backup, *QUICK, timeout_s=LONG_S)
        restored.expect(0, "zk3: data moved to", "{1,2}", "add-node zk4 --wait")
        await_writes(load)

    assert mode(first) == "leader" and not mode(removed)
    with client(second) as session:
        assert session.exists("/saved")
    assert "-Xmx136m" in started_by(machines["zk1"]), restored
    machines["zk1"].shell(f"grep -x maxSessionTimeout=54321 {zoo_cfg}")
    old.zkprov("status").expect(0, "SAFE")
