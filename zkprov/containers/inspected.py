"""What Docker and podman report about a container and an image, and the container that a definition makes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from zkprov.model.container.definition import (
    UNKNOWN,
    Definition,
    UnknownDefinition,
    Volume,
    VolumeKind,
    mount_of,
    variables_in,
    variables_in_file,
)
from zkprov.model.container.spec import ContainerSpec, Mount

_PROXIES = ("http_proxy", "https_proxy", "ftp_proxy", "all_proxy", "no_proxy")
_OF_RUNTIME = frozenset({"container", "home", "hostname", "path", "term", *_PROXIES})
"""Variables that the runtime adds by itself, in lower case."""
_OF_SYSTEMD = ("NOTIFY_SOCKET", "LISTEN_", "container_")


class Settings(msgspec.Struct, frozen=True, rename="pascal"):
    """`entrypoint`: podman before 5 joins that of a container to one text."""

    image: str = ""
    env: tuple[str, ...] | None = None
    entrypoint: tuple[str, ...] | str | None = None
    cmd: tuple[str, ...] | None = None
    hostname: str = ""
    domainname: str = ""
    user: str = ""
    volumes: dict[str, Any] | None = None

    def __repr__(self) -> str:
        return f"Settings(image={self.image!r})"

    @property
    def environment(self) -> dict[str, str]:
        return variables_in(self.env or (), {})

    @property
    def entry_point(self) -> tuple[str, ...]:
        if isinstance(self.entrypoint, str):
            return tuple(self.entrypoint.split())
        return self.entrypoint or ()


class InspectedImage(msgspec.Struct, frozen=True, rename="pascal"):
    id: str
    config: Settings = Settings()


class _Mount(msgspec.Struct, frozen=True, rename="pascal"):
    destination: str
    type: str = "bind"
    source: str = ""
    is_writable: bool = msgspec.field(default=True, name="RW")


class _Binding(msgspec.Struct, frozen=True, rename="pascal"):
    host_port: str = ""


class _HostSettings(msgspec.Struct, frozen=True, rename="pascal"):
    network_mode: str = ""
    port_bindings: dict[str, tuple[_Binding, ...] | None] | None = None
    tmpfs: dict[str, str] | None = None
    memory: int = 0


class _NetworkSettings(msgspec.Struct, frozen=True, rename="pascal"):
    ports: dict[str, tuple[_Binding, ...] | None] | None = None


class InspectedContainer(msgspec.Struct, frozen=True, rename="pascal"):
    """`image`: the id of its image."""

    id: str
    image: str
    config: Settings = Settings()
    mounts: tuple[_Mount, ...] | None = None
    host_config: _HostSettings = _HostSettings()
    network_settings: _NetworkSettings | None = None

    @property
    def published(self) -> dict[int, int] | None:
        """Port in the container → port on the host; None if it uses the host's network."""
        return None if self.host_config.network_mode == "host" else _numbers(self.host_config.port_bindings)

    @property
    def published_now(self) -> dict[int, int] | None:
        """Like `published`, with the numbers that the runtime has chosen for this start."""
        chosen = _numbers(self.network_settings.ports if self.network_settings else None)
        return None if self.published is None else chosen | self.published

    @property
    def volume_folders(self) -> dict[str, str]:
        """Path in the container → folder on the host, for its named and anonymous volumes."""
        return {mount.destination: mount.source for mount in self.mounts or () if mount.type == "volume"}

    @property
    def sources(self) -> dict[str, str]:
        """Path in the container → path on the host, for all mounts that have one."""
        return {mount.destination: mount.source for mount in self.mounts or () if mount.source}

    def as_definition(self) -> Definition:
        """The definition of a container that is made as this one was."""
        volumes = [Volume(VolumeKind.MEMORY, target) for target in self.host_config.tmpfs or ()]
        for mount in self.mounts or ():
            kind = VolumeKind.BIND if mount.source else VolumeKind.MEMORY
            volumes.append(Volume(kind, mount.destination, mount.source, is_read_only=not mount.is_writable))
        return Definition(
            image=self.image,
            entry_point=self.config.entry_point,
            arguments=self.config.cmd,
            environment=self.config.environment,
            hostname=self.config.hostname,
            domain=self.config.domainname,
            user=self.config.user,
            volumes=tuple(volumes),
            published=self.published,
        )


def _numbers(ports: Mapping[str, tuple[_Binding, ...] | None] | None) -> dict[int, int]:
    numbers = {}
    for name, bindings in (ports or {}).items():
        port = name.removesuffix("/tcp")
        if port.isdecimal() and bindings and bindings[0].host_port.isdecimal() and int(bindings[0].host_port):
            numbers[int(port)] = int(bindings[0].host_port)
    return numbers


def new_mounts(
    definition: Definition, image: InspectedImage | None, folders: Mapping[str, str], present: InspectedContainer | None
) -> tuple[Mount, ...]:
    """The mounts of a new container. `folders`: named volume → its folder on the host."""
    of_image = (image.config.volumes if image else None) or {}
    volumes = {target.rstrip("/"): Volume(VolumeKind.ANONYMOUS, target.rstrip("/")) for target in of_image}
    volumes |= {volume.target: volume for volume in definition.volumes}
    inherited = None
    if definition.keeps_anonymous:
        inherited = present.volume_folders if present else {}
    return tuple(mount_of(volume, folders, inherited) for volume in volumes.values())


def new_spec(
    definition: Definition, image: InspectedImage, env_files: Mapping[str, str | None], host_name: str
) -> ContainerSpec:
    """A new container, still without mounts. `env_files`: path → text, or None. Raises `UnknownDefinition`."""
    environment = image.config.environment
    for path in definition.env_files:
        text = env_files.get(path)
        if text is None:
            raise UnknownDefinition(f"{path} cannot be read")
        environment |= variables_in_file(text)
    environment |= definition.environment

    # without a name of its own, a container in its own network is named by its random id
    full_name = definition.hostname or (host_name if definition.published is None else UNKNOWN)
    environment.setdefault("HOSTNAME", full_name)
    hostname, _, domain = ("" if UNKNOWN in full_name else full_name).partition(".")

    has_own_entry_point = definition.entry_point is not None
    arguments_of_image = () if has_own_entry_point else image.config.cmd
    return ContainerSpec(
        image=definition.image,
        entry_point=(definition.entry_point or ()) if has_own_entry_point else image.config.entry_point,
        arguments=definition.arguments or arguments_of_image or (),
        environment={name: value for name, value in environment.items() if UNKNOWN not in name + value},
        unknown_variables=frozenset(name for name, value in environment.items() if UNKNOWN in value),
        has_unknown_names=any(UNKNOWN in name for name in environment),
        hostname=hostname,
        domain=definition.domain or domain,
        unknown_files=frozenset(volume.target for volume in definition.volumes if volume.kind is VolumeKind.COPIED),
        user=definition.user,
    )


def is_made_from(present: InspectedContainer, spec: ContainerSpec, image: InspectedImage) -> bool:
    """Whether the present container has the image, the command, the variables and the mounts of a new one."""
    has_image = present.image.removeprefix("sha256:") == image.id.removeprefix("sha256:")
    command = (*present.config.entry_point, *(present.config.cmd or ()))
    has_command = " ".join(command).split() == " ".join((*spec.entry_point, *spec.arguments)).split()
    has_mounts = all(present.sources.get(mount.target) == mount.source for mount in spec.mounts if mount.source)
    has_further_mounts = not present.sources.keys() <= {mount.target for mount in spec.mounts}
    return has_image and has_command and has_mounts and not has_further_mounts and _has_variables(present, spec)


def _has_variables(present: InspectedContainer, spec: ContainerSpec) -> bool:
    def chosen(environment: Mapping[str, str]) -> dict[str, str]:
        return {
            name: value
            for name, value in environment.items()
            if name.lower() not in _OF_RUNTIME
            and not name.startswith(_OF_SYSTEMD)
            and name not in spec.unknown_variables
        }

    return chosen(present.config.environment) == chosen(spec.environment)
