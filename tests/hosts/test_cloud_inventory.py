"""An adopted ensemble in a cloud: two of its hosts vanish from the inventory, and at last it is decommissioned.

A laptop and a pipeline take turns, each with its own home, state and checkout. A script stands in for Terraform.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml
from kazoo.client import KazooClient

from tests.hosts.layouts import DEBIAN
from tests.hosts.leaving import pids
from tests.hosts.operator import PASSWORD, QUICK
from tests.hosts.years import ADOPT, Years
from tests.real.driver import COMMAND, Done, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200)]

ROOT = Path(__file__).parents[2]
PROGRAM = "terraform-inventory.py"


class Cloud:
    """What `terraform output` says."""

    def __init__(self, folder, machines):
        self.folder = folder
        self.state = folder / "output.json"
        self.keys = {
            line.split(",")[0]: line.split(" ", 1)[1] for line in machines.known_hosts.read_text().splitlines()
        }
        folder.mkdir()
        (folder / "terraform").write_text(f'#!/bin/sh\n[ "$*" = "output -json zookeeper" ] && exec cat {self.state}\n')
        (folder / "terraform").chmod(0o755)

    def lists(self, **hosts):
        output = {name: {"address": m.address, "host_key": self.keys[m.address]} for name, m in hosts.items()}
        self.state.write_text(json.dumps(output))


class Workplace:
    """A machine from which the ensemble is operated."""

    def __init__(self, folder, cloud, old):
        self.checkout = folder / "checkout"
        variables = yaml.safe_load(old.made.inventory.read_text())["all"]["children"]["kafka"]["vars"]
        del variables["ansible_ssh_common_args"]
        self._write("group_vars/zookeeper.yml", variables)
        for name, own in old.made.variables["host_vars"].items():
            self._write(f"host_vars/{name}.yml", {key: own[key] for key in own.keys() - {"ansible_host", "zkprov_id"}})
        shutil.copy(ROOT / "examples" / PROGRAM, self.checkout)
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith(("XDG_", "ZKPROV_"))}
        path = os.pathsep.join((str(cloud.folder), str(Path(sys.executable).parent), os.environ["PATH"]))
        known_hosts = f"-o UserKnownHostsFile={self.checkout}/known_hosts.terraform"
        self.environment |= {"HOME": str(folder), "PATH": path, "ANSIBLE_SSH_COMMON_ARGS": known_hosts}

    def _write(self, name, values):
        path = self.checkout / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(yaml.safe_dump(values))
        path.chmod(0o600)

    def run(self, program, *words):
        began = time.monotonic()
        command = [*(COMMAND if program == "zkprov" else [program]), *words]
        ran = subprocess.run(
            command, cwd=self.checkout, env=self.environment, input="", capture_output=True, text=True, check=False
        )
        done = Done((program, *words), ran.returncode, ran.stdout, ran.stderr, time.monotonic() - began)
        assert PASSWORD not in done.said
        print(done, flush=True)
        return done

    def zkprov(self, *words):
        return self.run("zkprov", *words, "-i", PROGRAM)

    def paste(self, line, *more):
        return self.run(*shlex.split(line.replace("hosts.yml", PROGRAM), comments=True), *more)

    def status_when_degraded(self):
        """The leader counts a dead member until `syncLimit` has passed."""
        return wait_for(lambda: "DEGRADED" in (done := self.zkprov("status")).out and done, 120, "a degraded status")


def suggested(done, verb):
    return re.search(rf"zkprov {verb} .*", done.out + done.err)[0]


def commands_of_decommissioning():
    section = (ROOT / "docs/change/members.md").read_text().split("## Decommission an ensemble")[1].split("\n## ")[0]
    return re.findall(r"^ +((?:zkprov|ansible) .*)", section, re.MULTILINE)


def test_vanished_hosts_are_replaced_and_the_ensemble_is_decommissioned(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, DEBIAN, spares=2)
    old.zkprov(*ADOPT, timeout_s=400).expect(0)
    one, two, three, four, five = old.machines
    cloud = Cloud(tmp_path / "cloud", old.made.machines)
    laptop = Workplace(tmp_path / "laptop", cloud, old)
    pipeline = Workplace(tmp_path / "pipeline", cloud, old)

    # the inventory omits a member that serves, and the operator believes it
    cloud.lists(zk1=one, zk3=three, i_0d4=four)
    assert "replace-node" not in laptop.zkprov("status").said
    assert "--dead" not in pipeline.zkprov("sync", *QUICK).expect(2, "server 2").said
    pipeline.zkprov("sync", "--dead", "zk2=it is not listed", *QUICK).expect(4, "server 2 may still be running")

    two.power_cut()
    lost = laptop.status_when_degraded().expect(0, "replace-node 2 i_0d4")
    laptop.zkprov("replace-node", "zk2", "i_0d4", "--dry-run").expect(0)
    laptop.paste(suggested(lost, "replace-node"), *QUICK).expect(0, "{1,3,4}")
    owed = pipeline.zkprov("status").expect(0, "SAFE")
    pipeline.paste(suggested(owed, "retired attest").replace("…", "terminated")).expect(0)

    # the next host has an IP address in its line, and its successor gets its name
    four.power_cut()
    cloud.lists(zk1=one, zk3=three, i_0d4=five)
    pipeline.status_when_degraded()
    pipeline.zkprov("plan", "sync").expect(2, "plan sync --dead 4=WHY")
    pipeline.zkprov("plan", "sync", "--dead", "3=terminated").expect(2, "still in the inventory")
    dead = ("--dead", f"{four.address}=terminated")
    pipeline.zkprov("plan", "sync", *dead, *QUICK[1:], "--out", "plan.json").expect(0)
    laptop.zkprov("apply", str(pipeline.checkout / "plan.json"), "--yes").expect(0, "{1,3,5}")
    pipeline.zkprov("plan", "sync", *dead, "--detailed-exitcode").expect(0, "in sync")
    laptop.zkprov("sync", "--detailed-exitcode").expect(0, "in sync")
    assert "attest" not in laptop.zkprov("status").expect(0, "SAFE").said

    # only Terraform's word makes a key known
    cloud.keys[five.address], right = cloud.keys[four.address], cloud.keys[five.address]
    cloud.lists(zk1=one, zk3=three, i_0d4=five)
    laptop.zkprov("status").expect(0, "DEGRADED", "its host key has changed")
    cloud.state.unlink()
    pipeline.zkprov("sync", *QUICK).expect(2)
    cloud.keys[five.address] = right
    cloud.lists(zk1=one, zk3=three, i_0d4=five)

    decommission(laptop, pipeline, [one, three, five])


def end_newcomer_period(machine, server_id):
    session = KazooClient(f"{machine.address}:2181", auth_data=[("digest", f"super:{PASSWORD}")])
    session.start(timeout=60)
    try:
        path = f"/zkprov/members/{server_id}"
        session.set(path, json.dumps(json.loads(session.get(path)[0]) | {"season_s": 1}).encode())
    finally:
        session.stop()
        session.close()


def decommission(laptop, pipeline, machines):
    laptop.zkprov("remove-node", "1", "3", "5", *QUICK).expect(3, "decommission-an-ensemble")
    status, addresses, *backups, leave, stop = commands_of_decommissioning()

    def clients():
        return sum(server["clients"] for server in laptop.paste(status, "-o", "json").expect(0).json["servers"])

    forgotten = KazooClient(f"{machines[0].address}:2181")
    forgotten.start(timeout=60)
    try:
        forgotten.create("/last", b"words")
        assert clients() == 1
        laptop.paste(addresses).expect(0, f"{machines[0].address}]:2181")
    finally:
        forgotten.stop()
        forgotten.close()
    assert clients() == 0

    for command in backups:
        pipeline.paste(command).expect(0)
    assert list(pipeline.checkout.glob("last-backup/*/*/manifest.json"))
    laptop.paste(leave, "--yes").expect(3, "R2")
    end_newcomer_period(machines[0], server_id=5)
    laptop.paste(leave, "--yes").expect(0)
    laptop.paste(stop).expect(0)
    for machine in machines:
        machine.reboot()
        machine.shell("systemctl is-system-running --wait || true")
    assert not any(pids(machines))

    laptop.paste(stop.replace("state=stopped enabled=false", "state=started enabled=true")).expect(0)
    hosts = [InventoryHost(machine.name, machine.address) for machine in machines]
    wait_for(lambda: sorted(map(mode, hosts)) == ["follower", "follower", "leader"], 120, "all members to serve")
