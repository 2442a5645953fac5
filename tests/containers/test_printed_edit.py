"""A Compose file that is edited exactly as `add-node` has printed it grows to four servers."""

from __future__ import annotations

import pytest
import yaml

from tests.containers.site import NEW, QUICK
from tests.containers.test_growing_a_project import SLOW, ComposePlugin, Project, project, pytestmark
from tests.images import build
from tests.real.driver import Load, mode, wait_for
from tests.support.printed_edit import with_printed_edit
from zkprov.model.inventory.hosts import InventoryHost

__all__ = ["project", "pytestmark"]


def on_localhost(number: int) -> dict:
    environment = {
        "ZOOKEEPER_SERVER_ID": number,
        "ZOOKEEPER_CLIENT_PORT": 2180 + number,
        "ZOOKEEPER_ADMIN_ENABLE_SERVER": "false",
        "ZOOKEEPER_SERVERS": ";".join(f"localhost:{n}2888:{n}3888" for n in (1, 2, 3)),
    }
    return {"network_mode": "host", "environment": environment}


def with_profile(number: int) -> dict:
    hosts = {n: "0.0.0.0" if n == number else f"zoo{n}" for n in (1, 2, 3)}
    environment = {
        "ZOO_MY_ID": number,
        "ZOO_SERVERS": " ".join(f"server.{n}={host}:2888:3888" for n, host in hosts.items()),
        "ZOO_CFG_EXTRA": "clientPort=2181 peerPort=2888",
    }
    return {"profiles": ["zookeeper"], "ports": [f"{2180 + number}:2181"], "environment": environment}


def grow(made: Project, document: dict, ports: list[int], new: str, entry: dict | None = None) -> None:
    file = made.machine.root / "srv/zk/compose.yml"
    file.write_text(yaml.safe_dump(document))
    servers = [InventoryHost(str(port), made.machine.address, client_port=port) for port in ports]
    made.start_and_discover(servers)
    made.zkprov("status", "--timeout", "20").expect(0, "SAFE")

    lines = made.zkprov("add-node", new, *QUICK, "-o", "json").expect(2).json["refusal"]["evidence"]
    print(*lines, sep="\n")
    file.write_text(yaml.safe_dump(with_printed_edit(document, lines)))
    if entry:
        made.site.change_inventory(lambda group: group["hosts"].update({new: entry}))
    made.zkprov("check", "--timeout", "20").expect(4, f"zkprov add-node {new}")
    with Load(servers, per_s=5) as load:
        made.zkprov("add-node", new, *QUICK, **SLOW).expect(0, "has the members {1,2,3,4}")
    made.zkprov("status", "--timeout", "20").expect(0, "SAFE", "4 of 4")
    assert load.acknowledged and not load.missing(servers[0])


@pytest.mark.parametrize(("kind", "service"), [("confluent", on_localhost), ("official", with_profile)])
def test_the_printed_edit_is_enough(project: Project, kind, service) -> None:
    image = build.zookeeper(NEW, kind)
    ComposePlugin(project.machine, ()).load(image)
    services = {f"zoo{number}": {"image": image.name, **service(number)} for number in (1, 2, 3)}
    grow(project, {"services": services}, [2181, 2182, 2183], "zoo4")


def test_a_listed_service_gets_the_folders_of_its_anonymous_volumes(project: Project) -> None:
    services = {f"zoo{number}": {"image": project.image.name, **with_profile(number)} for number in (1, 2, 3)}
    entry = {
        "ansible_host": project.machine.address,
        "zkprov_address": "zoo4",
        "zkprov_container": "zk-zoo4-1",
        "zkprov_compose_service": "zoo4",
        "zkprov_client_port": 2184,
    }
    grow(project, {"services": services}, [2181, 2182, 2183], "zoo4", entry)


def built_in_two_networks(number: int) -> dict:
    """Which address a server takes for its own name is left to chance. Here, zoo3 takes that of the wrong network.

    It still joins a running ensemble, because the server with the highest id opens its connections itself.
    """
    return {
        "build": ".",
        "ports": [f"{2180 + number}:2181"],
        "networks": {"back": {"ipv4_address": f"172.30.1.1{number}"}, "front": {"ipv4_address": f"172.30.2.1{number}"}},
        "extra_hosts": [f"zoo{n}:172.30.{2 if n == number == 3 else 1}.1{n}" for n in (1, 2, 3)],
        "environment": {"ZOO_MY_ID": number, "ZOO_SERVERS": "${MEMBERS}", "ZOO_CFG_EXTRA": "${EXTRA:-}"},
    }


def test_included_and_built_members_in_two_networks_get_advice_that_works(project: Project) -> None:
    folder = project.machine.root / "srv/zk"
    zkprov = project.zkprov
    services = {f"zoo{number}": built_in_two_networks(number) for number in (1, 2, 3)}
    subnets = {"back": "172.30.1.0/24", "front": "172.30.2.0/24"}
    networks = {name: {"ipam": {"config": [{"subnet": subnet}]}} for name, subnet in subnets.items()}

    def save(members: int, extra: str) -> None:
        lines = " ".join(f"server.{n}=zoo{n}:2888:3888;2181" for n in range(1, members + 1))
        (folder / ".env").write_text(f'MEMBERS="{lines}"\nEXTRA={extra}\n')
        (folder / "zoo.yml").write_text(yaml.safe_dump({"services": services, "networks": networks}))

    save(3, "")
    (folder / "compose.yml").write_text("include:\n  - zoo.yml\n")
    for name in services:
        project.machine.shell(f"docker tag {project.image.name} zk-{name}")  # as if Compose had built it
    project.machine.shell("cd /srv/zk; docker compose up -d zoo1 zoo2", timeout_s=120)
    wait_for(lambda: mode(project.server(1)), 240, "a quorum")
    project.start_and_discover()

    zkprov("check", "--timeout", "20").expect(4, "give all members quorumListenOnAllIPs=true", "zkprov restart zoo3")
    save(3, "quorumListenOnAllIPs=true")
    zkprov("restart", *QUICK, **SLOW).expect(0)

    lines = zkprov("add-node", "zoo4", *QUICK, "-o", "json").expect(2).json["refusal"]["evidence"]
    print(*lines, sep="\n")
    assert lines[0] == "/srv/zk/zoo.yml needs a service zoo4:"
    assert any(line.startswith("MEMBERS in /srv/zk/.env") for line in lines)
    services |= yaml.safe_load("\n".join(line for line in lines if line.startswith(" ")))
    save(4, "quorumListenOnAllIPs=true")
    zkprov("add-node", "zoo4", *QUICK, **SLOW).expect(0, "has the members {1,2,3,4}")


def test_stopped_containers_are_discovered_and_started(project: Project) -> None:
    project.define(range(1, 4), 3)
    project.start_and_discover()
    inventory = project.site.inventory
    hosts = yaml.safe_load(inventory.read_text())["all"]["children"]["zookeeper"]["hosts"]
    connect = ("--connect", ",".join(str(project.server(number).client) for number in (1, 2, 3)), "--timeout", "20")
    reach = ("--ssh-user", "ops", "--ssh-key", str(project.site.machines.key), "--foreign-config-manager", "stopped")
    for services in ("zoo1", "zoo2 zoo3"):
        project.machine.shell(f"cd /srv/zk; docker compose stop {services}", timeout_s=120)
        project.zkprov("discover", *connect, *reach, "--out", str(inventory), "--overwrite", inventory=False).expect(0)
        assert yaml.safe_load(inventory.read_text())["all"]["children"]["zookeeper"]["hosts"] == hosts
    project.zkprov("restart", "--only", "zoo1,zoo2,zoo3", *QUICK, **SLOW).expect(0)
