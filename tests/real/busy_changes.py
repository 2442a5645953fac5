"""The size of the busy ensembles in CI, and what every change on them must achieve."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from tests.real.busy import (
    SnapshotSyncs,
    assert_nothing_lost,
    synced_under_writes,
)
from tests.real.driver import Zkprov
from zkprov.lab import traffic
from zkprov.lab.busy.sizes import Data, Load

DATA = Data(50_000)
LOAD = Load(writes_per_s=400, sessions=40)
"""A server logs a digest every 128 transactions. At this rate, some of them fall into each snapshot sync."""
QUICK = ("--yes", "--settle", "0", "--samples", "2", "--sample-interval", "0.1", "--step-timeout", "60")
SEASON = ("--season", "1s", "--reason", "a test")


@contextmanager
def busy_change(zkprov: Zkprov) -> Iterator[None]:
    """The block must cause a snapshot sync under writes, lose none of them, and leave a healthy ensemble."""
    lab = zkprov.lab
    with synced_under_writes(traffic.load_of(lab), SnapshotSyncs(lab.hosts)):
        yield
    zkprov("check", "--timeout", "10").expect(0)
    assert_nothing_lost(traffic.load_of(lab).report(traffic.access_to(lab)))
