"""A Compose file that is edited exactly as `add-node` has printed it grows to four servers."""

from __future__ import annotations

import pytest
import yaml

from tests.containers.site import NEW, QUICK
from tests.containers.test_growing_a_project import SLOW, ComposePlugin, Project, project, pytestmark
from tests.images import build
from tests.real.driver import Load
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
