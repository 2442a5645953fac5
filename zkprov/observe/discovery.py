"""Finds more servers through what the surveyed ones answer: members that a configuration names, and unknown hosts that
are connected to a server.
"""

from __future__ import annotations

from collections.abc import Collection, Coroutine, Iterable
from itertools import islice
from typing import Protocol

import msgspec

from zkprov.connect.dial import Dialer
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server, loopback
from zkprov.model.host.disk_facts import Disk
from zkprov.model.survey.facts import NAMED_BY, FactOutcome
from zkprov.model.survey.own_line import means_itself
from zkprov.model.text.shell import plain_name
from zkprov.observe import four_letter_words
from zkprov.observe.aliases import server_id_of
from zkprov.observe.answers import Answers, value_of
from zkprov.observe.sessions import Sessions
from zkprov.observe.target import Target, client_of
from zkprov.observe.unlisted_servers import CALLERS_WITHIN_S, OF_SEVERAL, WITHIN_S, behind_balancer, callers, candidates

MAX_NAMED = 255
"""How many servers are asked only because an answer names them."""


def in_network_of(asked: HostPort | None, server: Server, members: Members) -> Server:
    """The server, beginning with the address that is probably in the network in which `asked` has answered.

    Of several addresses, this machine may reach only one. ZooKeeper sorts them, so a network usually has
    the same position in all lines.
    """
    if asked is None or len(server.addresses) == 1:
        return server
    position = _position_of_host(asked.host, members)
    return msgspec.structs.replace(server, addresses=server.addresses[position:] + server.addresses[:position])


def _position_of_host(host: str, members: Members) -> int:
    """Where `host` is among the addresses of its server; 0 if no server has it."""
    for server in members.servers:
        for position, address in enumerate(server.addresses):
            if address.host == host:
                return position
    return 0


class Asker(Protocol):
    """What `Discovery` needs of the running survey."""

    def ask_all(self, target: Target) -> None:
        """Ask a server everything."""

    def guess(self, target: Target, within_s: float) -> None:
        """Ask a host that may have a server."""

    def start(self, work: Coroutine[None, None, None]) -> object:
        """Begin work that the survey waits for."""


class Discovery:
    """Has `asker` ask the servers that the answers point to. `by` and `number` are numbers of targets in `answers`."""

    def __init__(self, answers: Answers, dialer: Dialer, sessions: Sessions, asker: Asker) -> None:
        self._answers = answers
        self._dialer = dialer
        self._sessions = sessions
        self._targets = answers.targets
        self._facts = answers.facts
        self._asker = asker
        self._named: set[HostPort | str] = set()
        self._are_callers_due = sessions.silent.callers_due()

    async def ask_listed_members(self, members: Members, by: int) -> None:
        asked = self._targets[by].client
        here = asked is not None and loopback(asked.host)
        for server in members.servers:
            if self._targets[by].is_isolated and loopback(server.address.host):
                continue
            # a loopback address in the configuration of a server on this machine means this machine
            if not means_itself(server, members) or (here and loopback(server.address.host)):
                await self._ask_member(in_network_of(asked, server, members), members, by)

    def guess_client_ports(self, members: Members, by: int) -> None:
        """For members behind a load balancer, whose port may differ from theirs."""
        conf = value_of(self._facts[by], "conf")
        reported_port = conf.settings.get("clientPort", "") if conf else ""
        if balancer := self._targets[by].client:
            guesses = islice(behind_balancer(members, balancer, reported_port), MAX_NAMED)
            self._ask_guesses(guesses, WITHIN_S)

    async def ask_connected(self, number: int, disk: Disk) -> None:
        """Ask hosts that are connected to the server's quorum or election port, but are neither a
        target nor in a known configuration.
        """
        listed = [file.members for file in (disk.start_config, disk.next) if file is not None]
        known = await self._hosts_known(listed)
        self._ask_guesses(candidates(disk.peers, known, self._ports(), self._targets[number].name), WITHIN_S)

    async def ask_callers(self) -> None:
        """Ask hosts that have sessions on several servers at once.

        This is skipped if the disk of a target can be read, because connections
        to its server ports tell more.
        """
        if any(t.disk for t in self._targets):
            return
        own = self._sessions.own_ids
        peers = {}
        for target, facts in zip(self._targets, self._facts, strict=True):
            if connections := value_of(facts, "cons"):
                clients = [client for client in connections if client.session and client.session not in own]
                peers[target.name] = [client.address.host for client in clients]
        if len(peers) < OF_SEVERAL:
            return

        guesses = callers(peers, await self._hosts_known(), self._ports())
        heard = self._sessions.silent.heard
        self._ask_guesses(
            [guess for guess in guesses if self._are_callers_due or guess.client in heard], CALLERS_WITHIN_S
        )

    async def _hosts_known(self, listed: Collection[Members] = ()) -> frozenset[str]:
        """Names and addresses of all targets, and of all servers in known configurations."""
        names: set[str] = set()
        for members in (*self._answers.configurations(), *listed):
            for server in members.servers:
                names.update(address.host for address in server.addresses)
        names |= {target.client.host for target in self._targets if target.client}
        names |= {target.address.host for target in self._targets if target.address}
        names |= {target.tunnel_host for target in self._targets if target.tunnel_host}

        endpoints = [await self._dialer.endpoint(HostPort(name, 1)) for name in names]
        addresses = frozenset(address for address, _ in filter(None, endpoints))
        return addresses | names

    def _ask_guesses(self, guesses: Iterable[Target], within_s: float) -> None:
        for target in guesses:
            at = target.client
            if at and at not in self._answers.clients and at not in self._sessions.silent:
                self._asker.guess(target, within_s)

    async def _ask_member(self, server: Server, members: Members, by: int) -> None:
        """Ask a member that an answer names, unless it is asked already."""
        client, why = client_of(server)
        key = client or f"{server.address.host}:{server.address.quorum_port}"
        if key in self._named or len(self._named) >= MAX_NAMED:
            return
        if client is not None and not server.client_endpoints.isdisjoint(target.client for target in self._targets):
            return
        if any(target.address in server.addresses for target in self._targets):
            return

        label = f"{NAMED_BY}{self._id_or_name(by)}"
        target = Target(str(key), client, expected_id=server.id, known_as=(label,), unasked=why)
        self._named.add(key)
        if self._answers_through_tunnel(server, members):
            # an address that only the hosts reach would cost each survey its whole time
            self._asker.guess(target, CALLERS_WITHIN_S)
            return
        if client:
            # it may be a target under another name, so compare the addresses
            asked = await self._endpoints_asked()
            address = await self._dialer.endpoint(client)
            if address and address in asked:
                return
        elif server.client is None and (asked_at := self._targets[by].client):
            # most static configurations have no client part
            self._asker.start(self._ask_at_port(target, HostPort(server.address.host, asked_at.port)))
            return
        self._asker.ask_all(target)

    def _answers_through_tunnel(self, server: Server, members: Members) -> bool:
        """Whether a host with a tunnel has opened a session as this member."""
        sessions = [self._sessions.id_at(t.client) for t in self._targets if t.client and t.tunnel_host]
        return any(session is not None and server_id_of(session, members) == server.id for session in sessions)

    async def _ask_at_port(self, target: Target, at: HostPort) -> None:
        """Ask a member at that port, because members mostly have the same one.

        If no server answers there, the member counts as not asked.
        """
        endpoint = await self._dialer.endpoint(at)
        if endpoint is None:
            unresolved = f"{target.unasked}; the name {at.host} does not resolve on this machine"
            target = msgspec.structs.replace(target, unasked=unresolved)
        elif endpoint not in await self._endpoints_asked():
            srvr = await four_letter_words.ask(self._dialer, at, "srvr", four_letter_words.parse_srvr)
            if srvr.outcome in (FactOutcome.OK, FactOutcome.NOT_SERVING, FactOutcome.CLOSED):
                target = msgspec.structs.replace(target, name=plain_name(str(at)), client=at, unasked="")
        self._asker.ask_all(target)

    async def _endpoints_asked(self) -> list[tuple[str, int] | None]:
        return [await self._dialer.endpoint(target.client) for target in self._targets if target.client]

    def _id_or_name(self, number: int) -> int | str:
        """The id that a target reports, otherwise its expected id, otherwise its name."""
        for question in ("conf", "zabstate"):
            answer = value_of(self._facts[number], question)
            if answer and answer.server_id is not None:
                return int(answer.server_id)
        target = self._targets[number]
        return target.name if target.expected_id is None else target.expected_id

    def _ports(self) -> list[int]:
        return [t.client.port for t in self._targets if t.client]
