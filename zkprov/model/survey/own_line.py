"""A member's own line in a static configuration always means the member itself, whatever its address.

Container images and tutorials write `server.2=0.0.0.0:2888:3888` on server 2, so that it listens on
every interface. Debian resolves a host's own name to 127.0.1.1. The other members have the real
address. This module gives each such line the address that the others know, so that all members show
one configuration.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, TypeVar

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, ServerAddress, loopback
from zkprov.model.host.certificates import ip_in
from zkprov.model.host.disk_facts import Disk, ListOnDisk
from zkprov.model.survey.facts import Fact, ServerFacts

T = TypeVar("T")


def means_itself(server: Server, members: Members) -> bool:
    """Whether other hosts cannot find the server at its line's address."""
    host = server.address.host
    elsewhere = any(not loopback(s.address.host) and s.address.host not in WILDCARDS for s in members.servers)
    return host in WILDCARDS or (loopback(host) and elsewhere)


def with_own_addresses(servers: Sequence[ServerFacts]) -> tuple[ServerFacts, ...]:
    """The same facts, with real addresses in the static configurations that they contain."""
    return _SeenConfigs(servers).corrected()


class _SeenConfigs:
    """All static configurations that were seen, each with the server that has it."""

    def __init__(self, servers: Sequence[ServerFacts]) -> None:
        self._servers = servers
        self._held = [(facts, members) for facts in servers for members in _static(facts)]

    def corrected(self) -> tuple[ServerFacts, ...]:
        held = [members for _, members in self._held]
        if all(m.same_servers(held[0]) and not any(means_itself(s, m) for s in m.servers) for m in held):
            return tuple(self._servers)
        return tuple(self._facts(f) for f in self._servers)

    def _facts(self, facts: ServerFacts) -> ServerFacts:
        changed: dict[str, Fact[Any]] = {}
        if facts.config.value is not None:
            changed["config"] = _with(facts.config, self._members(facts, facts.config.value))
        if facts.conf.value is not None and facts.conf.value.members is not None:
            members = self._members(facts, facts.conf.value.members)
            changed["conf"] = _with(facts.conf, msgspec.structs.replace(facts.conf.value, members=members))
        if facts.disk.value is not None and facts.disk.value.acting is not None:
            changed["disk"] = _with(facts.disk, self._disk(facts, facts.disk.value, facts.disk.value.acting))
        return msgspec.structs.replace(facts, **changed)

    def _disk(self, facts: ServerFacts, disk: Disk, acting: ListOnDisk) -> Disk:
        members = self._members(facts, acting.members)
        if members == acting.members:
            return disk
        return msgspec.structs.replace(disk, acting=ListOnDisk(members, acting.source, acting.members))

    def _members(self, holder: ServerFacts, members: Members) -> Members:
        """The configuration as the other members would write it."""
        if members.version:
            return members
        servers = tuple(self._server(holder, s, members) for s in members.servers)
        return msgspec.structs.replace(members, servers=servers)

    def _server(self, holder: ServerFacts, server: Server, members: Members) -> Server:
        vague = means_itself(server, members)
        if not vague and server.id != holder.id:
            return server
        asked = holder if holder.id == server.id else next((f for f in self._servers if f.id == server.id), None)
        at = _hosts(asked) if asked else []
        said = list(dict.fromkeys(self._addresses_by_others(holder, server, members)))
        known = [a for a in said if asked and a[0].host in (*at, asked.name)] or (said if len(said) == 1 else [])
        if vague:
            addresses = (
                known[0]
                if known
                else tuple(msgspec.structs.replace(a, host=at[0]) for a in server.addresses)
                if at
                else None
            )
        else:
            # it may be a second name of one host; two different IP addresses may be two machines
            alone = sum(f.id == server.id and f.up for f in self._servers) == 1 and holder.serving
            names = known and not (ip_in(known[0][0].host) and ip_in(server.address.host))
            addresses = known[0] if alone and names else None
        return msgspec.structs.replace(server, addresses=addresses) if addresses else server

    def _addresses_by_others(
        self, holder: ServerFacts, server: Server, members: Members
    ) -> Iterator[tuple[ServerAddress, ...]]:
        """The addresses that other members of the same configuration have for this one, with the same ports."""
        for other, theirs in self._held:
            line = theirs.get(server.id)
            if other.id in (server.id, holder.id) or line is None or means_itself(line, theirs):
                continue
            if _ports(line) == _ports(server) and _one_list(members, theirs, {holder.id, other.id, server.id}):
                yield line.addresses


def _hosts(asked: ServerFacts) -> list[str]:
    """The hosts at which a server was asked, first its address for other members."""
    found = [asked.address.host] if asked.address else []
    found += [asked.client.host] if asked.client else []
    return [h for h in found if h not in WILDCARDS]


def _static(facts: ServerFacts) -> Iterator[Members]:
    """The configurations without a version that a server shows."""
    disk = facts.disk.value
    conf = facts.conf.value
    shown = (facts.config.value, conf.members if conf else None, disk.acting.members if disk and disk.acting else None)
    yield from (m for m in shown if m is not None and m.servers and not m.version)


def _one_list(one: Members, other: Members, but: set[int | None]) -> bool:
    """Whether both name the same members, at the same addresses except for the ids in `but`."""
    if one.ids != other.ids:
        return False
    pairs = [(s, o) for s in one.servers if s.id not in but and (o := other.get(s.id))]
    return all(s.same_place(o) or means_itself(s, one) or means_itself(o, other) for s, o in pairs)


def _ports(server: Server) -> list[tuple[int, int]]:
    return sorted((a.quorum_port, a.election_port) for a in server.addresses)


def _with(fact: Fact[T], value: T) -> Fact[T]:
    return fact if value == fact.value else msgspec.structs.replace(fact, value=value)
