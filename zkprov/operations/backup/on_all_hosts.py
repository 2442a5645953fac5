"""Calls a function for each of several hosts at the same time, such as the copy of a disk."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Mapping
from functools import partial
from queue import Empty, SimpleQueue
from typing import NamedTuple, TypeVar

from zkprov.engine.run.signals import signal_error
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.model.errors import ZkprovError
from zkprov.system.tasks import THREADS, Tasks
from zkprov.system.waiting import Deadline

T = TypeVar("T")

POLL_S = 0.1


def on_all(
    calls: Mapping[str, Callable[[], T]], stop: threading.Event, grace_s: float = 0.0, *, tasks: Tasks = THREADS
) -> dict[str, T | ZkprovError]:
    """The result of each call, or its ZkprovError, in the order of `calls`. Raises any other exception.

    Neither a signal nor a host that hangs blocks the caller.

    `grace_s` seconds after `stop` is set, calls that still run are left out. They run in daemon threads instead of
    a pool, because Python waits for a pool before it exits.
    """
    ended: SimpleQueue[tuple[str, T | BaseException]] = SimpleQueue()

    def call_and_report(name: str) -> None:
        try:
            ended.put((name, calls[name]()))
        except BaseException as error:
            ended.put((name, error))

    for name in calls:
        tasks.start(partial(call_and_report, name), f"zkprov-{name}")

    results: dict[str, T | ZkprovError] = {}
    grace: Deadline | None = None
    while len(results) < len(calls):
        if grace is None and stop.is_set():
            grace = Deadline(grace_s)
        if grace is not None and grace.is_over and ended.empty():
            break
        with contextlib.suppress(Empty):
            name, result = ended.get(timeout=POLL_S)
            if isinstance(result, BaseException) and not isinstance(result, ZkprovError):
                raise result
            results[name] = result
    return {name: results[name] for name in calls if name in results}


PLAYS_AT_ONCE = 4
"""Each play is an Ansible process on this machine. It takes a second or two, and a core for half of that time."""


class BackupOfRun(NamedTuple):
    """The name of a backup, and the id of the run that makes it. `without_data`: hosts with no data to copy."""

    name: str
    run: str
    without_data: frozenset[str] = frozenset()


def copies_at_once(ensemble: Ensemble, hosts: Mapping[str, Host]) -> int:
    """How many of these hosts may copy their disks at the same time."""
    if all(host.host.is_local for host in hosts.values()):
        return len(hosts)
    if ensemble.hosts.has_hook("before-backup") or ensemble.hosts.has_hook("after-backup"):
        return 1  # the operator's hooks may expect one host after another
    return min(PLAYS_AT_ONCE, len(hosts))


def copy_disks(
    hosts: Mapping[str, Host], backup: BackupOfRun, most: int, stop: threading.Event, tasks: Tasks = THREADS
) -> None:
    """Copy configuration, epochs and data of each host into its part of the backup, up to `most` hosts at a time.

    After a failure or a signal, no other copy begins, and this waits for those that run. Raises the ZkprovError
    of the first host that failed; InterruptedRun after a signal.
    """
    failed = threading.Event()

    def copy_disk(host: Host) -> None:
        if failed.is_set() or stop.is_set():
            return
        try:
            # a damaged disk may be the reason for the repair, and `salvage` can use its intact part
            backups.copy(host, backup.name, backup.run, data=host.name not in backup.without_data, keep_damaged=True)
        except BaseException:
            failed.set()
            raise

    with tasks.pool(max(1, most)) as pool:
        copies = [pool.submit(copy_disk, host) for host in hosts.values()]

    outcomes = [copy.exception() for copy in copies]
    errors = [error for error in outcomes if error is not None]
    for error in errors:
        if not isinstance(error, ZkprovError):
            raise error
    if stop.is_set():
        raise signal_error()
    if errors:
        raise errors[0]
