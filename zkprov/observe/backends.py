"""Finds the servers behind an address that is not a member's own: a load balancer, or a name with several addresses.

Each connection to such an address may reach another server, so the answers of one survey do not belong together. Only
a session stays with one server, and its id tells which. So zkprov opens many, and keeps one for each server.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial

from zkprov.connect.dial import Dialer
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts
from zkprov.observe import znodes
from zkprov.observe.aliases import Backend, is_same_process, server_id_of
from zkprov.observe.session import Session
from zkprov.observe.sessions import LastSearch, Sessions
from zkprov.observe.target import client_of

AT_ONCE = 4
"""Sessions in one round. More could reach `maxClientCnxns`."""
FOR_EACH_SERVER = 10
"""Sessions for each server that was found. A random balancer then hides the fourth of four in 1 of 10,000 searches."""
MOST_SESSIONS = 120
ROUND_S = 0.4
"""After this time, the next round begins although a server has not answered."""
AGAIN_S = 60.0
"""A watch searches again after this time, because each session costs the ensemble two transactions."""


async def is_own_address(dialer: Dialer, at: HostPort, line: Server, usual_port: int) -> bool:
    """Whether `at` leads only to the member of this line. `usual_port`: its client port if the line has none."""
    own = client_of(line)[0] or HostPort(line.address.host, usual_port)
    if at == own or at in line.client_endpoints:
        return True
    if await dialer.endpoint(at) is None or await dialer.endpoint(own) is None:
        return False
    return set(await dialer.resolve(at)) <= set(await dialer.resolve(own))


class BackendSearch:
    """The search behind one address, in one survey. `ask_members` gets the configuration of each server."""

    def __init__(
        self, at: HostPort, sessions: Sessions, dialer: Dialer, ask_members: Callable[[Members, int], Awaitable[None]]
    ) -> None:
        """The second argument of `ask_members` is the number of servers found so far."""
        self._at = at
        self._sessions = sessions
        self._dialer = dialer
        self._ask_members = ask_members
        self._facts: dict[Session, ServerFacts] = {}

    async def run(self) -> list[Backend]:
        """The servers that open sessions at the address. Empty if they are only the one that the survey has reached."""
        search = self._sessions.searches.get(self._at)
        if search is not None and _is_current(search):
            await asyncio.gather(*map(self._read, search.kept))
        else:
            search = await self._sessions.begin_search(self._at)
            await self._open_sessions(search)

        # an election ends a session, and its server would count twice with the next one
        alive = [session for session in search.kept if session.alive]
        if len(alive) == 1 and is_same_process(int(alive[0].id, 16), self._sessions.id_at(self._at)):
            await alive[0].close()
            search.kept.clear()
            return []
        return [Backend(int(session.id, 16), self._facts[session]) for session in alive]

    async def _open_sessions(self, search: LastSearch) -> None:
        samples: list[asyncio.Task[None]] = []
        async with asyncio.TaskGroup() as group:
            while len(samples) < min(MOST_SESSIONS, max(1, FOR_EACH_SERVER * len(search.kept))):
                turns = range(len(samples), len(samples) + AT_ONCE)
                samples += [group.create_task(self._sample(search, turn)) for turn in turns]
                await asyncio.wait(samples[-AT_ONCE:], timeout=self._dialer.at_least(ROUND_S))
                if not search.kept:
                    await asyncio.wait(samples)  # the link may be slow
        if search.kept:
            search.ended_at = time.monotonic()

    async def _sample(self, search: LastSearch, turn: int) -> None:
        open_one = partial(self._sessions.open_another, self._at, self._dialer, turn)
        session = (await self._dialer.fact(f"session@{self._at}", open_one)).value
        if session is None:
            return
        if any(kept.alive and is_same_process(int(session.id, 16), int(kept.id, 16)) for kept in search.kept):
            await session.close()
        else:
            search.kept.append(session)
            await self._read(session)

    async def _read(self, session: Session) -> None:
        config, identity = await asyncio.gather(
            self._dialer.fact(f"{znodes.CONFIG}@{self._at}", partial(znodes.read_config, session)),
            self._dialer.fact(f"identity@{self._at}", partial(znodes.read_identity, session)),
        )
        server_id = server_id_of(int(session.id, 16), config.value) if config.value else None
        opened_by = Fact("session", FactOutcome.ABSENT if server_id is None else FactOutcome.OK, server_id)
        name = "a server" if server_id is None else f"server {server_id}"
        self._facts[session] = ServerFacts(name, None, config=config, identity=identity, session=opened_by)
        if config.value:
            await self._ask_members(config.value, len(self._facts))


def _is_current(search: LastSearch) -> bool:
    is_recent = search.ended_at is not None and time.monotonic() - search.ended_at < AGAIN_S
    return is_recent and all(session.alive for session in search.kept)
