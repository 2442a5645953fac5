"""`check` names what will lose data or keep a server down, and its advice ends each warning."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN, SAMPLE, started_by, write
from tests.hosts.machines import Machines
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
MANUAL = Path(__file__).parents[2] / "docs/watch/status.md"


def warnings_of(old: Years) -> list[str]:
    gates = old.zkprov("check", "--timeout", "20", "--output", "json", timeout_s=300).expect(0).json["gates"]
    return [line for gate in gates if gate["gate"] not in ("release", "ledger rights") for line in gate["warnings"]]


def test_the_sample_setup_is_warned_of_its_folder_and_of_a_boot(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, SAMPLE, known=("3.8.6",))
    folder, boot = warnings_of(old)
    assert folder.startswith("zk1, zk2, zk3: a boot empties /tmp/zookeeper")
    assert boot.startswith("zk1, zk2, zk3: stays down after a boot")

    write(old.machines[0], "/etc/rc.local", f"#!/bin/sh\n{SAMPLE.home}/bin/zkServer.sh start\n")
    file = tmp_path / "zk.prom"
    old.zkprov("check", "--timeout", "20", "--metrics-file", str(file)).expect(0, " zk2, zk3: stays down")
    assert re.findall(r'hazard\{.*kind="(.*)"\} 1', file.read_text()) == ["no-start-at-boot", "volatile-folder"]
    drift = old.zkprov("plan", "configure", "--timeout", "20", "--output", "json").expect(0).json["drift"]
    assert [host["unapplied"] for host in drift["hosts"]] == [[], [], []]


def test_debians_package_is_warned_until_it_returns_by_itself(make_machines: MakeMachines, tmp_path: Path) -> None:
    def with_standalone_snapshots(*arguments: int, **options: object) -> Machines:
        """The first leader then has an empty /zookeeper/config."""
        machines = make_machines(*arguments, **options)
        hosts = [InventoryHost(machine.name, machine.address) for machine in machines]
        wait_for(lambda: all(mode(host) == "standalone" for host in hosts), 120, "the package's servers")
        return machines

    old = Years(with_standalone_snapshots, tmp_path, DEBIAN, known=("3.8.6",))
    zk1, zk2, _ = old.machines
    servers = old.zkprov("status", "--timeout", "20", "--output", "json").json["servers"]
    assert [server["mode"] for server in servers if server["config_version"] is None] == ["leader"]
    zk1.shell("systemctl disable zookeeper")
    old.zkprov(*ADOPT, timeout_s=900).expect(0, "zk1: stays down after a boot", "stays down after a crash")

    boot, _ = warnings_of(old)
    zk1.shell(boot.split("`")[1])
    [drop_in] = re.findall(r"(?s)```ini\n(.*?)```", MANUAL.read_text())
    write(zk1, "/etc/systemd/system/zookeeper.service.d/override.conf", drop_in)
    zk1.shell("systemctl daemon-reload")
    old.zkprov("restart", "zk1", *QUICK, timeout_s=400).expect(0)
    [crash] = warnings_of(old)
    assert crash.startswith("zk2, zk3: stays down after a crash")
    pid = zk1.shell("pgrep -x java").strip()
    zk1.shell(f"kill -KILL {pid}; while test -d /proc/{pid}; do sleep 0.1; done")
    old.wait_until_all_serve()

    zk2.shell("echo CLASSPATH=/usr/share/java/gone.jar >>/etc/default/zookeeper")
    for command in (("check",), ("ok-to-stop", "zk2"), ("restart", "zk2", *QUICK)):
        old.zkprov(*command, timeout_s=300).expect(4, "/usr/share/java/gone.jar")
    assert started_by(zk2)
    zk2.shell("sed -i /gone.jar/d /etc/default/zookeeper")

    with zk2.full_disk("/var/lib/zookeeper.config"):
        for command in (("check",), ("restart", *QUICK)):
            old.zkprov(*command, timeout_s=300).expect(4, "zk2: cannot store a new configuration")
        zk1.shell("systemctl stop zookeeper")
        old.zkprov("restart", "--only", "zk1", *QUICK, timeout_s=300).expect(0)
