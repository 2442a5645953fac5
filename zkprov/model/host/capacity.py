"""What a host offers for the data: the heap of its server, its memory and its disk space."""

from __future__ import annotations

import re
from collections.abc import Sequence

import msgspec

from zkprov.model.text.sizes import java_size

DEFAULT_PERCENTAGE = 25.0
"""The part of the memory that Java takes as its heap if no flag says otherwise."""
_LARGEST = re.compile(r"(?:-Xmx|-XX:MaxHeapSize=)(.*)")
_MEMORY = re.compile(r"-XX:MaxRAM=(.*)")
_PERCENTAGE = re.compile(r"-XX:MaxRAMPercentage=([0-9]{1,3}(?:\.[0-9]*)?)")
_FRACTION = re.compile(r"-XX:MaxRAMFraction=([1-9][0-9]{0,5})")
_INITIAL = re.compile(r"(?:-Xms|-XX:InitialHeapSize=)(.*)")


class HostCapacity(msgspec.Struct, frozen=True):
    """`remote/read/capacity.py` reads it. Of Java's flags, it has only those that decide the heap.

    `running`: the flags of the running server, with its files of flags as they are now; None if no
        server was seen
    `edited`: whether such a file was written after the server's start
    `reads_file`: whether its command line names `jvm_flags`
    `in_file`: the flags in `jvm_flags`; None if there is no such file
    `in_unit`: the flags of the unit's start command; None if zkprov did not write the unit
    `has_operator_unit`: whether the host has a unit that zkprov did not write
    `default_heap`: the heap that zkprov's unit gets without `zkprov_heap`, as in `-Xmx`
    `memory_kb`: 0 if unknown
    `free`: free bytes on the disk of dataDir; None if unknown
    """

    running: tuple[str, ...] | None = None
    edited: bool = False
    reads_file: bool = False
    in_file: tuple[str, ...] | None = None
    in_unit: tuple[str, ...] | None = None
    has_operator_unit: bool = False
    default_heap: str = ""
    memory_kb: int = 0
    free: int | None = None

    @property
    def present_heap(self) -> int | None:
        """The heap of the running server in bytes; None if unknown."""
        if self.running is None or self.edited:
            return None
        return heap_by(self.running, self.memory_kb)


def heap_by(flags: Sequence[str], memory_kb: int) -> int | None:
    """The largest heap of a Java process with these flags, in bytes; None if unknown.

    The last of equal flags counts, as in Java.
    """
    if largest := _last(_LARGEST, flags):
        return java_size(largest)
    memory = java_size(_last(_MEMORY, flags)) or memory_kb * 1024
    if not memory:
        return None
    percentage = DEFAULT_PERCENTAGE
    if written := _last(_PERCENTAGE, flags):
        percentage = float(written)
    elif fraction := _last(_FRACTION, flags):
        percentage = 100 / int(fraction)
    initial_heap = java_size(_last(_INITIAL, flags)) or 0
    return max(int(memory * percentage / 100), initial_heap)


def heap_flags(flags: Sequence[str]) -> tuple[str, ...]:
    """Those that decide the heap. Others may have secrets."""
    patterns = (_LARGEST, _MEMORY, _PERCENTAGE, _FRACTION, _INITIAL)
    return tuple(flag for flag in flags if any(pattern.fullmatch(flag) for pattern in patterns))


def names_largest_heap(flags: Sequence[str]) -> bool:
    """Whether the flags have `-Xmx` in any spelling. Then a part of the memory does not count."""
    return bool(_last(_LARGEST, flags))


def _last(pattern: re.Pattern[str], flags: Sequence[str]) -> str:
    """The value of the last flag that matches; empty if none does."""
    for flag in reversed(flags):
        if match := pattern.fullmatch(flag):
            return match[1]
    return ""
