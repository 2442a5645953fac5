"""Finds more servers through what the surveyed ones answer: members that a configuration names, and unknown hosts that
are connected to a server.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Coroutine, Iterable

import msgspec

from zkprov.connect.dial import Dialer
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server, loopback
from zkprov.model.host.disk_facts import Disk
from zkprov.model.survey.facts import Outcome
from zkprov.model.survey.own_line import means_itself
from zkprov.model.text.shell import plain_name
from zkprov.observe import four_letter_words
from zkprov.observe.answers import Answers
from zkprov.observe.sessions import Sessions
from zkprov.observe.target import Target, client_of
from zkprov.observe.unlisted_servers import CALLERS_WITHIN_S, OF_SEVERAL, WITHIN_S, callers, candidates

MAX_NAMED = 255
"""How many servers are asked only because an answer names them."""


def in_network_of(asked: HostPort | None, server: Server, members: Members) -> Server:
    """The server, beginning with the address that is probably in the network in which `asked` has answered.

    Of several addresses, this machine may reach only one. ZooKeeper sorts them, so a network usually has
    the same position in all lines.
    """
    if asked is None or len(server.addresses) == 1:
        return server
    positions = (n for other in members.servers for n, a in enumerate(other.addresses) if a.host == asked.host)
    position = next(positions, 0)
    return msgspec.structs.replace(server, addresses=server.addresses[position:] + server.addresses[:position])


class Discovery:
    """`ask` asks a server everything. `guess` asks a host that may have a server, within so many seconds.

    `start` begins work that the survey waits for.
    """

    def __init__(
        self,
        answers: Answers,
        dialer: Dialer,
        sessions: Sessions,
        ask: Callable[[Target], None],
        guess: Callable[[Target, float], None],
        start: Callable[[Coroutine[None, None, None]], object],
    ) -> None:
        self._answers = answers
        self._dialer = dialer
        self._sessions = sessions
        self._targets = answers.targets
        self._facts = answers.facts
        self._ask = ask
        self._guess = guess
        self._start = start
        self._named: set[HostPort | str] = set()
        self._calls = sessions.silent.callers_due()

    async def ask_listed_members(self, members: Members, by: int) -> None:
        asked = self._targets[by].client
        here = asked is not None and loopback(asked.host)
        for server in members.servers:
            # a loopback address in the configuration of a server on this machine means this machine
            if not means_itself(server, members) or (here and loopback(server.address.host)):
                await self._name(in_network_of(asked, server, members), by)

    async def ask_connected(self, number: int, disk: Disk) -> None:
        """Ask hosts that are connected to the server's quorum or election port, but are neither a
        target nor in a known configuration.
        """
        listed = [x.members for x in (disk.acting, disk.next) if x is not None]
        known = await self._hosts_known(listed)
        self._try(candidates(disk.peers, known, self._ports(), self._targets[number].name), WITHIN_S)

    async def ask_callers(self) -> None:
        """Ask hosts that have sessions on several servers at once.

        This is skipped if the disk of a target can be read, because connections
        to its server ports tell more.
        """
        if any(t.disk for t in self._targets):
            return
        own = self._sessions.own_ids
        peers = {
            t.name: [c.address.host for c in facts["cons"].value if c.session and c.session not in own]
            for t, facts in zip(self._targets, self._facts, strict=True)
            if facts.get("cons") and facts["cons"].value
        }
        found = callers(peers, await self._hosts_known(), self._ports()) if len(peers) >= OF_SEVERAL else ()
        heard = self._sessions.silent.heard
        self._try([t for t in found if self._calls or t.client in heard], CALLERS_WITHIN_S)

    async def _hosts_known(self, listed: Collection[Members] = ()) -> frozenset[str]:
        """Names and addresses of all targets, and of all servers in known configurations."""
        named = {a.host for m in (*self._answers.configurations(), *listed) for s in m.servers for a in s.addresses}
        named |= {t.client.host for t in self._targets if t.client} | {
            t.address.host for t in self._targets if t.address
        }
        named |= {t.tunnel_host for t in self._targets if t.tunnel_host}
        at = [await self._dialer.endpoint(HostPort(host, 1)) for host in named]
        return frozenset(address for address, _ in filter(None, at)) | named

    def _try(self, guesses: Iterable[Target], within_s: float) -> None:
        for target in guesses:
            at = target.client
            if at and at not in self._answers.clients and at not in self._sessions.silent:
                self._guess(target, within_s)

    async def _name(self, server: Server, by: int) -> None:
        """Ask a member that an answer names, unless it is asked already."""
        client, why = client_of(server)
        key = client or f"{server.address.host}:{server.address.quorum_port}"
        if (
            key in self._named
            or len(self._named) >= MAX_NAMED
            or (client is not None and not server.client_endpoints.isdisjoint(t.client for t in self._targets))
            or any(t.address in server.addresses for t in self._targets)
        ):
            return
        said = self._facts[by]
        by_id = self._targets[by].expected_id
        for fact in (said.get("zabstate"), said.get("conf")):
            if fact and fact.value and fact.value.server_id is not None:
                by_id = fact.value.server_id
        label = f"named by {by_id if by_id is not None else self._targets[by].name}"
        target = Target(str(key), client, expected_id=server.id, known_as=(label,), unasked=why)
        self._named.add(key)
        if client:
            # it may be a target under another name, so compare the addresses
            asked = [await self._dialer.endpoint(t.client) for t in self._targets if t.client]
            address = await self._dialer.endpoint(client)
            if address and address in asked:
                return
        elif server.client is None and (asked_at := self._targets[by].client):
            # most static configurations have no client part
            self._start(self._at_port(target, HostPort(server.address.host, asked_at.port)))
            return
        self._ask(target)

    async def _at_port(self, target: Target, at: HostPort) -> None:
        """Ask a member at that port, because members mostly have the same one.

        If no server answers there, the member counts as not asked.
        """
        endpoint = await self._dialer.endpoint(at)
        if endpoint is None:
            unresolved = f"{target.unasked}; the name {at.host} does not resolve on this machine"
            target = msgspec.structs.replace(target, unasked=unresolved)
        elif endpoint not in [await self._dialer.endpoint(t.client) for t in self._targets if t.client]:
            srvr = await four_letter_words.ask(self._dialer, at, "srvr", four_letter_words.parse_srvr)
            if srvr.outcome in (Outcome.OK, Outcome.NOT_SERVING, Outcome.CLOSED):
                target = msgspec.structs.replace(target, name=plain_name(str(at)), client=at, unasked="")
        self._ask(target)

    def _ports(self) -> list[int]:
        return [t.client.port for t in self._targets if t.client]
