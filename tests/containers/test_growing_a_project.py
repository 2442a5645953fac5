"""One Compose project on one host grows and shrinks as the manual says. The servers know each other by their service names."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from tests.containers.machines import ContainerMachines
from tests.containers.other_layouts import ComposePlugin
from tests.containers.site import NEW, QUICK, Site
from tests.hosts.conftest import ending_connections
from tests.hosts.operator import PASSWORD
from tests.images import build
from tests.real.driver import Load, live_config, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(1800),
    pytest.mark.usefixtures("can_have_containers", "has_newer_programs"),
]
SLOW = {"timeout_s": 600}


class Project:
    """It has no volumes but those of the image, and publishes only the client ports, under other numbers."""

    def __init__(self, machines: ContainerMachines, folder: Path) -> None:
        self.machine = machines[0]
        self.site = Site(machines, [], folder)
        self.zkprov = self.site.zkprov
        self.services: dict[str, dict] = {}
        self.image = build.zookeeper(NEW)
        ComposePlugin(self.machine, ()).load(self.image)
        self.machine.shell("mkdir /srv/zk")

    def define(self, numbers: range, members: int, **more: object) -> None:
        lines = " ".join(f"server.{n}=zoo{n}:2888:3888;2181" for n in range(1, members + 1))
        for number in numbers:
            service = {"image": self.image.name, "restart": "always", "ports": [f"{2180 + number}:2181"], **more}
            self.services[f"zoo{number}"] = service | {"environment": {"ZOO_MY_ID": number, "ZOO_SERVERS": lines}}
        self.save()

    def save(self) -> None:
        (self.machine.root / "srv/zk/compose.yml").write_text(yaml.safe_dump({"services": self.services}))

    def server(self, number: int) -> InventoryHost:
        return InventoryHost(f"zoo{number}", self.machine.address, client_port=2180 + number)

    def start_and_discover(self, servers: Sequence[InventoryHost] = ()) -> None:
        servers = servers or [self.server(number) for number in (1, 2, 3)]
        self.machine.shell("cd /srv/zk; docker compose --profile zookeeper up -d", timeout_s=120)
        wait_for(lambda: all(map(mode, servers)), 120, "an ensemble that serves")
        reach = ("--ssh-user", "ops", "--ssh-key", str(self.site.machines.key), "--foreign-config-manager", "stopped")
        connect = ("--connect", str(servers[0].client), "--timeout", "20")
        self.zkprov("discover", *connect, *reach, "--out", str(self.site.inventory), inventory=False).expect(0)

    def running(self) -> list[str]:
        return sorted(self.machine.shell("docker ps --format '{{.Names}}'").split())

    @contextmanager
    def under_load(self, remaining: range) -> Iterator[None]:
        with Load([self.server(number) for number in (1, 2, 3)], per_s=5) as load:
            wait_for(lambda: len(load.acknowledged) > 10, what="the first writes")
            yield
        for number in remaining:
            assert not load.missing(self.server(number)), number


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    with ending_connections(monkeypatch), ContainerMachines(tmp_path / "machines", 1) as machines:
        monkeypatch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-o UserKnownHostsFile={machines.known_hosts}")
        yield Project(machines, tmp_path)


def test_static_members_need_one_edit_and_one_command(project: Project) -> None:
    zkprov = project.zkprov
    project.define(range(1, 4), 3)
    project.start_and_discover()
    inventory = project.site.inventory.read_text()
    zkprov("add-node", "zoo4", *QUICK).expect(2, 'append " server.4=zoo4:2888:3888;2181" to ZOO_SERVERS')

    with project.under_load(range(1, 5)):
        project.define(range(1, 5), 4)
        project.services["zoo4"]["environment"]["JVMFLAGS"] = "-XX:+NoSuchFlag"
        project.save()
        zkprov("add-node", "zoo4", *QUICK, **SLOW).expect(4, "NoSuchFlag", "zoo4 is stopped")
        assert project.running() == ["zk-zoo1-1", "zk-zoo2-1", "zk-zoo3-1"]

        project.define(range(4, 5), 4)
        project.site.kill_at("create its container", "add-node", "zoo4", *QUICK, after_s=1.0)
        zkprov("resume", "--lock-timeout", "2m", **SLOW).expect(0, "has the members {1,2,3,4}")
    zkprov("check", "--timeout", "20").expect(0, "24 connections")
    zkprov("discover", "--timeout", "20").expect(4, "no host in the inventory for server 4")

    with project.under_load(range(1, 4)):
        project.define(range(1, 4), 3)
        leaving = project.services.pop("zoo4")
        project.save()
        assert "put the service zoo4 back" in zkprov("restart", *QUICK).said
        project.services["zoo4"] = leaving
        project.save()
        zkprov("restart", *QUICK, **SLOW).expect(0, "has the members {1,2,3}", "docker rm --force zk-zoo4-1")
        project.machine.shell("docker rm --force zk-zoo4-1")
    del project.services["zoo4"]
    project.save()
    zkprov("check", "--timeout", "20").expect(0, "12 connections")
    followers = [server for server in map(project.server, (1, 2, 3)) if mode(server) == "follower"]
    assert [live_config(server).count(":participant") for server in followers] == [3, 3]
    assert project.site.inventory.read_text() == inventory

    # only a test from inside the container meets this rule
    enter = "nsenter -n -t $(docker inspect -f '{{.State.Pid}}' zk-zoo2-1)"
    project.machine.shell(f"{enter} iptables -I OUTPUT -p tcp --syn --dport 2888 -j REJECT")
    zkprov("check", "--timeout", "20").expect(4, "zoo2 cannot reach the quorum port")


def test_dynamic_members_need_no_published_quorum_ports(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    """The folder of the project is closed to the servers' user, as the umask of a hardened host leaves it."""
    zkprov = project.zkprov
    monkeypatch.setenv("ZKPROV_SUPER_PASSWORD", PASSWORD)
    for number in (1, 2, 3):
        project.machine.shell(f"install -d -o 1000 /srv/zk/conf{number}; chmod 750 /srv/zk")
        project.define(range(number, number + 1), 3, volumes=[f"./conf{number}:/conf"])
    project.start_and_discover()
    project.site.change_inventory(lambda group: group["vars"].update(zkprov_super_password=PASSWORD))
    project.define(range(4, 5), 3, volumes=["./conf4:/conf"])
    zkprov("add-node", "zoo4", *QUICK).expect(3, "zkprov adopt", "/srv/zk/zoo4-data:/data")

    project.define(range(4, 5), 3, volumes=["./conf4:/conf", "./data4:/data", "./log4:/datalog"])
    with project.under_load(range(1, 5)):
        zkprov("adopt", *QUICK, **SLOW).expect(0)
        project.site.kill_at("install, configure", "add-node", "zoo4", *QUICK)
        zkprov("resume", "--lock-timeout", "2m", **SLOW).expect(0, "has the members {1,2,3,4}")
    assert "server.4=zoo4:2888:3888:participant;0.0.0.0:2181" in live_config(project.server(1))

    # Ansible must reach the host too
    assert "zoo4" in zkprov("backup", "create", "--timeout", "20", **SLOW).expect(0).said
    zkprov("remove-node", "zoo4", *QUICK, **SLOW).expect(0)
    zkprov("check", "--timeout", "20").expect(0)
    del project.services["zoo4"]
    project.save()
    zkprov("check", "--timeout", "20").expect(0)
    zkprov("restart", "zoo1", "--dry-run", "--timeout", "20").expect(0)
