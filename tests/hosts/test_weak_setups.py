"""`check` names what will lose data or keep a server down, and its advice ends each warning."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN, SAMPLE, write
from tests.hosts.machines import Machines
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
RESTART = ("restart", "--timeout", "20", *QUICK, *ALONE)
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
    def with_standalone_snapshot(*arguments: int, **options: object) -> Machines:
        """The leader then has an empty /zookeeper/config."""
        machines = make_machines(*arguments, **options)
        host = InventoryHost("zk1", machines[0].address)
        wait_for(lambda: mode(host) == "standalone", 120, "the package's server")
        machines[0].shell(f"cp -a /tmp/zookeeper/version-2 {DEBIAN.data_dir}")
        return machines

    old = Years(with_standalone_snapshot, tmp_path, DEBIAN, 1, known=("3.8.6",))
    [zk1] = old.machines
    [leader] = old.zkprov("status", "--timeout", "20", "--output", "json").json["servers"]
    assert leader["config_version"] is None
    zk1.shell("systemctl disable zookeeper")
    old.zkprov(*ADOPT, *ALONE, timeout_s=900).expect(0, "stays down after a boot", "stays down after a crash")

    boot, _ = warnings_of(old)
    zk1.shell(boot.split("`")[1])
    [drop_in] = re.findall(r"(?s)```ini\n(.*?)```", MANUAL.read_text())
    write(zk1, "/etc/systemd/system/zookeeper.service.d/override.conf", drop_in)
    zk1.shell("systemctl daemon-reload")
    old.zkprov(*RESTART, timeout_s=400).expect(0)
    assert warnings_of(old) == []
    pid = zk1.shell("pgrep -x java").strip()
    zk1.shell(f"kill -KILL {pid}; while test -d /proc/{pid}; do sleep 0.1; done")
    old.wait_until_all_serve()

    zk1.shell("echo CLASSPATH=/usr/share/java/gone.jar >>/etc/default/zookeeper")
    for command in (("check", "--timeout", "20"), RESTART):
        old.zkprov(*command, timeout_s=300).expect(4, "/usr/share/java/gone.jar")
    zk1.shell("sed -i /gone.jar/d /etc/default/zookeeper")

    with zk1.full_disk("/var/lib/zookeeper.config"):
        old.zkprov("check", "--timeout", "20").expect(4, "cannot store a new configuration")
