"""Converts between the typed body of an event and the dictionary that is stored and printed."""

from __future__ import annotations

import functools
import math
from collections.abc import Mapping
from types import NoneType, UnionType
from typing import Any, Self, get_args, get_origin

import msgspec
from msgspec import UNSET, UnsetType

Value = str | int | float | bool | None | list[str] | dict[str, str]


class EventBody(msgspec.Struct, frozen=True, tag_field="kind"):
    """What an event reports. Each kind is a subclass in `event_kinds`, whose tag is the kind.

    The names and the order of the fields are stored. A field that is `UNSET` is left out. Every `float` is a duration in seconds.
    """

    @classmethod
    def kind(cls) -> str:
        return str(cls.__struct_config__.tag)

    def to_evidence(self) -> dict[str, Value]:
        evidence: dict[str, Value] = msgspec.to_builtins(self)
        del evidence["kind"]
        return evidence

    @classmethod
    def from_evidence(cls, evidence: Mapping[str, Value]) -> Self:
        """Never fails, because the evidence may come from another release or from a damaged journal.

        A field that is missing or unusable becomes `UNSET` or None if its type allows that, and otherwise empty or zero.
        """
        fields = {}
        for name, types in _field_types(cls).items():
            if name in evidence:
                fields[name] = _usable_value(evidence[name], types)
            else:
                fields[name] = UNSET if UnsetType in types else _blank_value(types)
        return cls(**fields)


@functools.cache
def _field_types(body: type[EventBody]) -> dict[str, tuple[type, ...]]:
    """Name of a field → the classes that its value may have. The first is the usual one."""
    return {field.name: _classes_in(field.type) for field in msgspec.structs.fields(body)}


def _classes_in(annotation: Any) -> tuple[type, ...]:
    """`list[str] | None` → `(list, NoneType)`."""
    alternatives = get_args(annotation) if isinstance(annotation, UnionType) else (annotation,)
    return tuple(get_origin(alternative) or alternative for alternative in alternatives)


def _usable_value(value: Value, types: tuple[type, ...]) -> object:
    expected = types[0]
    if expected is float:
        return _as_duration(value, types)
    if type(value) is expected:
        return value
    if expected is str and value is not None:
        return str(value)
    return _blank_value(types)


def _as_duration(value: Value, types: tuple[type, ...]) -> object:
    if isinstance(value, bool) or not isinstance(value, int | float):
        return _blank_value(types)
    return float(value) if 0 <= value < math.inf else _blank_value(types)


def _blank_value(types: tuple[type, ...]) -> object:
    if NoneType in types:
        return None
    if UnsetType in types:
        return UNSET
    return types[0]()
