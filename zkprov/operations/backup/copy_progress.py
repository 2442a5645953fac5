"""Reports how many bytes of a backup are copied. The copy is one call on its host, so a thread asks the host meanwhile."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator, Sequence

from zkprov.engine.journal.progress import Meters
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.model.errors import ZkprovError
from zkprov.system.tasks import THREADS, Tasks

PHASE = "copying the data"
ASK_EVERY_S = 1.0
"""A copy that ends sooner is not measured."""


@contextlib.contextmanager
def copy_progress(hosts: Sequence[Host], name: str, meters: Meters, tasks: Tasks = THREADS) -> Iterator[None]:
    """Within this block, reports how much of their data the hosts have in the backup `name`."""
    meter = meters.start(PHASE, hosts[0].name if len(hosts) == 1 else "")
    ended = threading.Event()
    reporting = threading.Lock()
    total = 0

    def measure() -> None:
        nonlocal total
        # if a host has a problem, the copy itself reports it
        with contextlib.suppress(ZkprovError):
            total = total or sum(backups.data_size(host) for host in hosts)
            done = sum(_copied_bytes(host, name) for host in hosts)
            with reporting:
                if not ended.is_set():
                    meter.report(PHASE, min(done, total), total, "bytes")

    if hosts and meters.are_read:
        tasks.repeat(measure, "zkprov-copy-progress", ASK_EVERY_S, until=ended)
    try:
        yield
    finally:
        # the thread may wait for a slow host, so it is only silenced
        with reporting:
            ended.set()


def _copied_bytes(host: Host, name: str) -> int:
    return sum(backup.size for backup in backups.list_backups(host) if backup.name == name)
