"""Reads the services in the output of `config`, by Compose 1, Compose 2 or podman-compose."""

from __future__ import annotations

import contextlib
import posixpath
import re
import shlex
from typing import Any, NamedTuple

import msgspec

from zkprov.containers.shown_service import public_part
from zkprov.model.container.definition import (
    UNKNOWN,
    Definition,
    UnknownDefinition,
    Volume,
    VolumeKind,
    published_ports,
    short_volume,
    variables_in,
    volume_of,
)
from zkprov.model.container.project import ComposeProject, ComposeService

_Scalar = str | int | float | bool | None
_SECRETS = "/run/secrets"


class Project(NamedTuple):
    """`name`: empty for Compose's default. `by_podman`: whether podman-compose has resolved the files."""

    folder: str
    name: str = ""
    by_podman: bool = False


class _LongVolume(msgspec.Struct):
    target: str
    type: str = "volume"
    source: str = ""
    read_only: bool = False
    volume: dict[str, Any] = {}


class _Port(msgspec.Struct):
    target: int | str
    published: int | str | None = None
    protocol: str = "tcp"


class _EnvFile(msgspec.Struct):
    path: str


class _File(msgspec.Struct):
    """An entry of `configs` or `secrets`. `type`: `env` makes podman set a variable instead."""

    source: str
    target: str = ""
    type: str = ""


class _Service(msgspec.Struct):
    image: str = ""
    container_name: str = ""
    entrypoint: str | list[_Scalar] | None = None
    command: str | list[_Scalar] | None = None
    environment: dict[str, _Scalar] | list[str] | None = None
    env_file: str | list[str | _EnvFile] = []
    hostname: str = ""
    domainname: str = ""
    user: str | int = ""
    volumes: list[str | _LongVolume] = []
    volumes_from: list[str] = []
    tmpfs: str | list[str] = []
    configs: list[str | _File] = []
    secrets: list[str | _File] = []
    ports: list[str | int | _Port] = []
    network_mode: str = ""
    pull_policy: str = ""


class _Network(msgspec.Struct):
    aliases: list[str] | None = None
    ipv4_address: str = ""
    ipv6_address: str = ""


class _Neighbour(msgspec.Struct):
    """What other services need to know about a service."""

    image: str = ""
    container_name: str = ""
    hostname: str = ""
    ports: list[str | int | _Port] = []
    network_mode: str = ""
    networks: dict[str, _Network | None] | list[str] = []
    extra_hosts: dict[str, Any] | list[str] = []


class _Source(msgspec.Struct):
    """A volume, a config or a secret at the top of the file."""

    name: str = ""
    external: bool | dict[str, str] = False
    file: str = ""


class _Document(msgspec.Struct):
    name: str = ""
    services: dict[str, Any] = {}
    volumes: dict[str, _Source | None] | None = None
    configs: dict[str, _Source | None] | None = None
    secrets: dict[str, _Source | None] | None = None


def compose_definition(resolved: object, service: str, project: Project) -> Definition:
    """`resolved`: the YAML that Compose has printed. `image` is empty if Compose builds it. Raises `UnknownDefinition`."""
    try:
        document = msgspec.convert(resolved if project.by_podman else _unescaped(resolved), _Document)
        if service not in document.services:
            names = ", ".join(sorted(document.services)[:10]) or "none"
            raise UnknownDefinition(f"it has no service {service} (it has {names}); correct zkprov_compose_service")
        return _definition(msgspec.convert(document.services[service], _Service), document, project)
    except ValueError:
        # the error may quote a value
        raise UnknownDefinition(f"zkprov does not understand the service {service}") from None


def compose_project(resolved: object, project: Project, edition: int) -> ComposeProject:
    """Call it after `compose_definition`. A service that zkprov does not understand is left out."""
    document = msgspec.convert(resolved, _Document)
    name = _project_name(document, project)
    # only Compose 2 prints the name of the project
    separator = "-" if document.name and not project.by_podman else "_"
    services = []
    for service, written in document.services.items():
        with contextlib.suppress(ValueError):
            usual_name = separator.join((name, service, "1"))
            neighbour = _neighbour(service, msgspec.convert(written, _Neighbour), usual_name)
            shown, unshown = public_part(written)
            services.append(msgspec.structs.replace(neighbour, shown=shown, unshown=unshown))
    return ComposeProject(name, tuple(services), edition)


def _neighbour(name: str, service: _Neighbour, usual_container_name: str) -> ComposeService:
    container_name = service.container_name or usual_container_name
    networks = service.networks if isinstance(service.networks, dict) else dict.fromkeys(service.networks)
    if not networks and not service.network_mode:
        networks = {"default": None}

    def names_in(network: _Network) -> frozenset[str]:
        names = [name, container_name, service.hostname, *(network.aliases or ())]
        return frozenset(text.lower() for text in (*names, network.ipv4_address, network.ipv6_address) if text)

    return ComposeService(
        name,
        service.image,
        container_name,
        names={key: names_in(network or _Network()) for key, network in networks.items()},
        published=_published(service),
        extra_hosts=frozenset(re.split("[:=]", entry)[0].lower() for entry in service.extra_hosts),
    )


def _published(service: _Service | _Neighbour) -> dict[int, int] | None:
    return None if service.network_mode == "host" else published_ports(map(_port_text, service.ports))


def _project_name(document: _Document, project: Project) -> str:
    by_folder = re.sub(r"[^-_a-z0-9]", "", posixpath.basename(project.folder).lower())
    return project.name or document.name or by_folder


def _unescaped(value: object) -> object:
    """Docker's Compose prints each `$` of a value as `$$`, so that its output is a Compose file again."""
    if isinstance(value, dict):
        return {key: _unescaped(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_unescaped(item) for item in value]
    return value.replace("$$", "$") if isinstance(value, str) else value


def _definition(service: _Service, document: _Document, project: Project) -> Definition:
    if service.volumes_from:
        raise UnknownDefinition("zkprov does not follow volumes_from")
    secrets = _files(service.secrets)
    secret_variables = {secret.target or secret.source: UNKNOWN for secret in secrets if secret.type == "env"}
    # of two entries with the same target, the later one counts
    volumes = [_file_mount(config, "/", document.configs, project) for config in _files(service.configs)]
    volumes += [_file_mount(secret, _SECRETS, document.secrets, project) for secret in secrets if secret.type != "env"]
    volumes += [_with_full_name(_volume(entry, project), document, project) for entry in service.volumes]
    volumes += [Volume(VolumeKind.MEMORY, text.partition(":")[0]) for text in _listed(service.tmpfs)]
    env_files = [entry if isinstance(entry, str) else entry.path for entry in _listed(service.env_file)]
    return Definition(
        image=service.image,
        name=service.container_name,
        entry_point=_words(service.entrypoint),
        arguments=_words(service.command) or None,
        environment=_environment(service.environment) | secret_variables,
        env_files=tuple(posixpath.normpath(posixpath.join(project.folder, path)) for path in env_files),
        hostname=service.hostname,
        domain=service.domainname,
        user=str(service.user),
        volumes=tuple(volumes),
        published=_published(service),
        keeps_anonymous=not project.by_podman,
        always_pulls=service.pull_policy not in ("", "missing", "if_not_present", "never", "build"),
    )


def _listed(value: str | list[Any]) -> list[Any]:
    return [value] if isinstance(value, str) else value


def _words(value: str | list[_Scalar] | None) -> tuple[str, ...] | None:
    if value is None:
        return None
    return tuple(shlex.split(value) if isinstance(value, str) else map(str, value))


def _environment(value: dict[str, _Scalar] | list[str] | None) -> dict[str, str]:
    if isinstance(value, list):
        return variables_in(value, {})
    return {name: str(text) for name, text in (value or {}).items() if text is not None}


def _port_text(port: str | int | _Port) -> str:
    return f"{port.published}:{port.target}/{port.protocol}" if isinstance(port, _Port) else str(port)


def _volume(entry: str | _LongVolume, project: Project) -> Volume:
    if isinstance(entry, str):
        return short_volume(entry, project.folder)
    if entry.type == "tmpfs":
        return Volume(VolumeKind.MEMORY, entry.target)
    if entry.type not in ("bind", "volume") or entry.volume.get("subpath"):
        raise UnknownDefinition(f"zkprov does not follow the kind of mount at {entry.target}")
    source = posixpath.join(project.folder, entry.source) if entry.type == "bind" else entry.source
    return volume_of(source, entry.target, project.folder, is_read_only=entry.read_only)


def _with_full_name(volume: Volume, document: _Document, project: Project) -> Volume:
    """The volume with the name that the runtime has for it."""
    if volume.kind is not VolumeKind.NAMED:
        return volume
    declared = (document.volumes or {}).get(volume.source) or _Source()
    if isinstance(declared.external, dict):
        name = declared.external.get("name", volume.source)
    elif declared.name or declared.external:
        name = declared.name or volume.source
    else:
        name = f"{_project_name(document, project)}_{volume.source}"
    return msgspec.structs.replace(volume, source=name)


def _files(entries: list[str | _File]) -> list[_File]:
    return [_File(entry) if isinstance(entry, str) else entry for entry in entries]


def _file_mount(entry: _File, folder: str, declared: dict[str, _Source | None] | None, project: Project) -> Volume:
    """Compose mounts a file of the host read-only, and copies any other. `folder`: where a relative target begins."""
    target = posixpath.normpath(posixpath.join(folder, entry.target or entry.source))
    source = (declared or {}).get(entry.source) or _Source()
    if not source.file:
        return Volume(VolumeKind.COPIED, target)
    return volume_of(posixpath.join(project.folder, source.file), target, project.folder, is_read_only=True)
