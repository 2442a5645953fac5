"""One client of a load. It behaves like an application that keeps a state, a queue and a lock in ZooKeeper."""

from __future__ import annotations

import asyncio
import random
import time
from collections import deque
from typing import Any

from kazoo.protocol import serialization as wire

from zkprov.connect.dial import QuestionFailed
from zkprov.lab.busy.client import EPHEMERAL, SEQUENTIAL, SESSION_TIMEOUT_S, Client, LoadSession, create
from zkprov.lab.busy.fill import app_path
from zkprov.lab.busy.members import MemberEndpoints
from zkprov.lab.busy.record import (
    ITEM,
    LOCK,
    SHORTEST_PAUSE_S,
    Acknowledged,
    LoadPause,
    LostWrites,
    ObservedZnode,
    Record,
    lost_writes,
    sequence_of,
)
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.session import NO_NODE, ZooKeeperError

_MOST_ITEMS = 3
_DATA_BYTES = 100

_KEPT_PAUSES = 2000
_chance = random.Random()  # noqa: S311


class Shared:
    """What the clients of a load have in common. `idle`: those that wait for their turn to write."""

    def __init__(self, members: MemberEndpoints, record: Record) -> None:
        self.members = members
        self.record = record
        self.idle: deque[Application] = deque()
        self.ending = False
        self._due_since: float | None = None

    def write_is_due(self) -> None:
        """Give the turn to the client that has waited longest. If none is idle, the write is left out."""
        if self._due_since is None:
            self._due_since = time.monotonic()
        if self.idle:
            self.idle.popleft().wake()

    def count_acknowledgement(self) -> None:
        self.record.writes += 1
        self.end_pause()

    @property
    def pause_s(self) -> float:
        """How long the oldest due write has waited for any acknowledgement."""
        return 0.0 if self._due_since is None else time.monotonic() - self._due_since

    def end_pause(self) -> None:
        pause_s = self.pause_s
        self._due_since = None
        self.record.longest_pause_s = max(self.record.longest_pause_s, pause_s)
        if pause_s >= SHORTEST_PAUSE_S:
            self.record.pauses.append(LoadPause(time.time() - pause_s, pause_s))
            del self.record.pauses[:-_KEPT_PAUSES]


def path_of_client(number: int) -> str:
    """The clients are spread over the filled tree, so that they write to all parts of a snapshot that is being sent."""
    return f"{app_path(number)}/clients/client-{number:04}"


async def read_znode(client: Client, path: str) -> ObservedZnode:
    """What the server of `client` has at `path`."""
    try:
        children, stat = await client.ask(wire.GetChildren2(path, None))
    except ZooKeeperError as error:
        if error.code == NO_NODE:
            return ObservedZnode()
        raise
    return ObservedZnode(stat.version, stat.cversion, children)


class Application:
    """Writes when it is woken, one request at a time. It watches the znode of the next client."""

    def __init__(self, number: int, shared: Shared) -> None:
        self.acknowledged = Acknowledged(path_of_client(number))
        self.client: Client | None = None
        self._shared = shared
        self._record = shared.record
        self._watched = path_of_client((number + 1) % shared.record.load.sessions)
        self._session = LoadSession()
        self._lock = ""
        self._woken = asyncio.Event()

    @property
    def is_connected(self) -> bool:
        return self.client is not None and self.client.alive

    def wake(self) -> None:
        self._woken.set()

    async def run(self) -> None:
        """Keep a session and write, until the load ends."""
        # With many sessions, one of them tries again every few milliseconds, without a flood of connections.
        longest_delay_s = min(1.0, max(0.05, self._record.load.sessions / 200))
        last_connected = time.monotonic()
        while not self._shared.ending:
            await asyncio.sleep(_chance.uniform(0, longest_delay_s))
            try:
                self.client = await self._connect()
            except QuestionFailed as error:
                timed_out = time.monotonic() - last_connected > SESSION_TIMEOUT_S
                has_expired = timed_out or error.outcome is FactOutcome.ABSENT
                if self._session.id and has_expired:
                    self._record.sessions_expired += 1
                    self._forget_session()
                continue
            try:
                await self._work(self.client)
            except QuestionFailed:
                self.client.cut()
            last_connected = time.monotonic()

    async def _connect(self) -> Client:
        is_new = not self._session.id
        client = await self._shared.members.connect(self._session)
        if is_new:
            self._record.sessions_opened += 1
        client.when_ended(self.wake)
        client.on_watch = lambda: self._watch_again(client)
        return client

    def _forget_session(self) -> None:
        self._session = LoadSession()
        self._lock = ""

    def _watch_again(self, client: Client) -> None:
        self._record.watches_fired += 1
        client.watch(self._watched)

    async def _work(self, client: Client) -> None:
        await self._compare(client)
        client.watch(self._watched)
        percent_of_write = {
            self._set_state: 45,
            self._multi: 20,
            self._use_queue: 15,
            self._use_lock: 18,
            self._close_session: 2,
        }
        while client.alive and not self._shared.ending:
            await self._await_turn()
            if client.alive and not self._shared.ending:
                (write,) = _chance.choices(list(percent_of_write), weights=list(percent_of_write.values()))
                await write(client)
        await client.close()

    async def _await_turn(self) -> None:
        self._woken.clear()
        self._shared.idle.append(self)
        await self._woken.wait()
        if self in self._shared.idle:
            self._shared.idle.remove(self)

    async def _compare(self, client: Client) -> None:
        """Record the writes that the new server lacks, and continue from what it has."""
        ours = self.acknowledged
        await client.ask(wire.Sync(ours.path))
        znode = await read_znode(client, ours.path)
        if lost := lost_writes(ours, znode):
            self._record.losses.append(LostWrites(ours.path, str(client.at), lost))
        ours.version = znode.version
        ours.creates = znode.creates
        ours.items = znode.items
        ours.deleting = ""
        if self._lock not in znode.children:
            self._lock = ""
        if znode == ObservedZnode():
            await client.ensure(ours.path)

    async def _write(self, client: Client, request: Any) -> Any:
        try:
            result = await client.ask(request)
        except QuestionFailed as error:
            if not isinstance(error, ZooKeeperError):
                self._record.unanswered += 1
            raise
        self._shared.count_acknowledgement()
        return result

    async def _set_state(self, client: Client) -> None:
        stat = await self._write(client, self._state_request())
        self.acknowledged.version = stat.version

    async def _multi(self, client: Client) -> None:
        """Change the state, add an item and remove the oldest, all at once."""
        requests = [self._state_request(), self._item_request()]
        if len(self.acknowledged.items) >= _MOST_ITEMS:
            requests.append(self._delete_request())
        stat, path, *_ = await self._write(client, wire.Transaction(requests))
        self.acknowledged.version = stat.version
        self.acknowledged.items.append(self._note_create(path))
        self._note_delete()

    async def _use_queue(self, client: Client) -> None:
        if len(self.acknowledged.items) >= _MOST_ITEMS:
            await self._write(client, self._delete_request())
            self._note_delete()
        else:
            path = await self._write(client, self._item_request())
            self.acknowledged.items.append(self._note_create(path))

    async def _use_lock(self, client: Client) -> None:
        parent = self.acknowledged.path
        if self._lock:
            await self._write(client, wire.Delete(f"{parent}/{self._lock}", -1))
            self._lock = ""
        else:
            path = await self._write(client, create(f"{parent}/{LOCK}", flags=EPHEMERAL | SEQUENTIAL))
            self._lock = self._note_create(path)

    async def _close_session(self, client: Client) -> None:
        await client.close()
        self._forget_session()

    def _state_request(self) -> Any:
        # With the version, a later write fails after a lost one, and cannot hide it.
        return wire.SetData(self.acknowledged.path, _chance.randbytes(_DATA_BYTES), self.acknowledged.version)

    def _item_request(self) -> Any:
        return create(f"{self.acknowledged.path}/{ITEM}", _chance.randbytes(_DATA_BYTES), SEQUENTIAL)

    def _delete_request(self) -> Any:
        ours = self.acknowledged
        ours.deleting = ours.items[0]
        return wire.Delete(f"{ours.path}/{ours.deleting}", -1)

    def _note_create(self, path: str) -> str:
        """Returns the name of the new child."""
        self.acknowledged.creates = sequence_of(path) + 1
        return path.rpartition("/")[2]

    def _note_delete(self) -> None:
        ours = self.acknowledged
        if ours.deleting:
            ours.items.remove(ours.deleting)
            ours.deleting = ""
