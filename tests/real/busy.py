"""Busy ensembles for tests, the soak and benchmarks, and what their servers say without zkprov's help."""

from __future__ import annotations

import re
import shutil
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.real.driver import live_config, mode, wait_for, word
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import traffic
from zkprov.lab.busy.background import BackgroundLoad, LoadReport
from zkprov.lab.busy.record import Record
from zkprov.lab.busy.sizes import LONGEST_S, Data, Load
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

PRODUCTION = Load(writes_per_s=200, sessions=300, duration_s=LONGEST_S)
FORCE_SNAPSHOTS = {"forceSnapshotSync": "true"}
"""With this in zoo.cfg, a leader sends a snapshot to every server that connects, however little it has missed."""


@contextmanager
def busy_lab(name: str, data: Data, load: Load, servers: int = 3, **keywords: Any) -> Iterator[Lab]:
    """A lab that is filled and under load. `keywords` are those of `Lab.create`."""
    lab = Lab.create(name, servers, data=data, **keywords)
    try:
        make_busy(lab, data, load)
        yield lab
    finally:
        lab.down()


def make_busy(lab: Lab, data: Data, load: Load) -> None:
    lab.up()
    traffic.fill_lab(lab, data)
    traffic.start_load(lab, load)


def leader_among(hosts: Iterable[InventoryHost], timeout_s: float = 60) -> InventoryHost:
    """The leader, once exactly one server says that it leads."""
    candidates = list(hosts)

    def only_leader() -> InventoryHost | None:
        leaders = [host for host in candidates if mode(host) == "leader"]
        return leaders[0] if len(leaders) == 1 else None

    return wait_for(only_leader, timeout_s, "one leader")


def fresh_record(load: BackgroundLoad, timeout_s: float = 120) -> Record:
    """The record of a running load, once a write has been acknowledged after this call. Every earlier pause is in it."""
    asked = time.time()

    def saved_since() -> Record | None:
        record = load.record()
        return record if record and record.saved > asked else None

    def has_written() -> Record | None:
        record = load.record()
        return record if record and record.writes > first.writes else None

    first = wait_for(saved_since, timeout_s, "a record of the load")
    return wait_for(has_written, timeout_s, "an acknowledged write")


def local_process(host: InventoryHost) -> object:
    return LocalHost(host).processes()


class SnapshotSyncs:
    """Counts the snapshots that leaders send from now on, by their own metric.

    `process_of`: tells one process of a server from the next, because the metric begins at 0 in each.
    """

    def __init__(
        self, hosts: Iterable[InventoryHost], process_of: Callable[[InventoryHost], object] = local_process
    ) -> None:
        self._process_of = process_of
        self._before = [(host, process_of(host), _snapshots_sent(host)) for host in hosts]

    def count(self) -> int:
        """At least this many were sent. Those of a leader that has stopped since are not counted."""
        sent = 0
        for host, process, before in self._before:
            is_same_process = self._process_of(host) == process
            sent += max(0, _snapshots_sent(host) - (before if is_same_process else 0))
        return sent


@contextmanager
def synced_under_writes(load: BackgroundLoad, syncs: SnapshotSyncs) -> Iterator[None]:
    """Fails unless a leader sends a snapshot within the block, and the load writes both before and after it."""
    fresh_record(load)
    yield
    assert syncs.count() > 0, "no server has received a snapshot"
    fresh_record(load)


def assert_nothing_lost(report: LoadReport) -> None:
    assert report.load.acknowledged_writes > 0 and not report.unreachable, report
    assert report.lost_writes == 0, report


def members_of(lab: Lab) -> list[InventoryHost]:
    """The servers in the live configuration."""
    serving = [host for host in lab.hosts if mode(host)]
    ids = re.findall(r"^server\.(\d+)=", live_config(*serving), re.MULTILINE)
    return [host for host in lab.hosts if str(host.id) in ids]


def wipe_removed(host: InventoryHost) -> tuple[str, ...]:
    """Delete all files of a lab's removed server. Returns the arguments of the command that lets its id be used again (R5)."""
    shutil.rmtree(Path(host.config_dir).parent)
    return ("retired", "attest", str(host.id), "--wiped", "--reason", "its files are deleted")


def _snapshots_sent(host: InventoryHost) -> int:
    """0 if the server does not serve."""
    found = re.search(r"^zk_snap_count\t(\d+)", word(host, "mntr", 5.0), re.MULTILINE)
    return int(found[1]) if found else 0
