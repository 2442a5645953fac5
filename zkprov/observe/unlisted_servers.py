"""Finds servers that are in no configuration and no inventory, by their connections to known servers.

Quorum and election ports are used by servers only. If no host can be read, `cons` is left: a host
with sessions on several servers may run a server too, so it is asked, seldom and briefly.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, loopback
from zkprov.model.host.disk_facts import Peer
from zkprov.model.survey.facts import CONNECTED, ServerFacts
from zkprov.model.survey.own_line import means_itself
from zkprov.observe.target import Target

USUAL_PORT = 2181
MOST = 32
MOST_PORTS = 4
AGAIN_S = 30.0
WITHIN_S = 1.0
"""Time to answer. A host that does not answer is left alone for ten times `AGAIN_S`, so a watch
does not wait for it in each survey.
"""
CLIENT = "client of "
BEHIND = "behind "
"""Begins `known_as` of a member behind a load balancer, asked at a guessed client port."""
OF_SEVERAL = 2
"""With how many servers an address must have a session before it is asked."""
MOST_CALLERS = 8
CALLERS_WITHIN_S = 0.25
"""Time to answer for hosts that are probably just clients. The survey must not take longer because of them."""


def candidates(peers: Iterable[Peer], known: frozenset[str], ports: Iterable[int], by: str) -> Iterator[Target]:
    """Where each unknown host may serve clients: at 2181, and at the ports that known servers use.
    `known`: addresses, not names.
    """
    for address in sorted({p.address for p in peers} - known)[:MOST]:
        yield from _guesses(address, ports, f"{CONNECTED}{by}")


def _guesses(address: str, ports: Iterable[int], why: str) -> Iterator[Target]:
    for port in list(dict.fromkeys([USUAL_PORT, *ports]))[:MOST_PORTS]:
        at = HostPort(address, port)
        yield Target(str(at), at, known_as=(why,))


def callers(cons: Mapping[str, Iterable[str]], known: frozenset[str], ports: Iterable[int]) -> Iterator[Target]:
    """Like `candidates`, for hosts with sessions on several servers at once, those with most
    first. `cons`: server → addresses.
    """
    servers_of: dict[str, list[str]] = {}
    for name, addresses in cons.items():
        for address in set(addresses) - known:
            servers_of.setdefault(address, []).append(name)
    several = [address for address, names in servers_of.items() if len(names) >= OF_SEVERAL]
    several.sort(key=lambda address: (-len(servers_of[address]), address))
    for address in several[:MOST_CALLERS]:
        names = ", ".join(sorted(servers_of[address]))
        yield from _guesses(address, ports, f"{CLIENT}{names}")


def behind_balancer(members: Members, balancer: HostPort, reported_port: str) -> Iterator[Target]:
    """Where members without a client port in their lines may serve: at 2181, and at the `clientPort` of one of them.

    The balancer's own port is tried in any case. On this machine, 2181 is more likely to be another ensemble.
    """
    for server in members.servers:
        if server.client is not None or means_itself(server, members):
            continue
        host = server.address.host
        ports = set() if loopback(host) else {USUAL_PORT}
        if reported_port.isdecimal() and 0 < int(reported_port) < 65536:
            ports.add(int(reported_port))
        for port in sorted(ports - {balancer.port}):
            at = HostPort(host, port)
            yield Target(str(at), at, known_as=(f"{BEHIND}{balancer}",))


def only_connected(facts: ServerFacts) -> bool:
    return bool(facts.known_as) and all(k.startswith((CONNECTED, CLIENT, BEHIND)) for k in facts.known_as)


def only_client(facts: ServerFacts) -> bool:
    return bool(facts.known_as) and all(k.startswith((CLIENT, BEHIND)) for k in facts.known_as)


def belongs_in_survey(facts: ServerFacts) -> bool:
    """Whether the survey includes the server.

    A guessed address is included only if a server answers there, and a client's host only if that
    server reports its configuration.
    """
    if only_client(facts):
        return facts.config.value is not None or (facts.conf.value is not None and facts.conf.value.members is not None)
    return not only_connected(facts) or facts.up


class FailedGuesses:
    """Guessed addresses where no server answered, remembered between the surveys of a watch."""

    def __init__(self) -> None:
        self._until: dict[HostPort, float] = {}
        self._callers_at = 0.0
        self.heard: frozenset[HostPort] = frozenset()
        """Hosts of clients where a server answered in the last survey. They are asked in each survey."""

    def callers_due(self) -> bool:
        """Whether hosts of clients may be asked now: in the first survey, then once in `AGAIN_S`."""
        due = time.monotonic() >= self._callers_at
        if due:
            self._callers_at = time.monotonic() + AGAIN_S
        return due

    def __contains__(self, at: HostPort) -> bool:
        return self._until.get(at, 0.0) > time.monotonic()

    def note(self, servers: Iterable[ServerFacts]) -> None:
        servers = tuple(servers)
        self._until = {at: until for at, until in self._until.items() if until > time.monotonic()}
        self.heard = frozenset(f.client for f in servers if f.client and only_client(f) and belongs_in_survey(f))
        for facts in servers:
            if facts.client is not None and only_connected(facts) and not facts.up:
                slow = not facts.is_port_closed
                self._until[facts.client] = time.monotonic() + (10 * AGAIN_S if slow else AGAIN_S)
