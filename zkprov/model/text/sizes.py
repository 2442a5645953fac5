"""Sizes in bytes, as people and Java write them."""

from __future__ import annotations

import re

MIB = 1 << 20
_JAVA_UNITS = {"": 1, "k": 1 << 10, "m": MIB, "g": 1 << 30, "t": 1 << 40}


def short_size(number: float) -> str:
    """`439.0 MB`: how sizes of data and disks are written."""
    for unit, size in (("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3)):
        if number >= size:
            return f"{number / size:.1f} {unit}"
    return f"{number:.0f} B"


def java_size(text: str) -> int | None:
    """The bytes of `512m`, `4G` or `268435456`, as in `-Xmx`; None for any other text."""
    match = re.fullmatch(r"([0-9]{1,19})([kmgt]?)", text.lower())
    return int(match[1]) * _JAVA_UNITS[match[2]] if match else None
