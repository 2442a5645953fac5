"""Machines of an adopted ensemble return from old snapshots."""

import re

import pytest

from tests.hosts.layouts import DEBIAN
from tests.hosts.operator import QUICK
from tests.hosts.test_way_out import LONG_S, SHORT_PERIOD
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Load, mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]


def test_the_printed_advice_keeps_the_acknowledged_writes(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False))
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    newest, *restored = (old.made.machines[host.name] for host in old.hosts)
    data = f"{DEBIAN.data_dir}/version-2"
    for machine in restored:
        machine.shell(f"cp -a {data} /root/image")

    # so few writes that only their age shows their commit
    with Load(old.hosts, per_s=3) as before:
        wait_for(lambda: len(before.acknowledged) > 250, 600, "writes for more than a minute")
    for machine in (newest, *restored):
        machine.shell("systemctl stop zookeeper")
    for machine in restored:
        machine.shell(f"rm -r {data}; cp -a /root/image {data}; systemctl start zookeeper")
    wait_for(lambda: all(map(mode, old.hosts[1:])), 120, "the old disks to elect a leader")

    with Load(old.hosts[1:], per_s=10):
        old.zkprov("status").expect(3, "zk1 may still have it", "zkprov heal --plan")
        old.zkprov("restart", "zk1", *QUICK).expect(3, "data was lost")
        assert "heal --keep zk1" in old.zkprov("heal", "--plan").said
        old.zkprov("heal", "--keep", "zk1", *SHORT_PERIOD, *QUICK, timeout_s=LONG_S).expect(0)

    old.zkprov("check").expect(0)
    assert not any(before.missing(host) for host in old.hosts)


def test_the_printed_advice_restores_a_backup_that_is_newer_than_all_disks(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False))
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    machines = [old.made.machines[host.name] for host in old.hosts]
    data = f"{DEBIAN.data_dir}/version-2"
    for machine in machines:
        machine.shell(f"cp -a {data} /root/image")
    with Load(old.hosts, per_s=10) as saved:
        wait_for(lambda: len(saved.acknowledged) > 20, 600, "some writes")
    old.zkprov("backup", "create", timeout_s=LONG_S).expect(0)
    for machine in machines:
        machine.shell(f"systemctl stop zookeeper; rm -r {data}; cp -a /root/image {data}")

    status = old.zkprov("status").expect(4, "zkprov backup restore")
    old.zkprov("restart", "--only", "zk1,zk2,zk3", *QUICK).expect(3, "lacks committed writes")
    restore = re.search(r"backup restore \S+ --data-of \S+", status.said)[0]
    old.zkprov(*restore.split(), *QUICK, timeout_s=LONG_S).expect(0)
    assert not any(saved.missing(host) for host in old.hosts[:2])
