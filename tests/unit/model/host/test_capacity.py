"""The heap that Java's flags give."""

from __future__ import annotations

import pytest

from zkprov.model.host.capacity import HostCapacity, heap_by
from zkprov.model.text.sizes import MIB

MEMORY_KB = 8192 * 1024


@pytest.mark.parametrize(
    ("flags", "mib"),
    [
        ("-Xmx256m", 256),
        ("-Xmx2G", 2048),
        ("-Xmx262144k", 256),
        ("-Xmx268435456", 256),
        ("-Xmx1000m -Xmx3g", 3072),
        ("-Xmx3g -XX:MaxHeapSize=512M", 512),
        ("-Xmx256m -XX:MaxRAMPercentage=75", 256),
        ("-XX:MaxRAMPercentage=75.0", 6144),
        ("-XX:MaxRAMFraction=2", 4096),
        ("-XX:MaxRAM=1g -XX:MaxRAMPercentage=50", 512),
        ("-Xss1m", 2048),
        ("-Xms3g", 3072),
    ],
)
def test_heap_by_flags(flags: str, mib: int) -> None:
    assert heap_by(flags.split(), MEMORY_KB) == mib * MIB


def test_heap_is_unknown_without_a_size_or_the_memory() -> None:
    assert heap_by(["-XX:MaxRAMPercentage=75"], 0) is None
    assert heap_by(["-Xmxmuch"], MEMORY_KB) is None


def test_flags_that_were_edited_since_the_start_prove_no_heap() -> None:
    assert HostCapacity(("-Xmx64m",)).present_heap == 64 * MIB
    assert HostCapacity(("-Xmx64m",), edited=True).present_heap is None
