"""An operator first meets zkprov during an outage of servers that were set up by ZooKeeper's guide, and follows its advice."""

from __future__ import annotations

import re
import shlex
from pathlib import Path
from typing import cast

import pytest
import yaml

from tests.hosts import without_unit
from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import DEBIAN
from tests.hosts.machines import Machines
from tests.hosts.operator import DIGEST, PASSWORD
from tests.real.driver import Done, Zkprov, mode, wait_for
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200)]
SCRIPT = f"runuser -u zookeeper -- {without_unit.HOME}/bin/zkServer.sh"
OUTAGES = {1: ("held", "warning"), 2: ("lost", "critical"), 3: ("unreachable", "critical")}
"""Stopped servers → the quorum and the severity."""


def start_package(machines: Machines) -> str:
    """Returns the command that stops a server."""
    DEBIAN._replace(has_names=False).found(list(machines))
    return "systemctl stop zookeeper"


def start_tarball(machines: Machines) -> str:
    for number, machine in enumerate(machines, 1):
        without_unit.install(machine, number, 3)
        without_unit.start_by_rc_local(machine)
    return f"{SCRIPT} stop"


def advised(done: Done, command: str) -> str:
    """The first such command on the screen, without `zkprov`."""
    found = re.findall(rf"(?m)^(?:next)? +zkprov ({command} .*?)(?:  |$)", done.out)
    assert found, done
    return found[0]


def add_printed_commands(discovered: Done, file: Path) -> None:
    inventory = yaml.safe_load(file.read_text())
    for gap in discovered.json["missing"]:
        for name in gap["servers"]:
            host = inventory["all"]["children"]["zookeeper"]["hosts"][name]
            host.update(re.findall(r"(zkprov_\w+): `(.*?)`", gap["how"]))
    file.write_text(yaml.safe_dump(inventory))


@pytest.mark.parametrize(
    ("start", "packages"), [(start_package, DEBIAN.packages), (start_tarball, ())], ids=["package", "tarball"]
)
def test_the_advice_leads_from_the_addresses_to_a_safe_ensemble(
    make_machines: MakeMachines, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, start, packages
) -> None:
    machines = make_machines(3, packages=packages)
    stop = start(machines)
    monkeypatch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-o UserKnownHostsFile={machines.known_hosts}")
    zkprov = Zkprov(cast(Lab, None), tmp_path / "runs", tmp_path / "none.yml", (PASSWORD, DIGEST))
    hosts = [InventoryHost(machine.name, machine.address) for machine in machines]
    first_command = "status --connect " + ",".join(str(host.client) for host in hosts)

    def run(line: str, output: str = "json") -> Done:
        return zkprov(*shlex.split(line), "--timeout", "20", "-o", output, inventory=False, timeout_s=400)

    def wait_until_serving(count: int) -> None:
        wait_for(lambda: sum(bool(mode(host)) for host in hosts) == count, 120, f"{count} servers to serve")

    for count, expected in OUTAGES.items():
        wait_until_serving(3)
        for machine in list(machines)[:count]:
            machine.shell(f"{stop}; while pgrep -x java >/dev/null; do sleep 0.2; done")
        wait_until_serving(2 if count == 1 else 0)
        status = run(first_command)
        head = status.json["ensemble"]
        assert (head["quorum"], head["severity"], len(status.json["servers"])) == (*expected, 3), status

        file = tmp_path / f"{count}.yml"
        discover = advised(run(first_command, "text"), "discover")
        discover = discover.replace("USER", "ops").replace("hosts.yml", str(file))
        discovered = run(f"{discover} --ssh-key {machines.key} --foreign-config-manager none").expect(0)
        assert [server["user"] for server in discovered.json["servers"]] == ["zookeeper"] * 3
        if count == 3:
            add_printed_commands(discovered, file)
        run(f"discover -i {file}").expect(0)
        with_inventory = run(discovered.json["next"][0].removeprefix("zkprov "), "text")
        run(advised(with_inventory, "restart") + " --yes").expect(0)

        wait_until_serving(3)
        head = run(first_command).json["ensemble"]
        assert (head["verdict"], head["newcomers"]) == ("safe", {})
