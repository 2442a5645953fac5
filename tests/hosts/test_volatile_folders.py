"""An ensemble with its data in /tmp, as in ZooKeeper's sample file, is warned, is not rebooted, and moves as advised."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN
from tests.hosts.machines import Machine, Machines
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Done, Load

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]
DATA = "/tmp/zookeeper"
MOVED = "/var/lib/zookeeper-data"


def test_data_in_tmp_moves_as_advised(make_machines: MakeMachines, tmp_path: Path) -> None:
    def with_data_folder(*arguments: int, **options: object) -> Machines:
        machines = make_machines(*arguments, **options)
        for machine in machines:
            machine.shell(f"systemctl stop zookeeper && cp -a {DEBIAN.data_dir} {DATA}")
        return machines

    def zkprov(*words: str) -> Done:
        return old.zkprov(*words, timeout_s=900)

    def back_up_zk1() -> str:
        return zkprov("backup", "create", "--data-of", "zk1", "--output", "json").expect(0).json["backups"][0]["name"]

    old = Years(with_data_folder, tmp_path, DEBIAN._replace(data_dir=DATA), known=("3.8.6",))
    zk1, zk2, _ = old.machines
    # as long as the other folders do not last either, zk1 gets its files beside the data
    zk1.shell("echo 'R /var/lib/zkprov-zk1.*' >/etc/tmpfiles.d/test.conf")
    zkprov(*ADOPT).expect(0, f"a boot empties {DATA}")
    names = [back_up_zk1()]
    zk1.shell(f"rm /etc/tmpfiles.d/test.conf && test -f {DATA}.config/zoo.cfg")
    names.append(back_up_zk1())
    assert zk1.shell(f"ls {DATA}.backups").split() == names[:1]
    assert zk2.shell(f"ls -d {DATA}*").split() == [DATA]
    zkprov("backup", "list").expect(0, *names)
    for name in names:
        zkprov("backup", "verify", name).expect(0)

    with Load(old.hosts, per_s=10) as load:
        zkprov("restart", "--reboot", *QUICK).expect(4, "a reboot would delete", f"{DATA}.backups", "zkprov adopt")
        zkprov("check").expect(0, f"a boot empties {DATA}.config", "zkprov adopt")
        zkprov(*ADOPT).expect(0)

        gates = zkprov("check", "--output", "json").expect(0).json["gates"]
        advice = next(gate["remedy"] for gate in gates if gate["remedy"].startswith("mkdir"))
        zk1.shell(advice.partition("    ")[0])
        zkprov("ok-to-stop", "zk1").expect(0)
        move_data(old, zk1)
        zkprov("restart", "--only", "zk1", *QUICK).expect(0)
        zkprov("restart", "zk1", "--reboot", *QUICK).expect(0)
        zkprov("check").expect(0, "zk2, zk3: a boot empties", "ok-to-stop zk2")
    assert load.acknowledged and not any(map(load.missing, old.hosts))
    zk1.shell(f"test ! -e {DATA}")
    zkprov("backup", "verify", names[0]).expect(0)

    zkprov("backup", "restore", names[1], *QUICK).expect(0)
    zkprov("plan", "add-node", "zk3", "--wait").expect(0, "a boot empties")


def move_data(old: Years, machine: Machine) -> None:
    machine.shell(f"""
        systemctl stop zookeeper
        cp -aH {DATA} {MOVED}
        sed -i 's|{DATA}|{MOVED}|' /var/lib/zkprov-{machine.name}.config/zoo.cfg
    """)
    old.made.variables["host_vars"][machine.name]["zkprov_data_dir"] = MOVED
    old.made.of(3)
