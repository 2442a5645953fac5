"""The inventory host of a Compose service that the inventory lacks. It is reached like a member in the same project."""

from __future__ import annotations

import posixpath
from collections.abc import Sequence
from itertools import chain

from msgspec.structs import replace

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, loopback
from zkprov.model.container.project import ComposeProject, ComposeService
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.inventory.hosts import InventoryHost

ADMIN_PORT = "8080"
"""ZooKeeper's default for `admin.serverPort`."""


def draft_host(member: InventoryHost, project: ComposeProject, service: ComposeService) -> InventoryHost:
    """Enough to read what the service's container would start with. `member`: a host of the same project."""
    folder = f"/var/lib/zkprov/{service.name}/no-volume"
    published = service.published or {}
    return replace(
        member,
        name=service.name,
        found_beside=member.name,
        address=service.name,
        id=None,
        further_addresses=None,
        quorum_group=None,
        quorum_weight=None,
        is_absent=False,
        tunnel=member.tunnel or bool(service.names),
        client_port=published.get(member.listening_port) or next(iter(published.values()), 0),
        inner_client_port=member.listening_port,
        config_dir=InventoryHost("", "").config_dir,
        config_file="",
        data_dir=folder,
        data_log_dir=folder,
        backup_dir="",
        container_name=service.container_name,
        compose_service=service.name,
        compose_project=project.name,
    )


def as_defined(draft: InventoryHost, recreation: Recreation, known: Sequence[Members]) -> InventoryHost:
    """The host with the folders, the id and the ports of its container. Its `client_port` is 0 if that is not published.

    `known`: the configurations that the members have, or would start with
    """
    host = _with_folders(draft, recreation)
    line = _line_of(draft, recreation, known) if names_members(recreation, known) else None
    if line is not None:
        address = line.address
        host = replace(host, address=address.host, quorum_port=address.quorum_port, election_port=address.election_port)
        host = replace(host, id=line.id, role=line.role)
    elif all(recreation.my_id not in members.ids for members in known):
        host = replace(host, id=recreation.my_id)
    return _with_ports(host, recreation)


def names_members(recreation: Recreation, known: Sequence[Members]) -> bool:
    """Whether the container would start with the address of a server in one of the `known` configurations."""
    servers = recreation.config.members.servers if recreation.config else ()
    return any(_names_other_host(mine) and _has_place_of(members, mine) for mine in servers for members in known)


def awaits_files(recreation: Recreation) -> bool:
    """Whether the service has no container yet, and a mount into which zkprov can write its configuration."""
    is_alone = recreation.config is not None and len(recreation.config.members.servers) <= 1
    return is_alone and recreation.keeps_config and not recreation.running_image


def with_inner_client_port(host: InventoryHost, published: dict[int, int] | None) -> InventoryHost:
    """The host, with the port in its container that is published as its `client_port`."""
    inner = [port for port, on_host in (published or {}).items() if on_host == host.client_port]
    return replace(host, inner_client_port=inner[0] if inner else None)


def _names_other_host(server: Server) -> bool:
    """The official image starts alone with `localhost:2888:3888`."""
    address = server.address
    is_default = loopback(address.host) and (address.quorum_port, server.id) == (2888, 1)
    return address.host not in WILDCARDS and not is_default


def _has_place_of(members: Members, server: Server) -> bool:
    return any(server.same_place(member) for member in members.servers)


def with_data_folders(host: InventoryHost, recreation: Recreation) -> InventoryHost:
    """A volume has no folder until Compose has created the container."""

    def on_host(setting: str) -> str:
        path = recreation.settings.get(setting, "")
        is_mounted = any(f"{path}/".startswith(f"{folder}/") for folder in recreation.kept_folders)
        return path if is_mounted else ""

    data_dir = on_host("dataDir") or host.data_dir
    return replace(host, data_dir=data_dir, data_log_dir=on_host("dataLogDir") or data_dir)


def _with_folders(host: InventoryHost, recreation: Recreation) -> InventoryHost:
    host = with_data_folders(host, recreation)
    if not recreation.zoo_cfg:
        return host
    folder, name = posixpath.split(recreation.zoo_cfg)
    if name == "zoo.cfg" and folder in recreation.kept_folders:
        return replace(host, config_dir=folder)
    # the folder on the host has other files of the operator, so zkprov must never move it aside
    return replace(host, config_file=recreation.zoo_cfg, config_dir=host.own_config_dir)


def _line_of(host: InventoryHost, recreation: Recreation, known: Sequence[Members]) -> Server | None:
    """By the names of its service, because a copied service may still have the id of the original; otherwise by its id."""
    project = recreation.project or ComposeProject("", ())
    own = [recreation.config.members] if recreation.config else []
    lines = [line for members in (*known, *own) for line in members.servers if line.address.host not in WILDCARDS]
    services = [project.service_at(line.address.host) for line in lines]
    by_name = (line for line, at in zip(lines, services, strict=True) if at and at.name == host.compose_service)
    by_id = (line for line, at in zip(lines, services, strict=True) if at is None and line.id == recreation.my_id)
    return next(chain(by_name, by_id), None)


def _with_ports(host: InventoryHost, recreation: Recreation) -> InventoryHost:
    def on_host(port: str | int) -> int:
        number = int(port) if str(port).isdecimal() else 0
        return number if recreation.published is None else recreation.published.get(number, 0)

    settings = recreation.settings
    members = recreation.config.members if recreation.config else Members(())
    if len(members.servers) > 1:
        line = members.get(recreation.my_id or 0)
        inner_port = str(line.client.port) if line and line.client else settings.get("clientPort", "")
        if inner_port.isdecimal():
            host = replace(host, client_port=on_host(inner_port), inner_client_port=int(inner_port))
    if host.admin_port:
        host = replace(host, admin_port=on_host(settings.get("admin.serverPort", ADMIN_PORT)) or None)
    return with_inner_client_port(host, recreation.published) if host.client_port else host
