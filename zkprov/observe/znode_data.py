"""Reads the data of one znode, through the session that a survey has opened."""

from __future__ import annotations

from zkprov.connect.dial import Unanswered
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.sessions import Sessions


def read_znode(sessions: Sessions, at: HostPort, path: str, timeout_s: float) -> Fact[bytes]:
    """The data of `path` as the server at `at` has it; ABSENT if there is no such znode."""

    async def ask() -> Fact[bytes]:
        dialer = sessions.dialer(timeout_s)

        async def read() -> bytes:
            session = await sessions.session(at, dialer)
            znode = await session.data(path)
            if znode is None:
                raise Unanswered(FactOutcome.ABSENT, "no such znode")
            data, _ = znode
            return data

        return await dialer.fact(f"{path}@{at}", read)

    return sessions.run(ask(), timeout_s + 5)
