"""The real servers of an ensemble, reached over the network. `protocol.py` says what each method does.

Most imports are late, because a command such as `status` needs only surveys.
"""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Mapping, Sequence, Set
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from zkprov.connect.dial import MORE_S, Dialer, QuestionFailed
from zkprov.ensemble.servers.protocol import MARGIN_S, SESSION_S, RunCanary
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.dependents import Found, find_dependents
from zkprov.observe.questions import Questions
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey

if TYPE_CHECKING:
    from kazoo.client import KazooClient
    from kazoo.recipe.lock import Lock

    from zkprov.checks.topology.topology import Topology
    from zkprov.connect.keyring import Keyring
    from zkprov.connect.tls import Tls
    from zkprov.connect.tunnels import Tunnels
    from zkprov.ensemble.servers.protocol import Reader
    from zkprov.ensemble.view import EnsembleView
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.host.logins import AcceptedLogins
    from zkprov.model.inventory.dependents import Dependent
    from zkprov.model.inventory.kafka import BrokerAccess, KafkaCluster
    from zkprov.model.survey.client_look import ClientSurvey
    from zkprov.model.survey.facts import Fact, Survey
    from zkprov.observe.session import Session

T = TypeVar("T")


class NetworkServers:
    """Reads through lasting `sessions`, and writes through kazoo."""

    def __init__(self, sessions: Sessions, tls: Tls | None, tunnels: Tunnels) -> None:
        self.sessions = sessions
        self._tls = tls
        self._tunnels = tunnels

    def close(self) -> None:
        self.sessions.close()

    def survey(self, questions: Questions, timeout_s: float) -> Survey:
        return take_survey(timeout_s=timeout_s, sessions=self.sessions, **questions._asdict())

    def opens_session(self, at: HostPort, timeout_s: float) -> bool | None:
        async def open_one(dialer: Dialer) -> bool:
            # only a leader that can commit answers the transaction of a new session
            await self.sessions.commit_in_new_session(at, dialer)
            return True

        fact = self._fact(f"session@{at}", open_one, timeout_s)
        return False if fact.outcome is FactOutcome.TIMEOUT else fact.value

    def commit_nothing(self, at: HostPort, timeout_s: float) -> None:
        async def commit(session: Session) -> bool:
            await session.commit_nothing()
            return True

        self._ask(at, "transaction", commit, timeout_s)

    def accepted_logins(self, at: HostPort, timeout_s: float) -> Fact[AcceptedLogins]:
        from zkprov.observe.logins import accepted_logins

        return self._fact(f"logins@{at}", partial(accepted_logins, self.sessions, at, timeout_s=timeout_s), timeout_s)

    def read_znode(self, at: HostPort, path: str, timeout_s: float) -> Fact[bytes]:
        async def read(session: Session) -> bytes:
            znode = await session.data(path)
            if znode is None:
                raise QuestionFailed(FactOutcome.ABSENT, "no such znode")
            data, _ = znode
            return data

        return self._ask(at, path, read, timeout_s)

    def has_znode(self, at: HostPort, path: str, timeout_s: float) -> bool | None:
        async def exists(session: Session) -> bool:
            return await session.stat(path) is not None

        return self._ask(at, path, exists, timeout_s).value

    def tree_reader(self, servers: Mapping[str, HostPort]) -> AbstractContextManager[Reader]:
        from zkprov.observe.znode_stats import TreeReader

        return TreeReader(self.sessions, servers)

    def connect(self, endpoints: Sequence[HostPort], keyring: Keyring, stop: threading.Event | None) -> KazooClient:
        from zkprov.connect.kazoo_client import connect

        tls = self._tls.context if self._tls else None
        return connect(endpoints, keyring, SESSION_S, stop=stop, tls=tls, tunnels=self._tunnels)

    def redirect(self, client: KazooClient, endpoints: Sequence[HostPort]) -> None:
        from zkprov.connect.kazoo_client import redirect

        redirect(client, endpoints)

    def reconnect(self, client: KazooClient, endpoints: Sequence[HostPort]) -> None:
        from zkprov.connect.kazoo_client import reconnect_to

        reconnect_to(client, endpoints)

    def disconnect(self, client: KazooClient) -> None:
        from zkprov.connect.kazoo_client import close

        close(client)

    def take_lock(  # noqa: PLR0913, PLR0917 - the signature of `Servers.take_lock`
        self,
        client: KazooClient,
        path: str,
        who: str,
        wait_s: float,
        stop: threading.Event,
        meanwhile: Callable[[str, float], None],
    ) -> Lock:
        from zkprov.ensemble import lock

        def while_waiting(holder: str, left_s: float) -> None:
            # a survey's sessions never move to another server, so the holder would report them as lost clients
            self.sessions.release()
            meanwhile(holder, left_s)

        return lock.take(client, path, who, wait_s, stop, while_waiting)

    def canary(self, ensemble: EnsembleView, client: KazooClient, acl: list[Any], folder: Path) -> RunCanary:
        from zkprov.ensemble.canary.numbered_writes import NumberedWrites
        from zkprov.ensemble.canary.pauses import Canary

        return Canary(client, acl, NumberedWrites(ensemble, acl, folder))

    def find_dependents(self, at: HostPort, timeout_s: float) -> Fact[Found]:
        return self._ask(at, "dependents", find_dependents, timeout_s)

    def look_at_clients(
        self, ensemble: EnsembleView, topology: Topology, dependents: Sequence[Dependent]
    ) -> ClientSurvey:
        from zkprov.ensemble.servers.client_look import read_clients_over_network

        return read_clients_over_network(ensemble, topology, dependents)

    def ask_kafka(
        self, ensemble: EnsembleView, dependent: Dependent, access: BrokerAccess, hosts: Set[str]
    ) -> KafkaCluster:
        from zkprov.ensemble.servers.kafka_look import ask_over_network

        return ask_over_network(ensemble, dependent, access, hosts)

    def _ask(self, at: HostPort, about: str, question: Callable[[Session], Awaitable[T]], timeout_s: float) -> Fact[T]:
        """The answer to a question in the lasting session with the server at `at`."""

        async def ask(dialer: Dialer) -> T:
            return await question(await self.sessions.session(at, dialer))

        return self._fact(f"{about}@{at}", ask, timeout_s)

    def _fact(self, source: str, question: Callable[[Dialer], Awaitable[T]], timeout_s: float) -> Fact[T]:
        """The answer to a question, which is asked on the event loop of the sessions."""

        async def ask() -> Fact[T]:
            dialer = self.sessions.dialer(timeout_s)
            return await dialer.fact(source, partial(question, dialer))

        return self.sessions.run(ask(), timeout_s + MORE_S + MARGIN_S)
