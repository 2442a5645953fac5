"""Measures YAML without building its values, because a few lines of nested aliases expand to more than the memory."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

import yaml

from zkprov.model.limits import ALIAS_VALUES, YAML_DEPTH, YAML_VALUES, TooLarge

LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


class Node(NamedTuple):
    """A text, the start of a list or dictionary, or an alias.

    `is_plain`: a text without quotes. `is_undefined`: an alias without an anchor.
    `depth`: how many lists and dictionaries are around the node.
    """

    line: int
    text: str
    is_key: bool
    is_plain: bool
    tag: str
    is_undefined: bool
    depth: int


class _Size(NamedTuple):
    """`aliased`: how many of the values come from aliases."""

    values: int
    depth: int
    aliased: int = 0


@dataclass
class _Open:
    """A list or dictionary whose end has not been read yet. `values_before`, `aliased_before`: of the whole text."""

    anchor: str | None
    is_mapping: bool
    values_before: int
    aliased_before: int = 0
    entries: int = 0
    depth_inside: int = 0


def nodes_of(text: str, place: str) -> Iterator[Node]:
    """The nodes in the order of the text. Raises `TooLarge` at the line that exceeds a limit, and `yaml.YAMLError`."""
    anchors: dict[str | None, _Size] = {}
    around = [_Open(None, is_mapping=False, values_before=0)]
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
        is_alias = isinstance(event, yaml.AliasEvent)
        node = _node(event, parent, len(around) - 1, is_undefined=is_alias and event.anchor not in anchors)
        parent.entries += 1
        size = _Size(values=1, depth=0)
        if is_alias:
            size = anchors.get(event.anchor, size)
            aliased += size.values
        elif isinstance(event, yaml.CollectionStartEvent):
            around.append(_Open(event.anchor, isinstance(event, yaml.MappingStartEvent), values, aliased))
            # an alias within its own anchor has no end
            anchors[event.anchor] = _Size(values=1, depth=0, aliased=ALIAS_VALUES.most + 1)
        else:
            anchors[event.anchor] = size
        parent.depth_inside = max(parent.depth_inside, size.depth)
        values += size.values

        if size.aliased > ALIAS_VALUES.most:
            raise TooLarge(ALIAS_VALUES, f"{place}:{node.line}")
        if values > YAML_VALUES.most:
            raise TooLarge(YAML_VALUES, f"{place}:{node.line}")
        if len(around) - 1 + size.depth > YAML_DEPTH.most:
            raise TooLarge(YAML_DEPTH, f"{place}:{node.line}")
        yield node


def _node(event: Any, parent: _Open, depth: int, *, is_undefined: bool) -> Node:
    is_text = isinstance(event, yaml.ScalarEvent)
    return Node(
        line=event.start_mark.line + 1,
        text=event.value if is_text else "",
        is_key=parent.is_mapping and parent.entries % 2 == 0,
        is_plain=is_text and not event.style,
        tag=getattr(event, "tag", None) or "",
        is_undefined=is_undefined,
        depth=depth,
    )


def load_yaml(text: str, place: str) -> Any:
    """The value of a text that is within the limits. Raises `TooLarge` and `yaml.YAMLError`."""
    for _ in nodes_of(text, place):
        pass
    return yaml.safe_load(text)
