"""Groups things that can only be compared in pairs, such as servers by equal data."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

Item = TypeVar("Item")


def group_alike(items: Iterable[Item], fits: Callable[[Item, Sequence[Item]], bool]) -> list[list[Item]]:
    """Puts each item into the first group that it `fits`, or else into a new one. The order is kept."""
    groups: list[list[Item]] = []
    for item in items:
        for group in groups:
            if fits(item, group):
                group.append(item)
                break
        else:
            groups.append([item])
    return groups
