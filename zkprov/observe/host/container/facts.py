"""What the reading of a container means for the `Disk` of its server, and for its next start."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.model.host.disk_facts import Disk, Recreation, RemovalObstacle
from zkprov.model.host.start_facts import Obstacle, StartFacts, StartPart
from zkprov.model.inventory.container import MOVE_COMPOSE_FILE, HostContainer
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.container.answer import ContainerAnswer, HostWithContainer, Written
from zkprov.observe.host.container.new_container import ContainerSource, recreation_of, unknown_recreation
from zkprov.observe.host.host_facts import HostFacts, interpret_answer
from zkprov.remote.container.other_starters import DROP_DEPENDENCY, LET_IT_DETACH, describe_attached, describe_requiring
from zkprov.remote.container.paths import path_in_container
from zkprov.remote.container.podman_compose import INSTALL_NEWER


class Reading(NamedTuple):
    """`new`: None if unknown, and `why_unknown` says why."""

    container: HostContainer
    of_host: HostWithContainer
    new: ContainerSource | None
    why_unknown: str = ""

    @property
    def answer(self) -> ContainerAnswer:
        return self.of_host.container


def facts_of(host: InventoryHost, reading: Reading) -> HostFacts:
    """Raises `NotFetched` for a file that must be requested."""
    answer = reading.answer
    facts = interpret_answer(replace(host, config_file=answer.zoo_cfg), reading.of_host)
    disk = facts.disk.value
    # the entry point of a container that runs may be about to start the server
    active = bool(facts.active or answer.is_running or facts.servers)
    if disk is None:
        return replace(facts, active=active)

    recreation = replace(_recreation_in(host, reading), removal_obstacles=tuple(_removal_obstacles(host, reading)))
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
        published=answer.present.published_now if answer.present else recreation.published,
    )
    if facts.servers and not facts.servers[0].here:
        disk = _with_other_server(disk, host)
    elif disk.missing_zoo_cfg and not answer.is_mounted and not facts.servers:
        disk = _as_in_new_container(disk, recreation)
    elif recreation.zoo_cfg not in ("", host.zoo_cfg):
        disk = _with_other_zoo_cfg(disk, host, recreation)
    return replace(facts, active=active, disk=replace(facts.disk, value=disk))


def _recreation_in(host: InventoryHost, reading: Reading) -> Recreation:
    if reading.new is None:
        return unknown_recreation(reading.container, reading.why_unknown, reading.answer)
    recreation = recreation_of(reading.container, reading.new, reading.answer)
    present = reading.answer.present
    if present is None or recreation.published is None:
        return recreation
    for inner, on_host in (present.published_now or {}).items():
        if on_host == host.client_port and recreation.published.get(inner) != on_host:
            why = f"its next start would not publish its client port as {on_host}; publish it as {on_host}:{inner}"
            return replace(recreation, why_unreachable=why)
    return recreation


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
        start_config=recreation.config,
        settings=recreation.settings,
        problems=disk.unexpected_problems,
        missing_zoo_cfg="",
    )


def _removal_obstacles(host: InventoryHost, reading: Reading) -> Iterator[RemovalObstacle]:
    """What would keep zkprov from stopping the container for good, and from moving its folders aside."""
    answer = reading.answer
    if answer.attached_unit:
        yield RemovalObstacle(describe_attached(answer.attached_unit), LET_IT_DETACH)
    if answer.required_by:
        yield RemovalObstacle(describe_requiring(answer.required_by), DROP_DEPENDENCY)

    folders = [host.data_dir, host.data_log_dir]
    # without a mount, config_dir belongs to something else, and stays in its place
    if path_in_container(host.config_dir, answer.mounts) is not None:
        folders.append(host.config_dir)
    for what in reading.container.why_not_movable(folders):
        yield RemovalObstacle(what, MOVE_COMPOSE_FILE)


def start_facts_of(host: InventoryHost, reading: Reading) -> StartFacts:
    """The image has Java and the jars, so only the definition can be in the way of a start."""
    recreation = _recreation_in(host, reading)
    written = reading.answer.definition.ok or Written()
    pulls = written.pulls or (reading.new is not None and reading.new.definition.always_pulls)
    may_get_other_image = pulls and "@sha256:" not in recreation.image
    present = reading.answer.present
    has_own_network = present is not None and present.published is not None
    obstacles = [Obstacle(StartPart.DEFINITION, text) for text in _start_obstacles(reading, recreation)]
    if recreation.why_unreachable:
        obstacles.append(Obstacle(StartPart.SETTINGS, recreation.why_unreachable))
    return StartFacts(
        obstacles=tuple(obstacles),
        unknown=("each start pulls the image, which may then be another one",) if may_get_other_image else (),
        listeners=reading.answer.listeners,
        has_own_network=has_own_network,
        recreation=recreation,
        volatile=reading.of_host.volatile,
        supervision=reading.of_host.supervision,
    )


def _start_obstacles(reading: Reading, recreation: Recreation) -> Iterator[str]:
    answer = reading.answer
    if reading.new is None:
        yield recreation.why_unknown
    if answer.attached_unit:
        yield f"{describe_attached(answer.attached_unit)}; {LET_IT_DETACH}"
    if reading.new is None or not recreation.is_on_restart:
        return
    if answer.required_by:
        yield f"{describe_requiring(answer.required_by)}; {DROP_DEPENDENCY}"
    if reading.new.replaces_others:
        yield f"{reading.new.replaces_others}; {INSTALL_NEWER}"
