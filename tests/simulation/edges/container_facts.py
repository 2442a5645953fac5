"""What zkprov reads about the container of a simulated machine. zkprov's own `new_start` says what it would start with.

The machine's files have the paths of the host, as a survey shows them. Those of the container are in `definition` only.
"""

from __future__ import annotations

from functools import lru_cache
from hashlib import sha256

from msgspec.structs import replace

from tests.simulation.world.compose import COMPOSE_FILE, ComposeService
from tests.simulation.world.machine import Machine
from zkprov.containers.new_start import NewStart, new_start
from zkprov.model.container.spec import ContainerSpec, Mount
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.container.paths import PATH_KEY, path_in_container, path_on_host, with_container_paths

Pairs = tuple[tuple[str, str], ...]


def mounts_of(host: InventoryHost) -> Pairs:
    """(path in the container, path on the host)."""
    return ("/conf", host.config_dir), ("/data", host.data_dir), ("/datalog", host.data_log_dir)


def definition(machine: Machine) -> ContainerSpec:
    assert machine.compose is not None
    return _spec(machine.compose.defined, mounts_of(machine.host), _mounted_files(machine))


def recreation(machine: Machine) -> Recreation:
    """Like `observe.host.container.new_container.recreation_of`."""
    compose = machine.compose
    assert compose is not None
    mounts = mounts_of(machine.host)
    start = _new_start(compose.defined, mounts, _mounted_files(machine))
    paths = {key: path_on_host(value, mounts) for key, value in start.settings.items() if PATH_KEY.fullmatch(key)}
    return replace(
        start.as_recreation(COMPOSE_FILE, present_id=None),
        settings=start.settings | paths,
        image=compose.defined.image,
        running_image=compose.present.image if compose.present else "",
        keeps_data=compose.keeps_data,
        is_outdated=compose.is_outdated,
        is_on_restart=compose.is_outdated or compose.present is None,
        revision=sha256(repr(compose.defined).encode()).hexdigest()[:16],
        zoo_cfg=machine.host.zoo_cfg,
        kept_folders=tuple(source for _, source in mounts),
    )


def _mounted_files(machine: Machine) -> Pairs:
    folders = tuple(f"{source}/" for _, source in mounts_of(machine.host))
    return tuple(file for file in machine.files.items() if file[0].startswith(folders))


def _spec(service: ComposeService, mounts: Pairs, files: Pairs) -> ContainerSpec:
    return ContainerSpec(
        service.image,
        environment=dict(service.variables),
        mounts=tuple(Mount(*pair) for pair in mounts),
        files={path_in_container(path, mounts): with_container_paths(text, mounts) for path, text in files},
    )


@lru_cache(maxsize=1024)
def _new_start(service: ComposeService, mounts: Pairs, files: Pairs) -> NewStart:
    return new_start(_spec(service, mounts, files))
