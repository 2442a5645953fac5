"""Hosts on which ZooKeeper is not alone: a second ensemble, or an application that has the server inside."""

from __future__ import annotations

import contextlib
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.hosts.by_hand import MAIN
from tests.hosts.machine import Machine
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.hosts.test_upgrade import sources
from tests.real.driver import Zkprov, wait_for, word
from tests.real.maven_jars import compile_java
from zkprov.connect.ssh.connections import Connections
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.model.errors import NotHealthyError

pytestmark = pytest.mark.real
OLD, NEW = "3.8.6", "3.9.7"
SWITCH = (*QUICK, "--soak", "0s", "--no-backup")
UNITS = "/etc/systemd/system"
ONE_VOTER = ("--override", "R4", "--reason", "one server")


class Neighbour:
    """An ensemble of one server, on a machine that has another one."""

    def __init__(self, made: Operator, name: str, number: int) -> None:
        self.made = made
        self.name = name
        self.machine = next(iter(made.machines))
        self.variables: dict[str, Any] = {
            **{f"zkprov_{kind}_dir": f"/srv/{name}/{kind}" for kind in ("config", "data", "log")},
            "zkprov_unit": name,
            "zkprov_user": name,
            "zkprov_client_port": 2181 + number,
            "zkprov_quorum_port": 2888 + number,
            "zkprov_election_port": 3888 + number,
            "zkprov_admin_port": 8080 + number,
            "zkprov_other_servers": [f"/srv/{other}/config/zoo.cfg" for other in ("first", "second") if other != name],
            "zkprov_foreign_config_manager": "stopped",
            "zkprov_release": OLD,
        }

    @property
    def zkprov(self) -> Zkprov:
        """Each ensemble has its own name, and its own name for the machine."""
        zkprov = self.made.of(1, **self.variables)
        text = self.made.inventory.read_text()
        self.made.inventory.write_text(text.replace("kafka:", f"{self.name}:").replace("zk1:", f"{self.name}1:"))
        return zkprov

    def switch(self, command: str, release: str) -> None:
        self.zkprov(command, "--to", release, *SWITCH, *ONE_VOTER, timeout_s=300).expect(0)
        self.variables["zkprov_release"] = release

    def after_boot(self) -> str:
        """The release that its unit starts."""
        assert self.zkprov
        self.machine.shell(f"systemctl reset-failed {self.name}; systemctl restart {self.name}")
        wait_for(lambda: "Mode: leader" in word(self.made.host(1)), what="a leader")
        return word(self.made.host(1)).partition("version: ")[2].partition("-")[0]

    def has_no_drift(self) -> None:
        self.zkprov("plan", "configure").expect(0, "no drift")

    def share_again(self) -> None:
        """As zkprov 2.0.0 has left it."""
        unit = f"{UNITS}/{self.name}.service"
        self.machine.shell(
            f"sed -i s/current-{self.name}/current/ {unit}; rm /opt/zookeeper/current-{self.name}; systemctl daemon-reload"
        )


@pytest.fixture
def neighbours(operator: Callable[[int], Operator]) -> tuple[Neighbour, Neighbour]:
    made = operator(1)
    del made.variables["zkprov_archive"], made.variables["zkprov_archive_sha512"]
    made.variables["zkprov_releases"] = sources(OLD, NEW)
    return Neighbour(made, "first", 0), Neighbour(made, "second", 1)


def links(machine: Machine) -> dict[str, str]:
    lines = machine.shell("find /opt/zookeeper -maxdepth 1 -type l -printf '%f %l\\n'").splitlines()
    return {name: target.split("-")[2] for name, target in map(str.split, lines)}


@pytest.mark.timeout(900)
def test_each_ensemble_of_a_host_keeps_its_release(neighbours: tuple[Neighbour, Neighbour]) -> None:
    first, second = neighbours
    first.zkprov("bootstrap", *QUICK, timeout_s=300).expect(0)
    assert links(first.machine) == {"current": OLD}

    second.variables["zkprov_release"] = NEW
    second.zkprov("bootstrap", *QUICK, timeout_s=300).expect(0)
    assert links(first.machine) == {"current": OLD, "current-second": NEW}
    assert first.after_boot() == OLD
    second.has_no_drift()
    second.switch("downgrade", OLD)

    second.share_again()
    first.has_no_drift()
    first.switch("upgrade", NEW)
    assert links(first.machine) == {"current": OLD, "current-first": NEW}
    assert second.after_boot() == OLD

    first.has_no_drift()
    first.variables["zkprov_heap"] = "160m"
    first.zkprov("restart", "--config", *QUICK, *ONE_VOTER, timeout_s=300).expect(0)
    assert first.after_boot() == NEW


@pytest.mark.timeout(900)
def test_units_of_the_operator_are_separated(neighbours: tuple[Neighbour, Neighbour]) -> None:
    first, second = neighbours
    machine = first.machine
    for one in neighbours:
        one.zkprov("bootstrap", *QUICK, timeout_s=300).expect(0)
    second.share_again()
    machine.shell(
        f"sed -i '/Written by zkprov/d' {UNITS}/first.service {UNITS}/second.service; systemctl daemon-reload"
    )

    first.switch("upgrade", NEW)
    assert links(machine) == {"current": OLD, "current-first": NEW}

    # as zkprov 2.0.0 has adopted it
    start = "/var/lib/zkprov-start/first"
    machine.shell(
        f"sed -i s/current-first/current/ {start}/link-jars.sh {UNITS}/first.service.d/zkprov-release.conf;"
        f"ln -sfn /opt/zookeeper/current {start}/current; rm /opt/zookeeper/current-first; systemctl daemon-reload"
    )
    assert first.after_boot() == OLD
    first.zkprov("plan", "adopt").expect(0)
    first.switch("upgrade", NEW)
    first.zkprov("plan", "adopt").expect(0)
    assert (first.after_boot(), second.after_boot()) == (NEW, OLD)

    second.switch("upgrade", NEW)
    first.switch("downgrade", OLD)
    assert (first.after_boot(), second.after_boot()) == (OLD, NEW)


NIFI = "org.apache.nifi.NiFi"
NIFI_SOURCE = """package org.apache.nifi;
public class NiFi {
    public static void main(String[] words) throws Exception {
        Object arguments = new String[] {"/opt/nifi/conf/zookeeper.properties"};
        Class.forName("%s").getMethod("main", String[].class).invoke(null, arguments);
    }
}
"""
NIFI_UNIT = (
    f"[Service]\nUser=ops\nExecStart=/usr/bin/java {BRIEF} -Xmx128m -classpath /opt/nifi/lib/*:/opt/nifi {NIFI}\n"
)
OWN_UNIT = NIFI_UNIT.replace(NIFI, f"{MAIN} /opt/nifi/conf/zoo.cfg")


def start_nifi(made: Operator, archive: Path) -> None:
    """An imitation on each machine, with a static ensemble inside."""
    source = made.folder / "NiFi.java"
    source.write_text(NIFI_SOURCE % MAIN)
    compile_java(source, ".", made.folder / "classes")
    lines = ["tickTime=1000", "initLimit=20", "syncLimit=10", "dataDir=/opt/nifi/state", "4lw.commands.whitelist=*"]
    lines += [f"server.{number}={one.address}:2888:3888;2181" for number, one in enumerate(made.machines, 1)]
    for number, machine in enumerate(made.machines, 1):
        home = machine.root / "opt/nifi"
        shutil.copytree(made.folder / "classes", home)
        subprocess.run(["tar", "-xzf", archive, "--strip-components=1", "-C", home], check=True)
        (home / "conf/zookeeper.properties").write_text("\n".join(lines) + "\n")
        (machine.root / UNITS[1:] / "nifi.service").write_text(NIFI_UNIT)
        machine.shell(f"""
            mkdir /opt/nifi/state; echo {number} >/opt/nifi/state/myid; chown -R ops: /opt/nifi
            systemctl daemon-reload; systemctl start nifi
        """)


@pytest.mark.timeout(900)
def test_an_application_with_the_server_inside_is_not_stopped(
    operator: Callable[[int], Operator], zookeeper_archive: tuple[Path, str]
) -> None:
    made = operator(3)
    start_nifi(made, zookeeper_archive[0])
    made.variables["zkprov_foreign_config_manager"] = "stopped"
    zkprov = made.of(3)

    def await_quorum() -> None:
        wait_for(lambda: all("Mode: " in word(host) for host in made.hosts()), 90, "a quorum")

    await_quorum()
    pids = [machine.shell("systemctl show -p MainPID nifi") for machine in made.machines]
    cause = (NIFI, "(nifi.service)", "embedded-servers")
    zkprov("discover").expect(4, *cause)
    zkprov("plan", "adopt").expect(4, *cause)

    files = {"zkprov_config_file": "/opt/nifi/conf/zookeeper.properties", "zkprov_data_dir": "/opt/nifi/state"}
    made.of(3, **files, zkprov_user="ops", zkprov_unit="nifi", zkprov_releases=sources(OLD))
    zkprov("plan", "restart").expect(4, *cause)
    zkprov("plan", "downgrade", "--to", OLD, "--reason", "a test").expect(4, *cause)
    zkprov("plan", "remove-node", "zk3").expect(3, *cause)
    with contextlib.closing(Connections()) as connections:
        plays = Plays(str(made.inventory), artifacts=made.folder / "artifacts")
        service = AnsibleHost(made.host(1), connections, plays).service
        for act in (
            service.disable,
            lambda: service.stop(1),
            lambda: service.restart(1),
            lambda: plays.play("stop", "zk1"),
        ):
            with pytest.raises(NotHealthyError, match=NIFI):
                act()
    assert pids == [machine.shell("systemctl show -p MainPID nifi") for machine in made.machines]

    # as the manual says
    for machine in made.machines:
        wait_for(lambda name=machine.name: zkprov("ok-to-stop", name).code == 0, 60, "a yes")  # type: ignore[misc]
        (machine.root / UNITS[1:] / "zookeeper.service").write_text(OWN_UNIT)
        machine.shell("""
            systemctl stop nifi; cp -p /opt/nifi/conf/zookeeper.properties /opt/nifi/conf/zoo.cfg
            systemctl daemon-reload; systemctl start zookeeper
        """)
        await_quorum()
    made.of(3, zkprov_config_dir="/opt/nifi/conf", zkprov_data_dir="/opt/nifi/state", zkprov_user="ops")
    zkprov("plan", "adopt").expect(0)
