"""A member's data is damaged or gone while clients write. The operator types only what zkprov prints."""

from __future__ import annotations

import signal
import subprocess
from pathlib import Path

import pytest

from tests.hosts.hooks import Waiting
from tests.hosts.layouts import DEBIAN, LOG, OLDEST, TARBALL, write
from tests.hosts.machine import Machine
from tests.hosts.operator import QUICK
from tests.hosts.test_way_out import LONG_S, SHORT_PERIOD, follow
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Load, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]


def member_in(old: Years, role: str) -> tuple[InventoryHost, Machine]:
    name = next(host.name for host in old.hosts if mode(host) == role)
    return next(host for host in old.made.hosts() if host.name == name), old.made.machines[name]


def damage_log(host: InventoryHost, machine: Machine) -> str:
    """Returns the checksum of the damaged log."""
    return machine.shell(f"""
        systemctl stop {host.unit}
        log=$(ls -t {host.data_log_dir}/version-2/log.* | head -1)
        printf XXXXXXXX | dd of=$log bs=1 seek=40 conv=notrunc status=none
        md5sum <$log
    """).split()[0]


def wipe(host: InventoryHost, machine: Machine) -> None:
    machine.shell(f"systemctl stop {host.unit}; rm -rf {host.data_dir}/myid {host.data_dir}/.zkprov-*")
    machine.shell(f"rm -rf {host.data_dir}/version-2 {host.data_log_dir}/version-2")


def await_safe(old: Years) -> None:
    wait_for(lambda: "  SAFE" in old.zkprov("status", timeout_s=LONG_S).out, 120, "a safe status")


def cure_damaged_log(old: Years, host: InventoryHost, machine: Machine) -> None:
    checksum = damage_log(host, machine)
    failed = old.zkprov("restart", "--only", host.name, "--accept", "next-start", *QUICK, timeout_s=LONG_S).expect(4)
    assert "zkprov abort" not in failed.said and "no right to write" not in failed.said
    old.change("replace-node", host.name, "--same-host", *QUICK, *SHORT_PERIOD).expect(0, "damaged transaction")
    assert checksum in machine.shell(f"md5sum {host.data_log_dir}/zkprov-aside.*/version-2/log.*")
    await_safe(old)


def test_a_static_ensemble(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN)
    host, machine = member_in(old, "follower")
    with Load(old.hosts, per_s=10) as load:
        wait_for(lambda: len(load.acknowledged) > 20)
        cure_damaged_log(old, host, machine)
        wipe(host, machine)
        follow(old.zkprov, f"replace-node {host.name} --same-host", *QUICK, *SHORT_PERIOD).expect(0)
        await_safe(old)
        old.is_as_before(static=True)
        assert "no right to write" not in old.zkprov("plan", "restart", timeout_s=LONG_S).expect(0).said
    assert not any(map(load.missing, old.hosts))


def test_an_adopted_ensemble(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN)
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    host, machine = member_in(old, "follower")
    with Load(old.hosts, per_s=10) as load:
        wait_for(lambda: len(load.acknowledged) > 20)
        cure_damaged_log(old, host, machine)
        machine.shell("systemctl stop ssh.socket ssh || true")
        old.zkprov("backup", "create", timeout_s=LONG_S).expect(0, f"{host.name}: ")
    assert not any(map(load.missing, old.hosts))


def test_a_killed_refill_is_resumed(make_machines: MakeMachines, tmp_path: Path) -> None:
    """The member has lost its myid, and its own server line has 0.0.0.0."""
    old = Years(make_machines, tmp_path, TARBALL)
    host, machine = member_in(old, "follower")
    hook = Waiting(tmp_path / "hooks", "before-start")
    with Load(old.hosts, per_s=10) as load:
        wipe(host, machine)
        running = old.zkprov.start("replace-node", host.name, "--same-host", *QUICK, *hook.options)
        with hook.held(running):
            assert running.process.poll() is None, running.wait()
            running.signal(signal.SIGKILL)
            running.wait()
        old.zkprov("resume", "--yes", *hook.options, timeout_s=LONG_S).expect(0)
    await_safe(old)
    old.is_as_before(static=True)
    assert load.acknowledged and not any(map(load.missing, old.hosts))


def test_a_start_script_that_writes_zoo_cfg_gives_no_empty_vote(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, TARBALL)
    host, machine = member_in(old, "follower")
    drop_ins = "/etc/systemd/system/zookeeper.service.d"
    machine.shell(f"cp {TARBALL.zoo_cfg} /etc/template; mkdir -p {drop_ins}")
    script = f"[Service]\nExecStartPre=+cp /etc/template {TARBALL.zoo_cfg}\nRestart=always\nRestartSec=3\n"
    write(machine, f"{drop_ins}/template.conf", script)
    refill = f"replace-node {host.name} --same-host"
    with Load(old.hosts, per_s=10) as load:
        wipe(host, machine)
        machine.shell(f"systemctl daemon-reload; rm {LOG}")
        follow(old.zkprov, refill, *QUICK).expect(4, "its start removes db.autocreate=false")
        logged = machine.shell(f"cat {LOG}")
        assert "snapshot.0 (Is a directory)" in logged and "New election" not in logged

        machine.shell("echo db.autocreate=false >>/etc/template")
        follow(old.zkprov, refill, *QUICK).expect(0)
    await_safe(old)
    assert "snapshot.0" not in machine.shell(f"ls {host.data_dir}/version-2")
    assert load.acknowledged and not any(map(load.missing, old.hosts))


def test_an_old_release_gets_a_copy_instead(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, OLDEST, known=("3.9.7",))
    host, machine = member_in(old, "follower")
    _, leader = member_in(old, "leader")
    with Load(old.hosts, per_s=10) as load:
        wait_for(lambda: len(load.acknowledged) > 20)
        wipe(host, machine)
        old.zkprov("replace-node", host.name, "--same-host", *QUICK, timeout_s=LONG_S).expect(
            3, "lets an empty server vote"
        )
        old.zkprov("status", timeout_s=LONG_S).expect(0, "copy version-2 of the leader")
        for folder in dict.fromkeys((host.data_dir, host.data_log_dir)):
            subprocess.run(["cp", "-a", leader.root / folder[1:] / "version-2", machine.root / folder[1:]], check=True)
        machine.shell(f"echo {host.name[-1]} >{host.data_dir}/myid")
        follow(old.zkprov, f"restart --only {host.name}", *QUICK).expect(0)
    await_safe(old)
    assert not any(map(load.missing, old.hosts))
