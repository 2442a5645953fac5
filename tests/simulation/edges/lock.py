"""`zkprov.ensemble.lock.take` in simulated time. The lock is an ephemeral sequential znode, as in kazoo's recipe."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from typing import NamedTuple

from kazoo.exceptions import NoNodeError, OperationTimeoutError
from kazoo.handlers.threading import KazooTimeoutError

from tests.simulation.edges.client import SimulatedClient
from tests.simulation.support.process import Process
from zkprov.ensemble.lock import ASIDE_S, PATIENCE_S, busy_with, give_back, lost_connection_errors
from zkprov.model.errors import InterruptedRun

RETRY_S = 0.05


class HeldLock(NamedTuple):
    """What `lock.give_back` needs of kazoo's lock."""

    path: str
    node: str


class _Place(NamedTuple):
    """A contender's znode. `holder`: the name of the run that has the lock; None if this contender has it."""

    lock: HeldLock
    holder: str | None


def take(
    process: Process,
    client: SimulatedClient,
    path: str,
    who: str,
    wait_s: float,
    stop: threading.Event,
    meanwhile: Callable[[str, float], None],
) -> HeldLock:
    """Raises like the real one."""
    world = process.world
    prefix = f"{process.random.getrandbits(128):032x}__lock__"
    deadline = world.now + wait_s
    while not stop.is_set():
        if world.now > deadline + PATIENCE_S:
            raise OperationTimeoutError("no answer in time")
        place = None
        with contextlib.suppress(NoNodeError, KazooTimeoutError, *lost_connection_errors()):
            place = _queue_up(client, path, prefix, who)
        if place is None:
            process.spend(RETRY_S)
            continue
        if place.holder is None:
            return place.lock
        if world.now >= deadline:
            give_back(client, place.lock)
            raise busy_with(place.holder, path)
        meanwhile(place.holder, deadline - world.now)
        process.spend(max(RETRY_S, min(ASIDE_S, deadline - world.now)))
    raise InterruptedRun("stopped by a signal before the run began")


def _queue_up(client: SimulatedClient, path: str, prefix: str, who: str) -> _Place:
    """Creates the contender's znode, unless an earlier request has done that."""
    if not any(name.startswith(prefix) for name in _contenders(client, path)):
        client.create_async(f"{path}/{prefix}", who.encode(), ephemeral=True, sequence=True).get(timeout=PATIENCE_S)
    names = _contenders(client, path)
    own = next((name for name in names if name.startswith(prefix)), None)
    if own is None:
        raise NoNodeError
    if own == names[0]:
        return _Place(HeldLock(path, own), None)
    holder, _ = client.get_async(f"{path}/{names[0]}").get(timeout=PATIENCE_S)
    return _Place(HeldLock(path, own), holder.decode())


def _contenders(client: SimulatedClient, path: str) -> list[str]:
    return sorted(client.get_children_async(path).get(timeout=PATIENCE_S), key=lambda name: name[-10:])
