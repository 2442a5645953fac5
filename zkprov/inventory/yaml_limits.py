"""Measures YAML without building its values, because a few lines of nested aliases expand to more than the memory."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple

import yaml

from zkprov.model.limits import ALIAS_VALUES, YAML_DEPTH, YAML_VALUES, TooLarge

LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


class _Size(NamedTuple):
    """`aliased`: how many of the values come from aliases."""

    values: int
    depth: int
    aliased: int = 0


@dataclass
class _Open:
    """A list or dictionary whose end has not been read yet. `values_before`, `aliased_before`: of the whole text."""

    anchor: str | None
    values_before: int
    aliased_before: int = 0
    depth_inside: int = 0


def check_limits(text: str, place: str) -> None:
    """Raises `TooLarge` at the line that exceeds a limit, and `yaml.YAMLError`."""
    anchors: dict[str | None, _Size] = {}
    around = [_Open(None, values_before=0)]
    values = 0
    aliased = 0
    for event in yaml.parse(text, Loader=LOADER):
        if isinstance(event, yaml.CollectionEndEvent):
            ended = around.pop()
            size = _Size(values - ended.values_before, ended.depth_inside + 1, aliased - ended.aliased_before)
            anchors[ended.anchor] = size
            around[-1].depth_inside = max(around[-1].depth_inside, size.depth)
            continue
        if not isinstance(event, yaml.NodeEvent):
            continue

        parent = around[-1]
        size = _Size(values=1, depth=0)
        if isinstance(event, yaml.AliasEvent):
            size = anchors.get(event.anchor, size)
            aliased += size.values
        elif isinstance(event, yaml.CollectionStartEvent):
            around.append(_Open(event.anchor, values, aliased))
            # an alias within its own anchor has no end
            anchors[event.anchor] = _Size(values=1, depth=0, aliased=ALIAS_VALUES.most + 1)
        else:
            anchors[event.anchor] = size
        parent.depth_inside = max(parent.depth_inside, size.depth)
        values += size.values

        line = event.start_mark.line + 1 if event.start_mark else 1
        if size.aliased > ALIAS_VALUES.most:
            raise TooLarge(ALIAS_VALUES, f"{place}:{line}")
        if values > YAML_VALUES.most:
            raise TooLarge(YAML_VALUES, f"{place}:{line}")
        if len(around) - 1 + size.depth > YAML_DEPTH.most:
            raise TooLarge(YAML_DEPTH, f"{place}:{line}")


def load_yaml(text: str, place: str) -> Any:
    """The value of a text that is within the limits. Raises `TooLarge` and `yaml.YAMLError`."""
    check_limits(text, place)
    return yaml.safe_load(text)
