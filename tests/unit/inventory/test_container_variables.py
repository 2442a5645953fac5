"""The variables of a server in a container."""

from __future__ import annotations

from typing import Any

import pytest

from zkprov.inventory.host_variables import host_of
from zkprov.inventory.read import clashes
from zkprov.model.errors import BadInput
from zkprov.model.inventory.container import HostContainer, Runtime

BY_COMPOSE = {"zkprov_container": "zk", "zkprov_compose_file": "/srv/compose.yml", "zkprov_compose_service": "zoo"}


def test_compose_starts_the_container() -> None:
    host = host_of("zk1", BY_COMPOSE, "i.yml")
    assert host.container == HostContainer("zk", compose_files=("/srv/compose.yml",), service="zoo")
    assert (host.has_unit, host.has_image, host.installs_releases) == (False, True, False)
    assert host.why_no_switch == "the image in /srv/compose.yml decides its release"


def test_without_a_compose_file_the_unit_starts_it() -> None:
    host = host_of("zk1", {"zkprov_container": "zk", "zkprov_container_runtime": "podman"}, "i.yml")
    assert host.container == HostContainer("zk", Runtime.PODMAN, unit="zookeeper")
    assert host.has_unit


@pytest.mark.parametrize("files", [["/a.yml", "/b.yml"], "/a.yml,/b.yml", '["/a.yml", "/b.yml"]'])
def test_several_compose_files_keep_their_order(files: object) -> None:
    assert host_of("zk1", BY_COMPOSE | {"zkprov_compose_file": files}, "i.yml").compose_files == ("/a.yml", "/b.yml")


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"zkprov_container": None}, "but zkprov_container is not"),
        ({"zkprov_compose_service": None}, "but not zkprov_compose_service"),
        ({"zkprov_compose_file": None}, "but not zkprov_compose_file"),
        ({"zkprov_compose_file": []}, "is empty"),
        ({"zkprov_compose_file": "compose.yml"}, "not an absolute path"),
        ({"zkprov_container": "--all"}, "not the name of a container"),
        ({"zkprov_container_runtime": "lxc"}, "not a container runtime"),
        ({"ansible_connection": "local"}, "but ansible_connection is local"),
        (
            {"zkprov_start_command": "a", "zkprov_stop_command": "b", "zkprov_is_active_command": "c"},
            "zkprov_container and zkprov_start_command are both set",
        ),
    ],
)
def test_mistakes_are_named(changes: dict[str, Any], problem: str) -> None:
    with pytest.raises(BadInput, match=problem):
        host_of("zk1", BY_COMPOSE | changes, "i.yml")


def test_two_hosts_cannot_share_a_container() -> None:
    def host_on_one_machine(number: int) -> Any:
        ports = {
            f"zkprov_{name}_port": number * 1000 + n for n, name in enumerate(("client", "quorum", "election", "admin"))
        }
        own = {"ansible_host": "10.0.0.1", "zkprov_data_dir": f"/srv/{number}"}
        return host_of(f"zk{number}", BY_COMPOSE | ports | own, "i.yml")

    errors = clashes("i.yml", [host_on_one_machine(1), host_on_one_machine(2)])
    assert [error.problem for error in errors] == ["zk1 also uses the container zk on 10.0.0.1"]
