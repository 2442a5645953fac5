"""The `Disk` of a server in a container."""

from __future__ import annotations

from msgspec.structs import replace

from zkprov.connect.ssh.connections import Connections
from zkprov.model.host.disk_facts import Disk, Recreation
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.container.new_container import recreation_of, unknown_recreation
from zkprov.observe.host.container.reader import Reading, read_container
from zkprov.observe.host.container.removal import removal_obstacles
from zkprov.observe.host.remote import RemoteHostFacts, interpret_document


def read_container_host(connections: Connections, host: InventoryHost, more: dict[str, list[str]]) -> RemoteHostFacts:
    """Raises what `read_container` and `interpret_document` raise."""
    return facts_of(host, read_container(connections, host, more))


def facts_of(host: InventoryHost, reading: Reading) -> RemoteHostFacts:
    answer = reading.answer
    facts = interpret_document(replace(host, config_file=answer.zoo_cfg), reading.host_facts)
    disk = facts.disk.value
    # the entry point of a container that runs may be about to start the server
    active = bool(facts.active or answer.is_running or facts.servers)
    if disk is None:
        return replace(facts, active=active)

    recreation = replace(recreation_in(reading), removal_obstacles=tuple(removal_obstacles(host, reading)))
    if not _has_same_data(disk, recreation):
        recreation = replace(recreation, keeps_data=False)
    if answer.present is not None and not (answer.is_mounted and answer.zoo_cfg == recreation.zoo_cfg):
        # the definition may have a new mount, but the present container writes a `reconfig` elsewhere
        recreation = replace(recreation, keeps_config=False, has_new_config_mount=recreation.keeps_config)
    disk = replace(
        disk,
        active=active,
        unit=f"{reading.container.unit}.service" if reading.container.unit else "",
        unit_differs=False,
        recreation=recreation,
        published=answer.present.published if answer.present else recreation.published,
    )
    if facts.servers and not facts.servers[0].here:
        disk = _with_other_server(disk, host)
    elif disk.missing_zoo_cfg and not answer.is_mounted and not facts.servers:
        disk = _as_in_new_container(disk, recreation)
    elif recreation.zoo_cfg not in ("", host.zoo_cfg):
        disk = _with_other_zoo_cfg(disk, host, recreation)
    return replace(facts, active=active, disk=replace(facts.disk, value=disk))


def recreation_in(reading: Reading) -> Recreation:
    if reading.new is None:
        return unknown_recreation(reading.container, reading.why_unknown, reading.answer)
    return recreation_of(reading.container, reading.new, reading.answer)


def _has_same_data(disk: Disk, recreation: Recreation) -> bool:
    """False if the definition has other folders or volumes for the data than the present container."""
    if "dataDir" not in disk.settings or "dataDir" not in recreation.settings:
        return True
    return _data_folders(disk.settings) == _data_folders(recreation.settings)


def _data_folders(settings: dict[str, str]) -> tuple[str, str]:
    data_dir = settings["dataDir"].rstrip("/")
    return data_dir, settings.get("dataLogDir", "").rstrip("/") or data_dir


def _with_other_server(disk: Disk, host: InventoryHost) -> Disk:
    text = f"a server outside the container {host.container_name} uses {host.data_dir}"
    problems = (text, *disk.unexpected_problems)
    return replace(disk, problems=problems, server_elsewhere=text, missing_zoo_cfg="", needs_discovery=True)


def _with_other_zoo_cfg(disk: Disk, host: InventoryHost, recreation: Recreation) -> Disk:
    text = f"{recreation.source} mounts {recreation.zoo_cfg}, but the inventory says {host.zoo_cfg}"
    return replace(disk, problems=(*disk.problems, text), data_elsewhere=disk.data_elsewhere or text)


def _as_in_new_container(disk: Disk, recreation: Recreation) -> Disk:
    """A stopped server whose zoo.cfg has gone with its container. The next start writes that file again."""
    if recreation.config is None or not disk.has_data:
        return disk
    return replace(
        disk,
        acting=recreation.config,
        settings=recreation.settings,
        problems=disk.unexpected_problems,
        missing_zoo_cfg="",
    )
