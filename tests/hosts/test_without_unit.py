"""From `discover` to an added server, for members that rc.local, cron and supervisord start."""

from __future__ import annotations

from pathlib import Path
from typing import Any, cast

import pytest
import yaml

from tests.hosts import without_unit
from tests.hosts.archive import archive
from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import MAIN, write
from tests.hosts.machine import Machine
from tests.hosts.machines import Machines
from tests.hosts.operator import DIGEST, PASSWORD, QUICK
from tests.hosts.without_unit import HOME, RELEASE, other_programs
from tests.real.driver import Load, Zkprov, mode, wait_for
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
PATIENT = ("--timeout", "20")
IMPOSTOR = "import socket, time; held = socket.create_server(('127.0.0.2', 3888)); time.sleep(900)"


def start_members(members: list[Machine]) -> list[InventoryHost]:
    starts = (without_unit.start_by_rc_local, without_unit.start_by_cron, without_unit.start_by_supervisord)
    for number, (machine, start) in enumerate(zip(members, starts, strict=True), 1):
        without_unit.install(machine, number, len(members))
        start(machine)
    hosts = [InventoryHost(machine.name, machine.address) for machine in members]
    wait_for(lambda: sorted(map(mode, hosts)) == ["follower", "follower", "leader"], 120, "three serve")
    return hosts


def start_impostor(machine: Machine) -> None:
    """A process of an ordinary user, with the command line and the election port of a server."""
    write(machine, "/home/nosudo/zoo.cfg", "dataDir=/home/nosudo\n")
    machine.shell(f'systemd-run -q -p User=nosudo python3 -c "{IMPOSTOR}" {MAIN} /home/nosudo/zoo.cfg')
    wait_for(lambda: "127.0.0.2:3888" in machine.shell("ss -ltn"), 30, "the impostor")


def ssh_config(machines: Machines, folder: Path) -> Path:
    """The members are known by their names, which do not resolve here. Their addresses have no trusted host keys."""
    names = "".join(f"Host {machine.name}\n  HostName {machine.address}\n" for machine in machines)
    path = folder / "ssh_config"
    path.write_text(f"{names}Host zk*\n  UserKnownHostsFile {machines.known_hosts}\n")
    return path


def servers(members: list[Machine]) -> list[list[str]]:
    """User and pid of each server."""
    return [machine.shell("ps -o user:20=,pid= -C java").split() for machine in members]


def test_the_operator_adds_only_the_archive_and_the_new_host(
    make_machines: MakeMachines, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    machines = make_machines(4, packages=without_unit.PACKAGES)
    members = list(machines)[:3]
    start_impostor(members[1])
    hosts = start_members(members)
    monkeypatch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-F {ssh_config(machines, tmp_path)}")
    monkeypatch.setenv("ZKPROV_SUPER_PASSWORD", PASSWORD)
    out = tmp_path / "hosts.yml"
    zkprov = Zkprov(cast(Lab, None), tmp_path / "runs", out, (PASSWORD, DIGEST))

    access = ("--ssh-user", "ops", "--ssh-key", str(machines.key), "--foreign-config-manager", "stopped")
    found = zkprov("discover", "--connect", "zk1:2181", *access, "--out", str(out), *PATIENT, inventory=False)
    found.expect(0, "3 servers found", "supervisord", f"the sha512 of {RELEASE} in zkprov_releases")
    inventory: dict[str, Any] = yaml.safe_load(out.read_text())
    group = inventory["all"]["children"]["zookeeper"]
    assert {name: host["zkprov_start_command"] for name, host in group["hosts"].items()} == {
        "zk1": f"runuser -u zookeeper -- env ZOO_LOG_DIR=/var/log/zookeeper {HOME}/bin/zkServer.sh start",
        "zk2": f"runuser -u zookeeper -- {HOME}/bin/zkServer.sh start",
        "zk3": "/usr/bin/supervisorctl -c /etc/supervisor/supervisord.conf start coordination",
    }
    assert group["vars"]["zkprov_install_dir"] == "/opt/zookeeper-releases"
    assert not [word for word in ("nosudo", "zkprov_unit", "ansible_host") if word in out.read_text()]

    # an inventory of an earlier `discover` on the host itself has the bare script
    for field in ("zkprov_start_command", "zkprov_stop_command"):
        group["hosts"]["zk2"][field] = group["hosts"]["zk2"][field].removeprefix("runuser -u zookeeper -- ")
    group["hosts"]["zk4"] = {}
    out.write_text(yaml.safe_dump(inventory))
    others = list(map(other_programs, members))
    before = servers(members)
    with Load(hosts, per_s=20) as load:
        zkprov("adopt", "--no-backup", *QUICK, *PATIENT, timeout_s=400).expect(0, "zkprov can change the members")
    assert not load.missing(hosts[0])
    after = servers(members)
    assert [user for user, _ in after] == ["zookeeper"] * 3
    assert all(old != new for old, new in zip(before, after, strict=True))
    assert list(map(other_programs, members)) == others
    # systemd ends the processes of a login session with it
    assert "/system.slice/run-" in members[0].shell(f"cat /proc/{after[0][1]}/cgroup")

    zkprov("add-node", "zk4", *QUICK, *PATIENT).expect(4, f"sha512 of {RELEASE} in zkprov_releases")
    path, checksum = archive(RELEASE)
    group["vars"]["zkprov_releases"][RELEASE] = {"archive": str(path), "sha512": checksum}
    group["vars"]["zkprov_release"] = "3.8.0"
    out.write_text(yaml.safe_dump(inventory))
    added = zkprov("add-node", "zk4", *QUICK, *PATIENT, timeout_s=300)
    added.expect(0, f"zk4 gets ZooKeeper {RELEASE}, which the members run", "has the members {1,2,3,4}")
    zkprov("discover", *PATIENT).expect(0, "no wrong value")
    group["vars"]["zkprov_release"] = RELEASE
    out.write_text(yaml.safe_dump(inventory))
    zkprov("plan", "sync", "--detailed-exitcode", *PATIENT).expect(0)

    zkprov("leave", *QUICK, *PATIENT, timeout_s=400).expect(3, "R2", "zk4")
    zkprov("remove-node", "zk4", "--no-backup", *QUICK, *PATIENT, timeout_s=300).expect(0)

    running = servers(members)
    zkprov("leave", *QUICK, *PATIENT, timeout_s=400).expect(0, "runs without zkprov")
    assert servers(members) == running
    members[0].reboot()
    wait_for(lambda: mode(hosts[0]) in ("leader", "follower"), 180, "zk1 to serve")
