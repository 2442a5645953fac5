"""Turns the JSON of a Kubernetes object into a struct. The JSON comes from the API server or from a manifest."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

import msgspec

Document = Mapping[str, Any]
"""An object with the keys of the API, such as `serviceName`."""

_Part = TypeVar("_Part")


class MalformedObject(ValueError):
    """An object has a field of the wrong type, or lacks a required one. The message quotes no value."""


class ObjectPart(msgspec.Struct, frozen=True, rename="camel"):
    """A part of an object, with only the fields that zkprov reads."""


class OwnerReference(ObjectPart, frozen=True):
    kind: str = ""
    name: str = ""
    controller: bool = False


class Metadata(ObjectPart, frozen=True):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    generation: int = 0
    deletion_timestamp: str = ""
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}
    owner_references: tuple[OwnerReference, ...] = ()


def convert(document: object, kind: type[_Part]) -> _Part:
    """`document` as a struct of type `kind`. Raises `MalformedObject`."""
    try:
        return msgspec.convert(without_nulls(document), kind)
    except msgspec.ValidationError as error:
        raise MalformedObject(str(error).replace("`$.", "`")) from None


def without_nulls(value: Any) -> Any:
    """`value` without the fields that are null. Kubernetes treats them as omitted, and charts write many."""
    if isinstance(value, Mapping):
        return {key: without_nulls(item) for key, item in value.items() if item is not None}
    if isinstance(value, list | tuple):
        return [without_nulls(item) for item in value if item is not None]
    return value
