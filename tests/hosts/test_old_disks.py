"""Machines of an adopted ensemble return from old snapshots."""

import re

import pytest

from tests.hosts.layouts import DEBIAN
from tests.hosts.operator import QUICK
from tests.hosts.test_copies import await_writes, run_advice
from tests.hosts.test_way_out import LONG_S, SHORT_PERIOD, follow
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


@pytest.mark.parametrize("are_started", [True, False])
def test_the_printed_advice_keeps_the_writes_of_a_member_that_the_old_disks_do_not_know(
    make_machines, tmp_path, are_started
):
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False), spares=1)
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    first, second, dead, newest = old.made.machines
    folders = f"{DEBIAN.data_dir} {DEBIAN.data_dir}.config"
    for machine in (first, second):
        machine.shell(f"mkdir /root/image; cp -a --parents {folders} /root/image")
    dead.power_cut()
    wait_for(lambda: {mode(host) for host in old.hosts[:2]} == {"leader", "follower"}, 120, "a leader")
    plan = str(tmp_path / "plan.json")
    old.zkprov("plan", "remove-node", "zk3", "--no-backup", "--out", plan).expect(0)
    old.zkprov("replace-node", "zk3", "zk4", "--no-backup", *QUICK, timeout_s=LONG_S).expect(0)

    with Load(old.hosts[3:], per_s=10) as load:
        await_writes(load)
        for machine in (newest, first, second):
            machine.shell("systemctl stop zookeeper")
        for machine in (first, second):
            machine.shell(f"find {folders} -mindepth 1 -delete; cp -a /root/image/* /")

        if are_started:
            for machine in (first, second):
                machine.shell("systemctl start zookeeper")
            wait_for(lambda: all(map(mode, old.hosts[:2])), 120, "the old disks to elect a leader")
            newest.shell("systemctl stop ssh.socket ssh || true")
            for command in (("apply", plan, "--yes"), ("resume",), ("status",)):
                old.zkprov(*command).expect(4, "zk4: not read")
            old.zkprov("status", "--all").expect(4, "may have started from old disks")
            newest.shell("systemctl start ssh")
            old.zkprov("status").expect(3, "zk4 may still have it", "zkprov heal --plan")
            shown = old.zkprov("heal", "--plan")
            assert "keep side A" not in shown.said
            old.zkprov("heal", "--keep", "zk4", *QUICK).expect(4, "zkprov heal --keep zk4 --fenced zk3")
            old.zkprov("heal", "--keep", "zk4", "--fenced", "zk3", *SHORT_PERIOD, *QUICK, timeout_s=LONG_S).expect(0)
        else:
            unconfirmed = follow(old.zkprov, "recover", *QUICK).expect(3)
            run_advice(old, unconfirmed, "recover --").expect(0, "start zk4 as the only member")
        await_writes(load)
    assert not load.missing(old.hosts[0]) and not load.missing(old.hosts[3])


def test_the_repair_of_zoo_cfg_waits_for_a_later_member_that_is_out_of_reach(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False), spares=1)
    *members, newest = old.made.machines
    members[0].shell("cp /etc/zookeeper/conf/zoo.cfg /root/zoo.cfg")
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    folders = f"{DEBIAN.data_dir} {DEBIAN.data_dir}.config"
    for machine in members:
        machine.shell(f"mkdir /root/image; cp -a --parents {folders} /root/image")

    with Load(old.hosts[:3], per_s=10) as load:
        await_writes(load)
        old.zkprov("add-node", "zk4", *QUICK, timeout_s=LONG_S).expect(0)
    newest.power_cut()
    for machine in members:
        machine.shell(f"systemctl stop zookeeper; find {folders} -mindepth 1 -delete; cp -a /root/image/* /")
    members[0].shell(f"cat /root/zoo.cfg > {DEBIAN.data_dir}.config/zoo.cfg")

    old.zkprov("adopt", *QUICK).expect(4, "zk4 may have newer data")
    follow(old.zkprov, "adopt --accept silent-hosts", *QUICK).expect(0, "zoo.cfg is repaired")
    old.zkprov("status").expect(0)
