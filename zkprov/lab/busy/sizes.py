"""How much data and load a lab may have, and the heap and time limits that its servers need for that."""

from __future__ import annotations

import math
import os
from collections.abc import Sequence

import msgspec

from zkprov.model.errors import BadInput

MB = 1024 * 1024
DEFAULT_ZNODE_BYTES = 100
DEFAULT_SESSIONS = 30
DEFAULT_DURATION_S = 3600.0
MOST_ZNODES = 5_000_000
MOST_ZNODE_BYTES = 500_000
MOST_WRITES_PER_S = 5000
MOST_SESSIONS = 2000
LONGEST_S = 24 * 3600.0

_BASE_HEAP_MB = 128
_ZNODE_HEAP_BYTES = 500
"""What a znode takes in the heap without its data: its path, its stat, and its entry in the parent."""
_HEAP_RESERVE = 2
"""The collector needs free space, and a server keeps its last 500 transactions in the heap too."""
_ZNODE_SNAPSHOT_BYTES = 150
_SLOW_SYNC_BYTES_PER_S = 4 * MB
"""All servers of a lab share one machine, which may be slow."""
_LEAST_INIT_S = 20
_LEAST_SYNC_S = 10


class Data(msgspec.Struct, frozen=True):
    """What a lab is filled with. `znode_bytes`: the average size of a znode's data."""

    znodes: int = 0
    znode_bytes: int = DEFAULT_ZNODE_BYTES

    @property
    def heap_mb(self) -> int:
        tree_bytes = self.znodes * (_ZNODE_HEAP_BYTES + self.znode_bytes)
        return _BASE_HEAP_MB + math.ceil(_HEAP_RESERVE * tree_bytes / MB)

    @property
    def sync_s(self) -> float:
        """A generous time for a server to write, send and load a snapshot."""
        snapshot_bytes = self.znodes * (_ZNODE_SNAPSHOT_BYTES + self.znode_bytes)
        return _LEAST_INIT_S + snapshot_bytes / _SLOW_SYNC_BYTES_PER_S

    def limits(self, tick_ms: int) -> dict[str, int]:
        """`initLimit` and `syncLimit`, in ticks."""
        return {
            "initLimit": max(10, math.ceil(self.sync_s * 1000 / tick_ms)),
            "syncLimit": max(5, math.ceil(_LEAST_SYNC_S * 1000 / tick_ms)),
        }


class Load(msgspec.Struct, frozen=True):
    """What the clients of a lab do, all of them together."""

    writes_per_s: int
    sessions: int = DEFAULT_SESSIONS
    duration_s: float = DEFAULT_DURATION_S


def check_data(data: Data) -> None:
    """Raises `BadInput` if a number is out of range."""
    _check_range(data.znodes, 0, MOST_ZNODES, "a lab can be filled with {} znodes", "--znodes")
    _check_range(data.znode_bytes, 0, MOST_ZNODE_BYTES, "a znode can have {} bytes", "--znode-size")


def check_memory(data: Data, servers: int) -> None:
    """Raises `BadInput` if the servers and one joiner do not fit into the memory of this machine."""
    needed_mb = (servers + 1) * data.heap_mb
    memory_mb = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // MB
    if needed_mb > memory_mb:
        raise BadInput(
            f"{servers} servers and one joiner need {needed_mb:,} MB for this data; this machine has {memory_mb:,} MB",
            place="--znodes",
            remedy="use fewer znodes, or a smaller --znode-size",
        )


def check_load(load: Load, rate_option: str = "--rate") -> None:
    """Raises `BadInput` if a number is out of range. `rate_option`: the option that gave the rate."""
    _check_range(load.writes_per_s, 1, MOST_WRITES_PER_S, "a load can have {} writes a second", rate_option)
    _check_range(load.sessions, 1, MOST_SESSIONS, "a load can have {} sessions", "--sessions")
    if not 1 <= load.duration_s <= LONGEST_S:
        raise BadInput("a load can last from 1 s to 24 h", place="--duration")


def _check_range(value: int, least: int, most: int, sentence: str, option: str) -> None:
    if not least <= value <= most:
        allowed = sentence.format(f"{least} to {most:,}")
        raise BadInput(f"{allowed}, not {value:,}", place=option)


def with_heap(flags: Sequence[str], heap_mb: int) -> tuple[str, ...]:
    """`flags` with a heap of a fixed size. A heap that grows would pause the server for a full collection each time."""
    others = [flag for flag in flags if not flag.startswith(("-Xms", "-Xmx"))]
    return (f"-Xms{heap_mb}m", f"-Xmx{heap_mb}m", *others)
