"""The ConfigMaps and Secrets that a container gets variables and files from."""

from __future__ import annotations

import base64
from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import NamedTuple

import msgspec

from zkprov.kubernetes.model.documents import Document, MalformedObject, ObjectPart, convert
from zkprov.kubernetes.model.pod import (
    Container,
    ObjectSource,
    PodSpec,
    Projection,
    ValueSource,
    VariablesSource,
    Volume,
    zookeeper_container,
)


class ObjectKind(StrEnum):
    CONFIG_MAP = "ConfigMap"
    SECRET = "Secret"  # noqa: S105 (the name of a kind)


class Reference(NamedTuple):
    """A ConfigMap or a Secret in the namespace of the pod."""

    kind: ObjectKind
    name: str

    def __str__(self) -> str:
        return f"{self.kind.value} {self.name}"


Objects = Mapping[Reference, Document | None]
"""None stands for an object that does not exist. An object that could not be read has no entry."""


class Use(NamedTuple):
    """What a container takes from one object.

    `keys`: key → the name of its file or variable; empty if it takes all keys under their own names
    `is_optional`: whether the container starts although the object or a key is missing
    """

    reference: Reference
    keys: tuple[tuple[str, str], ...]
    is_optional: bool


class _Data(ObjectPart, frozen=True):
    data: dict[str, str] = msgspec.field(default_factory=dict)
    binary_data: dict[str, str] = msgspec.field(default_factory=dict)
    string_data: dict[str, str] = msgspec.field(default_factory=dict)


def changed_at(document: Document | None) -> str:
    """When an object was last changed, in the API's form, which sorts by time. Empty if that cannot affect the members."""
    if document is None or document.get("type") == "kubernetes.io/tls":
        return ""
    metadata = document["metadata"]
    writers = [entry for entry in metadata.get("managedFields") or () if _has_data(entry)]
    return max([metadata.get("creationTimestamp") or "", *(entry.get("time") or "" for entry in writers)])


def _has_data(managed_fields: Document) -> bool:
    return any(field in (managed_fields.get("fieldsV1") or ()) for field in ("f:data", "f:binaryData", "f:stringData"))


def needed_objects(spec: PodSpec) -> tuple[Reference, ...]:
    """The ConfigMaps and Secrets that the ZooKeeper container uses. Raises `NoZooKeeperContainer`."""
    return tuple(sorted({use.reference for use in uses_of(spec, zookeeper_container(spec))}))


def objects_of_pod(spec: PodSpec) -> set[Reference]:
    """The ConfigMaps and Secrets that any of its containers uses."""
    containers = (*spec.init_containers, *spec.containers)
    return {use.reference for container in containers for use in uses_of(spec, container)}


def uses_of(spec: PodSpec, container: Container) -> Iterator[Use]:
    yield from uses_for_variables(container)
    mounted = {mount.name for mount in container.volume_mounts}
    for volume in spec.volumes:
        if volume.name in mounted:
            yield from uses_by_volume(volume)


def uses_for_variables(container: Container) -> Iterator[Use]:
    for source in container.env_from:
        if use := use_by_variables(source):
            yield use
    for variable in container.env:
        if variable.value_from and (use := use_by_variable(variable.name, variable.value_from)):
            yield use


def use_by_variables(source: VariablesSource) -> Use | None:
    if source.config_map_ref:
        return _use(ObjectKind.CONFIG_MAP, source.config_map_ref)
    return _use(ObjectKind.SECRET, source.secret_ref) if source.secret_ref else None


def use_by_variable(name: str, source: ValueSource) -> Use | None:
    selector = source.config_map_key_ref or source.secret_key_ref
    if selector is None:
        return None
    kind = ObjectKind.CONFIG_MAP if source.config_map_key_ref else ObjectKind.SECRET
    return Use(Reference(kind, selector.name), ((selector.key, name),), selector.optional)


def uses_by_volume(volume: Volume) -> Iterator[Use]:
    sources = volume.projected.sources if volume.projected else (Projection(volume.config_map, volume.secret),)
    for source in sources:
        if source.config_map:
            yield _use(ObjectKind.CONFIG_MAP, source.config_map)
        if source.secret:
            yield _use(ObjectKind.SECRET, source.secret)


def _use(kind: ObjectKind, source: ObjectSource) -> Use:
    keys = tuple((item.key, item.path) for item in source.items)
    return Use(Reference(kind, source.name or source.secret_name), keys, source.optional)


def values_of(use: Use, objects: Objects) -> dict[str, str] | None:
    """The name of each file or variable → its text.

    None if the object was not read, or if it or a key is required and missing.
    """
    if use.reference not in objects:
        return None
    document = objects[use.reference]
    if document is None:
        return {} if use.is_optional else None
    data = data_of(use.reference, document)
    if not use.keys:
        return data
    if not use.is_optional and any(key not in data for key, _ in use.keys):
        return None
    return {name: data[key] for key, name in use.keys if key in data}


def data_of(reference: Reference, document: Document) -> dict[str, str]:
    """Key → text. Raises `MalformedObject`."""
    read = convert(document, _Data)
    if reference.kind is ObjectKind.SECRET:
        return {**_decode(read.data), **read.string_data}
    return {**_decode(read.binary_data), **read.data}


def _decode(encoded: dict[str, str]) -> dict[str, str]:
    decoded = {}
    for key, value in encoded.items():
        try:
            content = base64.b64decode("".join(value.split()), validate=True)
        except ValueError:
            raise MalformedObject(f"the value of {key} is not base64") from None
        decoded[key] = content.decode(errors="backslashreplace")
    return decoded
