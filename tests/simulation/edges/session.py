"""One session of a simulated client: its connection, the order of its requests, and its expiry."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import Any

from kazoo.exceptions import ConnectionClosedError, ConnectionLoss, KazooException, SessionExpiredError
from kazoo.handlers.threading import KazooTimeoutError

from tests.simulation.edges.client_ports import ClientPorts
from tests.simulation.support.process import Process
from tests.simulation.world.machine import Change, Reconfig, Reply, ReplyState, Server
from tests.simulation.world.tree import Stamp, Tree
from zkprov.ensemble.servers.protocol import SESSION_S
from zkprov.model.cluster.server import HostPort

SILENCE_S = SESSION_S * 2 / 3
"""After this time without an answer to its pings, kazoo gives up a connection."""
RETRY_S = 0.25
"""The time between two attempts to connect while the session may expire."""
LATEST_S = 0.5
"""While nothing happens in the world, a short wait for an answer may take this long."""
FOREVER_S = 3600.0
"""The limit of a wait that has none in kazoo."""

Read = Callable[[Tree], Any]


class Call:
    """A request with its answer, like kazoo's `AsyncResult`. Waiting for it lets simulated time pass.

    It has one of `read` and `change`. `reply`: the world's, once the change was sent. `zxid`: of its transaction.
    """

    def __init__(self, session: Session, read: Read | None = None, change: Change | Reconfig | None = None) -> None:
        self._session = session
        self.read = read
        self.change = change
        self.reply: Reply | None = None
        self.zxid = 0
        self.is_answered = False
        self.value: Any = None
        self.exception: Exception | None = None

    def answer(self, value: Any = None, exception: Exception | None = None) -> None:
        self.is_answered = True
        self.value = value
        self.exception = exception

    def ready(self) -> bool:
        self._session.process.check_alive()
        if not self.is_answered:
            self._session.tend()
        return self.is_answered

    def wait(self, timeout: float | None = None) -> bool:
        process = self._session.process
        world = self._session.process.world
        end = world.now + (FOREVER_S if timeout is None else timeout)
        while not self.ready() and world.now < end:
            process.spend(max(0.0, min(world.next_event_at - world.now, LATEST_S)))
        return self.is_answered

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        if not self.wait(timeout if block else 0.0):
            raise KazooTimeoutError
        if self.exception is not None:
            raise self.exception
        return self.value


class Session:
    """It is connected to at most one of `endpoints`, and answers its calls in order.

    kazoo notices a lost connection in a thread. Here that happens in `tend`, which is called for each call and
    survey, and by a timer while the session may expire. As in kazoo, a new session replaces an expired one.

    `id`: 0 until a server has opened it. `sent_to`: the server that has got its last change.
    """

    def __init__(self, process: Process, endpoints: Sequence[HostPort], ports: ClientPorts) -> None:
        self.process = process
        self._ports = ports
        self._world = process.world
        self.endpoints = tuple(endpoints)
        self.id = 0
        self.server: Server | None = None
        self.sent_to: Server | None = None
        self._term = 0
        self._seen_zxid = 0
        self._calls: deque[Call] = deque()
        self._silent_since = inf
        self._expires_at = inf
        self._retries_at = 0.0
        self._retry = self.tend  # one object, by which the world finds its timer
        self._is_closed = False
        process.at_exit.append(self._abandon)

    def send(self, call: Call) -> Call:
        """Without a connection, the call waits for the next one."""
        self.process.check_alive()
        if self._is_closed:
            call.answer(exception=ConnectionClosedError())
            return call
        self.tend()
        self._calls.append(call)
        self._send_changes()
        return call

    def tend(self) -> None:
        """Does what kazoo's thread has done by now."""
        if self._is_closed:
            return
        self._exchange()
        if self.server is not None and self._is_connection_lost(self.server):
            self.drop()
        if self.server is None:
            self._connect()
            self._exchange()
        self._watch_expiry()

    def drop(self) -> None:
        """Ends the connection. Changes that were sent may still be carried out."""
        self.server = None
        self._silent_since = inf
        self._fail_calls(ConnectionLoss)

    def close(self) -> None:
        """Ends the session. If no server hears that, the session expires."""
        self.process.check_alive()
        self.tend()
        if self.server is not None and self.server.machine.answers:
            self._world.submit(self.server, partial(_end_session, self.id))
        self._abandon()

    def _abandon(self) -> None:
        if self._is_closed:
            return
        self._is_closed = True
        self.server = None
        self._world.cancel(self._retry)
        self._fail_calls(ConnectionClosedError)
        has_znodes = any(m.data and m.data.last.tree.has_znodes_of(self.id) for m in self._world.machines.values())
        may_get_znodes = any(server.waiting for server in self._world.servers)
        if self.id and self._expires_at == inf and (has_znodes or may_get_znodes):
            self._world.expire(self.id, SESSION_S)

    def _fail_calls(self, error: type[Exception]) -> None:
        while self._calls:
            self._calls.popleft().answer(exception=error())

    def _exchange(self) -> None:
        self._send_changes()
        while self._calls and self.server is not None and _answers(self.server):
            if not self._try_to_answer(self._calls[0], self.server):
                return
            self._calls.popleft()
            self._seen_zxid = max(self._seen_zxid, self.server.applied.zxid)
            self._send_changes()

    def _send_changes(self) -> None:
        """Sends the changes up to the next read, which must not see later ones."""
        server = self.server
        if server is None or server.term != self._term or not server.machine.answers:
            return
        for call in self._calls:
            if call.change is None:
                return
            if call.reply is None:
                call.reply = self._submit(server, call, call.change)

    def _submit(self, server: Server, call: Call, change: Change | Reconfig) -> Reply:
        self.sent_to = server
        if isinstance(change, Reconfig):
            return self._world.reconfig(server, change.joining, change.leaving, change.complete, change.from_config)

        def noting_zxid(tree: Tree, stamp: Stamp) -> tuple[Tree, Any]:
            call.zxid = stamp.zxid
            return change(tree, stamp)

        return self._world.submit(server, noting_zxid)

    def _try_to_answer(self, call: Call, server: Server) -> bool:
        """A server answers a change only after it has applied it."""
        if call.read is not None and server.term == self._term:
            try:
                call.answer(call.read(server.tree))
            except KazooException as error:
                call.answer(exception=error)
        elif call.reply is not None and call.reply.state is ReplyState.DONE and server.applied.zxid >= call.zxid:
            call.answer(call.reply.result, call.reply.error)
        return call.is_answered

    def _is_connection_lost(self, server: Server) -> bool:
        if not server.machine.answers or (server.frozen and server.is_running):
            self._silent_since = min(self._silent_since, self._world.now)
            return self._world.now >= self._silent_since + SILENCE_S
        self._silent_since = inf
        has_lost_reply = any(call.reply and call.reply.state is ReplyState.LOST for call in self._calls)
        return has_lost_reply or not server.serves or server.term != self._term

    def _connect(self) -> None:
        """A server refuses a client that has seen a later transaction than the server has."""
        servers = filter(None, (self._world.server_at(at) for at in self.endpoints if not self._ports.failure(at)))
        usable = [s for s in servers if _answers(s) and s.serves and s.applied.zxid >= self._seen_zxid]
        if not usable:
            return
        server = self.process.random.choice(usable)
        if self._world.now >= self._expires_at:
            self.id = 0
            self._expires_at = inf
            self._fail_calls(SessionExpiredError)
        if not self.id:
            # opening a session is a write
            if self._world.submit(server, _change_nothing).state is not ReplyState.DONE:
                return
            self.id = self.process.random.getrandbits(62) + 1
        self.server = server
        self._term = server.term

    def _watch_expiry(self) -> None:
        """Only a leader expires sessions, and a new leader gives each of them its whole timeout again."""
        now = self._world.now
        if not self.id or now >= self._expires_at:
            return
        is_heard = self.server is not None and self._silent_since == inf
        if is_heard or all(leader.frozen for leader in self._world.leaders):
            self._expires_at = inf
            self._world.keep_alive(self.id)
            return
        if self._expires_at == inf:
            self._expires_at = now + SESSION_S
            self._world.expire(self.id, SESSION_S)
        if self._retries_at <= now:
            self._retries_at = now + RETRY_S
            self._world.after(RETRY_S, self._retry)


def _answers(server: Server) -> bool:
    return server.is_running and server.machine.answers and not server.frozen


def _change_nothing(tree: Tree, _: Stamp) -> tuple[Tree, None]:
    return tree, None


def _end_session(session: int, tree: Tree, _: Stamp) -> tuple[Tree, None]:
    return tree.without_session(session), None
