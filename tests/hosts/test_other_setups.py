"""Ensembles as Debian's package and an Ansible role set them up: they are judged healthy, and what stops a change is named.

Only what these setups have of their own is made here: where files lie, who owns them, and which of them are links.
"""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.hosts.operator import BRIEF, Operator
from tests.real.driver import Zkprov, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]
PATIENT = ("--timeout", "20")
ZOO_CFG = """\
tickTime=2000
initLimit=10
syncLimit=5
dataDir=/var/lib/zookeeper
clientPort=2181
admin.enableServer=false
server.1=zk1:2888:3888
server.2=zk2:2888:3888
server.3=zk3:2888:3888
"""
UNIT = """\
[Service]
User=zookeeper
WorkingDirectory=/srv
ExecStart=/usr/bin/java -Xmx128m {flags} -cp /srv/zookeeper-3.9.7/lib/* org.apache.zookeeper.server.quorum.QuorumPeerMain {file}
SuccessExitStatus=143

[Install]
WantedBy=multi-user.target
"""


class Setup(NamedTuple):
    """`config_dir`: as a user gives it. `file`: on the command line. `links`: commands that root runs once the files are there."""

    folder: str
    config_dir: str
    file: str
    links: str = "true"


DEBIAN = Setup(
    "/etc/zookeeper/conf_example",
    "/etc/zookeeper/conf",
    "/etc/zookeeper/conf/zoo.cfg",
    """
    ln -s /etc/zookeeper/conf_example /etc/alternatives/zookeeper-conf
    ln -s /etc/alternatives/zookeeper-conf /etc/zookeeper/conf
    mv /var/lib/zookeeper/myid /etc/zookeeper/conf/myid
    ln -s /etc/zookeeper/conf/myid /var/lib/zookeeper/myid
    """,
)
ROLE = Setup(
    "/srv/zookeeper-3.9.7/conf",
    "/srv/zookeeper/conf",
    "/srv/zookeeper/bin/../conf/zoo.cfg",
    """
    mkdir -p /srv/zookeeper-3.9.7/bin
    chown -R zookeeper: /srv/zookeeper-3.9.7
    ln -s /srv/zookeeper-3.9.7 /srv/zookeeper
    chown -h zookeeper: /srv/zookeeper
    """,
)


@pytest.fixture
def set_up(operator: Callable[[int], Operator], zookeeper_archive: tuple[Path, str]) -> Callable[[Setup], Operator]:
    """Three servers that serve."""

    def made(setup: Setup) -> Operator:
        found = operator(3)
        for number, machine in enumerate(found.machines, 1):
            top = machine.root / "srv/zookeeper-3.9.7"
            top.mkdir(parents=True)
            subprocess.run(["tar", "-xzf", zookeeper_archive[0], "-C", top, "--strip-components=1"], check=True)
            (machine.root / "etc/systemd/system/zookeeper.service").write_text(
                UNIT.format(flags=BRIEF, file=setup.file)
            )
            folder = machine.root / setup.folder[1:]
            folder.mkdir(parents=True, exist_ok=True)
            (folder / Path(setup.file).name).write_text(ZOO_CFG)
            machine.shell(f"""
                useradd --system zookeeper
                mkdir -p /var/lib/zookeeper
                echo {number} >/var/lib/zookeeper/myid
                {setup.links}
                chown zookeeper: /var/lib/zookeeper
                systemctl daemon-reload
                systemctl enable -q --now zookeeper
            """)
        found.of(3, zkprov_config_dir=setup.config_dir, zkprov_admin_port=0, zkprov_foreign_config_manager="stopped")
        wait_for(lambda: three_serve(found), 90, "three serve")
        return found

    return made


def three_serve(made: Operator) -> bool:
    """Asked without the inventory, which takes a second to read."""
    servers = (InventoryHost(machine.name, machine.address) for machine in made.machines)
    return sorted(map(mode, servers)) == ["follower", "follower", "leader"]


def is_healthy(zkprov: Zkprov) -> None:
    zkprov("status", *PATIENT).expect(0, "SAFE", "one leader")
    zkprov("prove", *PATIENT).expect(0, "SAFE")


def test_debians_package_is_healthy_and_adoption_can_be_planned(set_up: Callable[[Setup], Operator]) -> None:
    """zoo.cfg lies in a folder of root's, by update-alternatives, and `myid` beside it."""
    made = set_up(DEBIAN)
    is_healthy(made.zkprov)
    planned = made.zkprov("plan", "adopt", *PATIENT).expect(0, "restart zk3 with 3.9.7 and new zoo.cfg")
    assert "it moves to /var/lib/zookeeper.config" in planned.said
    refused = made.zkprov("plan", "adopt", "--keep-unit", *PATIENT).expect(
        3, "R12", "ZooKeeper cannot write its configuration next to zoo.cfg"
    )
    assert "chown zookeeper /etc/zookeeper/conf # on zk1, zk2, zk3" in refused.said
    for machine in made.machines:
        # the second command also gives away the link to `myid`
        machine.shell("chown zookeeper /etc/zookeeper/conf; chown -R zookeeper: /var/lib/zookeeper")
    made.zkprov("plan", "adopt", "--keep-unit", *PATIENT).expect(0, "restart zk3 with new zoo.cfg")
    made.zkprov("backup", "create").expect(0, "zk3", "whole")
    # the configuration has names, the inventory addresses
    assert "no member" not in made.zkprov("plan", "configure", *PATIENT).expect(0, "leader", "zoo.cfg differs").out


def test_the_layout_of_an_ansible_role_is_healthy_and_adoption_can_be_planned(
    set_up: Callable[[Setup], Operator],
) -> None:
    """The link to the installed release belongs to ZooKeeper's user."""
    made = set_up(ROLE)
    is_healthy(made.zkprov)
    made.zkprov("plan", "adopt", *PATIENT).expect(0, "restart zk3 with new zoo.cfg")
