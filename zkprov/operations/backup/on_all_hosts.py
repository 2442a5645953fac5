"""Calls a function for each of several hosts at the same time, such as the copy of a disk."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Mapping
from functools import partial
from queue import Empty, SimpleQueue
from typing import TypeVar

from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.model.errors import InterruptedRun, ZkprovError
from zkprov.system.tasks import THREADS, Tasks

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

    def one(name: str, call: Callable[[], T]) -> None:
        try:
            ended.put((name, call()))
        except BaseException as error:
            ended.put((name, error))

    for name, call in calls.items():
        tasks.start(partial(one, name, call), f"zkprov-{name}")
    found: dict[str, T | ZkprovError] = {}
    until: float | None = None
    while len(found) < len(calls):
        if until is None and stop.is_set():
            until = time.monotonic() + grace_s
        if until is not None and time.monotonic() > until and ended.empty():
            break
        with contextlib.suppress(Empty):
            name, result = ended.get(timeout=POLL_S)
            if isinstance(result, BaseException) and not isinstance(result, ZkprovError):
                raise result
            found[name] = result
    return {name: found[name] for name in calls if name in found}


PLAYS_AT_ONCE = 4
"""Each play is an Ansible process on this machine. It takes a second or two, and a core for half of that time."""


def at_once(ensemble: Ensemble, hosts: Mapping[str, Host]) -> int:
    if all(host.host.connection == "local" for host in hosts.values()):
        return len(hosts)
    if any(ensemble.hosts.has_hook(f"{when}-backup") for when in ("before", "after")):
        return 1  # the operator's hooks may expect one host after another
    return min(PLAYS_AT_ONCE, len(hosts))


def copy_disks(
    hosts: Mapping[str, Host], name: str, run: str, most: int, stop: threading.Event, tasks: Tasks = THREADS
) -> None:
    """Copy configuration, epochs and data of each host into its backup `name`, up to `most` hosts at a time.

    After a failure or a signal, no other copy begins, and this waits for those that run. Raises the ZkprovError
    of the first host that failed; InterruptedRun after a signal.
    """
    failed = threading.Event()

    def one(host: Host) -> None:
        if failed.is_set() or stop.is_set():
            return
        try:
            backups.copy(host, name, run, data=True)
        except BaseException:
            failed.set()
            raise

    with tasks.pool(max(1, most)) as pool:
        copies = [pool.submit(one, host) for host in hosts.values()]
    problems = [problem for copy in copies if (problem := copy.exception()) is not None]
    if unexpected := next((p for p in problems if not isinstance(p, ZkprovError)), None):
        raise unexpected
    if stop.is_set():
        raise InterruptedRun("stopped by a signal", remedy="zkprov resume")
    if problems:
        raise problems[0]
