"""Keeps the sessions and connections of surveys: one for each server during a whole run, all on one event loop."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import threading
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar

from zkprov.connect.dial import MAX_SOCKETS, Dialer, Limits, QuestionFailed
from zkprov.connect.keyring import NO_KEYS, Keyring
from zkprov.connect.threads import in_thread
from zkprov.connect.tls import Tls
from zkprov.connect.tunnels import Tunnels
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BadInput
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.admin_server import AdminConnection, TlsSource
from zkprov.observe.long_answers import END_S, LongAnswers
from zkprov.observe.mismatch_growth import MismatchGrowth
from zkprov.observe.session import CLOSE_S, Session
from zkprov.observe.unlisted_servers import FailedGuesses

T = TypeVar("T")
S = TypeVar("S", bound=Session)

MAX_KEPT = 64
"""How many connections to AdminServers are kept between two surveys."""
MAX_IDS = 1000
MAX_UNCLOSED = 200
"""How many sessions are remembered for `close_cut`. A watch may run for months."""
CLOSING_PAUSES_S = (0.3, 0.3, 0.5, 1, 1, 2, 2, 3, 3, 3, 3, 3)
"""Before each try to close a session that was cut. They outlast an election, after which its timeout begins again."""


class Loop:
    """A thread with an event loop, which the sessions of many ensembles can share.

    `servers`: their number. Each needs a session and an AdminServer connection, in addition to the
    sockets of the current questions.
    """

    def __init__(self, servers: int = 0) -> None:
        self.limits = Limits(MAX_SOCKETS + 2 * servers) if servers else None
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True, name="zkprov-observe")
        self._thread.start()

    @property
    def closed(self) -> bool:
        return self._loop.is_closed()

    def start(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Run `work` in the background, unless the loop is closed. Any thread may call this."""
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(lambda: self._loop.create_task(work()))

    def run(self, work: Coroutine[Any, Any, T], timeout_s: float) -> T:
        """Run `work` on the loop and return its result. Raises TimeoutError after `timeout_s`."""
        try:
            future = asyncio.run_coroutine_threadsafe(work, self._loop)
        except RuntimeError:  # the loop is closed
            work.close()
            raise
        try:
            return future.result(timeout_s)
        except BaseException:
            future.cancel()
            raise

    def close(self, last: Coroutine[Any, Any, None]) -> None:
        """Run `last`, then end the thread. A second call does nothing."""
        if self.closed:
            last.close()
            return
        with contextlib.suppress(TimeoutError):
            self.run(self._end(last), CLOSE_S + END_S + 2)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(2)
        if not self._thread.is_alive():
            self._loop.close()

    async def _end(self, last: Coroutine[Any, Any, None]) -> None:
        await last
        rest = [t for t in asyncio.all_tasks() if t is not asyncio.current_task()]
        for task in rest:
            task.cancel()
        await asyncio.gather(*rest, return_exceptions=True)


@dataclass
class LastSearch:
    """What remains of the search behind one address (`backends.py`).

    `kept`: a session for each server, if there are several
    `ended_at`: by the monotonic clock; None if it found no server
    """

    kept: list[Session] = field(default_factory=list)
    ended_at: float | None = None


class Sessions:
    """The sessions of a run or a watch, by server. Use it with `with`.

    `timeout_s`: the session timeout to request. `keyring`, `tls`, `tunnels`: how to connect.
    `loop`: an event loop to share; without it they have their own, which ends with them.
    """

    def __init__(  # noqa: PLR0913 - independent keyword options, each with a default
        self,
        *,
        timeout_s: float = 10.0,
        keyring: Keyring = NO_KEYS,
        tls: Tls | None = None,
        tunnels: Tunnels | None = None,
        loop: Loop | None = None,
        opened: Callable[[], tuple[float, float]] | None = None,
        admin_tls: TlsSource = lambda: None,
        demanded_keyring: Callable[[HostPort], Keyring | None] = lambda at: None,
        reading_keyring: Callable[[HostPort], Keyring | None] = lambda at: None,
    ) -> None:
        """`opened`: see `Dialer`.

        `demanded_keyring`: for a server that serves no session without a password
        `reading_keyring`: for a server whose ACLs hide its history from a session without a password
        """
        self._admin_tls = admin_tls
        self._keyring = keyring
        self._demanded_keyring = demanded_keyring
        self._reading_keyring = reading_keyring
        self._demanded: dict[HostPort, Keyring] = {}
        self._tls = tls
        self._tunnels = tunnels
        self._opened = opened
        self._timeout_s = timeout_s
        self._by_server: dict[HostPort, Session] = {}
        self.searches: dict[HostPort, LastSearch] = {}
        self._ids: deque[str] = deque(maxlen=MAX_IDS)
        self._unclosed: list[Session] = []
        self._closing = asyncio.Lock()
        self.own_expired = 0
        """How many of these sessions `close_cut` has found expired."""
        self._admin: dict[HostPort, AdminConnection] = {}
        self.crowded: set[HostPort] = set()
        """The servers with a low `maxClientCnxns`. They get one question at a time, and no session is kept there."""
        self.silent = FailedGuesses()
        self.stalled_hosts: set[str] = set()
        """See `DiskReadings`."""
        self.long_answers = LongAnswers()
        self.mismatch_growth = MismatchGrowth(self)
        self._is_loop_shared = loop is not None
        self.loop = loop or Loop()

    def dialer(self, timeout_s: float) -> Dialer:
        """A dialer for one survey over these sessions. Call it on the loop's thread only."""
        return Dialer(timeout_s, self._tls, self._tunnels, self.loop.limits, self._opened)

    def tls_dialer(self, at: HostPort, timeout_s: float) -> Dialer | None:
        """A dialer for a TLS port that zkprov does not use otherwise. None without usable files for TLS."""
        try:
            context = self._admin_tls()
        except BadInput:
            return None
        return Dialer(timeout_s, Tls(context, frozenset({at})), limits=self.loop.limits) if context else None

    @property
    def own_ids(self) -> frozenset[str]:
        """The ids (`0x…`) of the latest sessions that were opened here. A survey lists them before their first request."""
        return frozenset(self._ids)

    def id_at(self, at: HostPort) -> int | None:
        """The id of the last session to `at`, also if it has ended; None if there was none."""
        held = self._by_server.get(at)
        return int(held.id, 16) if held and held.id else None

    async def session(self, at: HostPort, dialer: Dialer) -> Session:
        """The live session to `at`, opened if there is none. Raises `QuestionFailed`. Call it on the loop's thread only."""
        kept = self._by_server.get(at)
        if kept and kept.alive:
            kept.kept = True
            return kept
        session = await self.open_another(at, dialer)
        other = self._by_server.get(at)
        if other and other.alive:
            await session.close()
            return other
        self._by_server[at] = session
        return session

    async def open_another(self, at: HostPort, dialer: Dialer, turn: int = 0) -> Session:
        """A new session to `at`, which the caller closes. `turn`: see `Dialer.connect`. Raises `QuestionFailed`."""
        return await self._open_session(Session, at, self._keyring_for(at), dialer, turn)

    async def begin_search(self, at: HostPort) -> LastSearch:
        """Close and forget the sessions of the last search."""
        last = self.searches.get(at, LastSearch())
        await asyncio.gather(*(session.close() for session in last.kept))
        self.searches[at] = LastSearch()
        return self.searches[at]

    async def commit_in_new_session(self, at: HostPort, dialer: Dialer) -> None:
        """Open another session to `at`, cause a transaction that changes nothing, and close it. Raises `QuestionFailed`.

        Opening a session is a transaction too, but not with `localSessionsEnabled`. Call it on the loop's thread only.
        """
        session = await self.open_another(at, dialer)
        try:
            await session.commit_nothing()
        except BaseException:
            session.cut()
            raise
        await session.close()

    async def authenticate_at(self, at: HostPort, dialer: Dialer, *, to_read: bool = False) -> bool:
        """Give a credential in all later sessions to `at`. Returns False if there is none, or if it is given already.

        `to_read`: whether only ACLs ask for it, and not the server
        """
        if at in self._demanded:
            return False
        keyring_for = self._reading_keyring if to_read else self._demanded_keyring
        try:
            # in a thread, because Ansible may have to be asked for it
            async with dialer.in_time():
                keyring = await in_thread(partial(keyring_for, at), dialer.limits.threads)
        except TimeoutError:
            return False
        if keyring is None:
            return False
        self._demanded[at] = keyring
        if without_credential := self._by_server.get(at):
            await without_credential.close()
        return True

    def _keyring_for(self, at: HostPort) -> Keyring:
        return self._demanded.get(at, self._keyring)

    async def _open_session(self, kind: type[S], at: HostPort, keyring: Keyring, dialer: Dialer, turn: int = 0) -> S:
        session = kind(at, self._timeout_s, keyring)
        session.turn = turn
        try:
            await session.open(dialer)
        finally:
            if session.id:
                self._ids.append(session.id)
                recent = self._unclosed[-MAX_UNCLOSED:]
                self._unclosed = [earlier for earlier in recent if not earlier.was_closed]
                self._unclosed.append(session)
                session.when_ended(partial(self._close_soon, session))
        return session

    def _close_soon(self, ended: Session) -> None:
        """A watch or a waiting run may not ask again before the session expires, which another run would count."""
        if not ended.was_closed and self._by_server:
            self.loop.start(partial(self._close_anywhere, ended))

    async def _close_anywhere(self, cut: Session) -> None:
        """Tries one server after the other. A server that does not know the session may be of another ensemble."""
        for attempt, pause_s in enumerate(CLOSING_PAUSES_S):
            await asyncio.sleep(pause_s)
            async with self._closing:
                places = [at for at in self._by_server if at not in self.crowded]
                if cut.was_closed or not places:
                    return
                places.sort(key=lambda at: (not self._by_server[at].alive, at == cut.at))
                at = places[attempt % len(places)]
                dialer = self.dialer(self._timeout_s / 4)
                await dialer.fact(f"closing session@{at}", partial(self._close_through, at, cut, dialer))

    async def _close_through(self, at: HostPort, cut: Session, dialer: Dialer) -> bool:
        """True, because a fact needs a value. Raises `QuestionFailed`, with ABSENT if the server does not know the session."""
        moved = cut.moved_to(at, self._keyring_for(at))
        await moved.open(dialer)
        cut.was_closed = True
        await moved.close()
        return True

    async def close_cut(self, at: HostPort, dialer: Dialer) -> None:
        """Closes, through the server at `at`, each session that has lost its connection. Raises `QuestionFailed`.

        Otherwise these sessions would expire, and ZooKeeper would count them like those of lost clients.
        """
        async with self._closing:
            for cut in [session for session in self._unclosed if not session.alive and not session.was_closed]:
                try:
                    await self._close_through(at, cut, dialer)
                except QuestionFailed as reason:
                    if reason.outcome is not FactOutcome.ABSENT:
                        raise
                    self.own_expired += 1
                    cut.was_closed = True

    async def open_separate(self, kind: type[S], at: HostPort, keyring: Keyring, timeout_s: float) -> S:
        """A session that is not kept here, on the loop of the caller, which closes it. It does not count as a client either.

        Raises what `Session.open` does, and TimeoutError.
        """
        async with asyncio.timeout(timeout_s):
            return await self._open_session(kind, at, keyring, Dialer(timeout_s, self._tls, self._tunnels))

    async def open_as(self, kind: type[S], at: HostPort, timeout_s: float) -> S:
        """Like `open_separate`, with the credential of the other sessions."""
        return await self.open_separate(kind, at, self._keyring_for(at), timeout_s)

    @contextlib.asynccontextmanager
    async def admin(self, at: HostPort) -> AsyncIterator[AdminConnection]:
        """The connection to the AdminServer at `at`, for one survey at a time.

        Up to `MAX_KEPT` connections are kept for the next survey.
        """
        connection = self._admin.pop(at, None) or AdminConnection(at, self._admin_tls)
        try:
            yield connection
        except BaseException:
            await connection.end()
            raise
        if at in self._admin or len(self._admin) >= MAX_KEPT:
            await connection.end()
        else:
            self._admin[at] = connection

    def run(self, work: Coroutine[Any, Any, T], timeout_s: float) -> T:
        """See `Loop.run`."""
        result = self.loop.run(work, timeout_s)
        if self.crowded:
            with contextlib.suppress(TimeoutError):
                self.loop.run(self._leave_crowded(), CLOSE_S + 2)
        return result

    async def _leave_crowded(self) -> None:
        """Close the sessions to crowded servers."""
        leaving = [session for at, session in self._by_server.items() if at in self.crowded and session.alive]
        await asyncio.gather(*(session.close() for session in leaving))

    def close(self) -> None:
        """Close all sessions, and the loop unless it is shared. A second call does nothing."""
        if self.loop.closed:
            return
        if self._is_loop_shared:
            self.release()
        else:
            self.loop.close(self.end_all())

    def release(self) -> None:
        """Close all sessions. The next survey opens new ones."""
        with contextlib.suppress(TimeoutError):
            self.run(self.end_all(), CLOSE_S + END_S + 2)

    async def end_all(self) -> None:
        """Close all sessions and connections. Call it on the loop's thread only."""
        kept = itertools.chain(self._by_server.values(), *(search.kept for search in self.searches.values()))
        await asyncio.gather(self.long_answers.end(), *(session.close() for session in kept))
        self._by_server.clear()
        self.searches.clear()
        for connection in self._admin.values():
            await connection.end()
        self._admin.clear()

    def __enter__(self) -> Sessions:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
