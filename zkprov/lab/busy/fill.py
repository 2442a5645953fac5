"""Fills an ensemble with znodes whose paths and sizes resemble those of Kafka's topics.

Each multi also writes the number of znodes so far, so an interrupted fill continues where it stopped.
"""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

import msgspec
from kazoo.protocol import serialization as wire

from zkprov.connect.dial import QuestionFailed
from zkprov.lab.busy.client import Client, LoadAccess, create
from zkprov.lab.busy.members import MemberEndpoints
from zkprov.lab.busy.sizes import Data
from zkprov.model.errors import NotHealthyError
from zkprov.model.suggestion import STATUS

ROOT = "/lab/apps"
APPS = 16
_ZNODES_OF_A_TOPIC = 100
_MULTI_ZNODES = 250
_MULTI_BYTES = 50_000
_MULTIS_IN_FLIGHT = 8
_CONNECT_S = 60.0
_ATTEMPTS = 5


class Filled(msgspec.Struct):
    """What the fills so far have created. It is the data of `ROOT`."""

    znodes: int = 0
    data_bytes: int = 0

    def grown_to(self, data: Data) -> Data:
        """The whole data after a fill up to `data`. The znodes that exist keep their size."""
        znodes = max(self.znodes, data.znodes)
        data_bytes = self.data_bytes + (znodes - self.znodes) * data.znode_bytes
        return Data(znodes, data_bytes // max(znodes, 1))


def app_path(number: int) -> str:
    return f"{ROOT}/app-{number % APPS:02}"


def path_of(index: int) -> str:
    """The path of the znode with this number. A parent has a lower number than its children."""
    topic, within = divmod(index, _ZNODES_OF_A_TOPIC)
    path = f"{app_path(topic)}/topics/events-{topic:05}"
    if within == 0:
        return path
    if within == 1:
        return f"{path}/partitions"
    partition, is_state = divmod(within - 2, 2)
    return f"{path}/partitions/{partition}/state" if is_state else f"{path}/partitions/{partition}"


def filled(access: LoadAccess) -> Filled:
    """What the ensemble was filled with so far. Raises `NotHealthyError`."""
    return fill(access, Data(0))


def fill(access: LoadAccess, data: Data, progress: Callable[[int], None] = lambda _: None) -> Filled:
    """Create znodes until there are `data.znodes` of them. `progress` gets their number. Raises `NotHealthyError`."""
    attempts_left = _ATTEMPTS
    while True:
        attempts_left -= 1
        try:
            return asyncio.run(_fill(access, data, progress))
        except QuestionFailed as error:
            if not attempts_left:
                raise NotHealthyError(f"cannot fill the lab: {error}", remedy=STATUS) from None


async def _fill(access: LoadAccess, data: Data, progress: Callable[[int], None]) -> Filled:
    try:
        client = await MemberEndpoints(access).connect_within(_CONNECT_S)
    except QuestionFailed:
        problem = f"cannot fill the lab: no server opened a session within {_CONNECT_S:.0f} s"
        raise NotHealthyError(problem, remedy=STATUS) from None
    try:
        return await _fill_through(client, data, progress)
    finally:
        await client.close()


async def _fill_through(client: Client, data: Data, progress: Callable[[int], None]) -> Filled:
    for app in range(APPS):
        await client.ensure(f"{app_path(app)}/topics")
    stored, stat = await client.ask(wire.GetData(ROOT, None))
    total = msgspec.json.decode(stored, type=Filled) if stored else Filled()
    in_flight: deque[asyncio.Task[None]] = deque()

    async def commit(multi: Any, znodes_after: int) -> None:
        await client.ask(multi)
        progress(znodes_after)

    try:
        for version, creates in enumerate(_batches(total.znodes, data), start=stat.version):
            total.znodes += len(creates)
            total.data_bytes += sum(len(request.data) for request in creates)
            multi = wire.Transaction([wire.SetData(ROOT, msgspec.json.encode(total), version), *creates])
            # tasks begin in the order of their creation, and a server keeps the order of a session's requests
            in_flight.append(asyncio.create_task(commit(multi, total.znodes)))
            if len(in_flight) >= _MULTIS_IN_FLIGHT:
                await in_flight.popleft()
        while in_flight:
            await in_flight.popleft()
    finally:
        for task in in_flight:
            task.cancel()
    return total


def _batches(first: int, data: Data) -> Iterator[list[Any]]:
    """The missing znodes, in batches for one multi. Their sizes vary from half to 1.5 times the average."""
    chance = random.Random(first)  # noqa: S311
    spread = data.znode_bytes // 2
    creates: list[Any] = []
    batch_bytes = 0
    for index in range(first, data.znodes):
        size = data.znode_bytes + chance.randint(-spread, spread)
        creates.append(create(path_of(index), chance.randbytes(size)))
        batch_bytes += size
        if len(creates) >= _MULTI_ZNODES or batch_bytes >= _MULTI_BYTES:
            yield creates
            creates = []
            batch_bytes = 0
    if creates:
        yield creates
