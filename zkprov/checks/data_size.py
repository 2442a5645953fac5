"""How much data an ensemble holds, and how long a server needs to write, send and load it.

The times are estimates. They come from the size, and from the servers' own measurements in `mntr`.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from zkprov.checks.leaders import number_in
from zkprov.model.facts import ServerFacts, Survey

RECORD_BYTES = 76
"""What a snapshot holds for a znode besides its path and value: two lengths, the ACL's number and the stat."""
USUAL_BYTES = 200
"""Path and value of one znode, as assumed where their size is unknown."""


class Pace(msgspec.Struct, frozen=True):
    """How fast a server works through a snapshot."""

    znodes_per_s: float
    bytes_per_s: float


WRITING = Pace(znodes_per_s=500_000, bytes_per_s=150e6)
SENDING = Pace(znodes_per_s=500_000, bytes_per_s=100e6)
"""The bytes are those of a link with 1 Gbit/s."""
LOADING = Pace(znodes_per_s=200_000, bytes_per_s=150e6)


class DataSize(msgspec.Struct, frozen=True):
    """The size of the tree that each server holds in memory.

    `bytes`: all paths and values; None if unknown
    `written_in_s`: how long the slowest member took for a snapshot, on average; None if unknown
    """

    znodes: int
    bytes: int | None = None
    written_in_s: float | None = None

    @property
    def assumed_bytes(self) -> int:
        """`bytes`, or what so many usual znodes hold."""
        return self.znodes * USUAL_BYTES if self.bytes is None else self.bytes

    @property
    def snapshot_bytes(self) -> int:
        """The size of a snapshot that is not compressed."""
        return self.assumed_bytes + self.znodes * RECORD_BYTES


def data_size(survey: Survey) -> DataSize | None:
    """The largest size that a server reports; None if no server serves. `srvr` is enough for the znodes."""
    counts = [facts.srvr.value.znodes for facts in survey.servers if facts.srvr.value]
    if not counts:
        return None
    written_ms = max(_reported(survey.servers, "zk_avg_snapshottime"), default=0)
    return DataSize(
        znodes=max(counts),
        bytes=max(_reported(survey.servers, "zk_approximate_data_size"), default=None),
        written_in_s=written_ms / 1000 or None,
    )


def write_s(size: DataSize) -> float:
    """Seconds to write a snapshot to disk. A new leader does that before it serves."""
    return max(_seconds(size, WRITING), size.written_in_s or 0.0)


def send_s(size: DataSize) -> float:
    """Seconds for the leader to send a snapshot to another server."""
    return _seconds(size, SENDING)


def load_s(size: DataSize) -> float:
    """Seconds to build the tree from a snapshot, as a server does at its start."""
    return _seconds(size, LOADING)


def sync_s(size: DataSize) -> float:
    """Seconds for a whole sync by snapshot. The receiver loads while the leader sends, and then writes."""
    return max(send_s(size), load_s(size)) + write_s(size)


def _seconds(size: DataSize, pace: Pace) -> float:
    return size.znodes / pace.znodes_per_s + size.assumed_bytes / pace.bytes_per_s


def _reported(servers: Iterable[ServerFacts], key: str) -> list[int]:
    """The values of `key` in `mntr`, of all servers that have it."""
    numbers = (number_in(facts.mntr.value or {}, key) for facts in servers)
    return [number for number in numbers if number is not None and number >= 0]
