"""Single questions to single servers, which are much cheaper than a survey."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

from zkprov.ensemble.machines.ensemble_hosts import EnsembleHosts
from zkprov.ensemble.servers.protocol import Servers
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.logins import AcceptedLogins
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, ServerFacts
from zkprov.observe.questions import Questions
from zkprov.observe.target import Target
from zkprov.system.tasks import Tasks

LOGINS_S = 10.0
"""Time for three sessions and a ticket from the KDC, with a server that has just started."""


class ServerProbes:
    """`ensemble.probes`. Use them only for waiting: a decision needs a survey."""

    def __init__(self, hosts: EnsembleHosts, servers: Servers, tasks: Tasks, timeout_s: float) -> None:
        self._hosts = hosts
        self._servers = servers
        self._tasks = tasks
        self._timeout_s = timeout_s

    def ask(self, name: str) -> ServerFacts:
        """Whether the server of a host serves, and in which mode."""
        return self.ask_all([name])[0]

    def ask_all(self, names: Sequence[str]) -> tuple[ServerFacts, ...]:
        """Like `ask`, for several hosts at once."""
        return self._ask_srvr([Target(name, self._located(name).client) for name in names])

    def zxid_at(self, at: HostPort) -> int | None:
        """The last transaction that the server has applied; None if it does not report one."""
        facts = self._ask_srvr([Target(str(at), at)])[0]
        srvr = facts.srvr.value
        return srvr.zxid if srvr else None

    def metrics(self, servers: Iterable[ServerFacts]) -> tuple[ServerFacts, ...]:
        """`mntr` of servers that a survey has found."""
        targets = [Target(facts.name, facts.client) for facts in servers]
        return self._ask_srvr(targets, words=("mntr",)) if targets else ()

    def opens_session(self, at: HostPort) -> bool | None:
        """Whether the server opens a session within the time of a survey; None if anything else goes wrong."""
        return self._servers.opens_session(at, self._timeout_s)

    def accepted_logins(self, at: HostPort) -> Fact[AcceptedLogins]:
        """Which logins the server accepts. No survey has this, because a server logs each such question as an error."""
        return self._servers.accepted_logins(at, max(self._timeout_s, LOGINS_S))

    def wake_admin_server(self, name: str) -> None:
        """Ask a host's AdminServer in the background, because its first answer after a start takes 0.5 s longer."""
        host = self._located(name)
        target = Target(name, host.client, host.admin)
        self._tasks.start(partial(self._ask_srvr, [target]), "zkprov-wake")

    def _located(self, name: str) -> InventoryHost:
        return self._hosts.located(self._hosts.named(name))

    def _ask_srvr(self, targets: Sequence[Target], words: Sequence[str] = ()) -> tuple[ServerFacts, ...]:
        questions = Questions(targets, self._hosts.inventory.ensemble, want_sessions=False, words=words, discover=False)
        return self._servers.survey(questions, self._timeout_s).servers
