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
from zkprov.model.host.disk_facts import ConfigOnDisk, Disk
from zkprov.model.survey.facts import Fact, ServerFacts

T = TypeVar("T")
_Addresses = tuple[ServerAddress, ...]
"""The addresses of one server line; empty if they are unknown."""


def means_itself(server: Server, members: Members) -> bool:
    """Whether other hosts cannot find the server at its line's address."""
    host = server.address.host
    elsewhere = any(not loopback(s.address.host) and s.address.host not in WILDCARDS for s in members.servers)
    return host in WILDCARDS or (loopback(host) and elsewhere)


def starts_with_real_address(disk: Disk | None) -> bool:
    """Whether the files name the server by an address that others can use. False if that is unknown."""
    if disk is None or disk.start_config is None or disk.my_id is None:
        return False
    return not _is_local_line(disk.my_id, disk.start_config.as_written)


def with_own_addresses(servers: Sequence[ServerFacts]) -> tuple[ServerFacts, ...]:
    """The same facts, with real addresses in the static configurations that they contain."""
    return _SeenConfigs(servers).corrected()


class _SeenConfigs:
    """All static configurations that were seen, each with the server that has it."""

    def __init__(self, servers: Sequence[ServerFacts]) -> None:
        self._servers = servers
        self._held = [(facts, members) for facts in servers for members in _static_configs(facts)]

    def corrected(self) -> tuple[ServerFacts, ...]:
        held = [members for _, members in self._held]
        all_agree = all(members.same_servers(held[0]) for members in held)
        if all_agree and not any(map(_has_line_that_means_itself, held)):
            return tuple(self._servers)
        return tuple(self._facts(facts) for facts in self._servers)

    def _facts(self, facts: ServerFacts) -> ServerFacts:
        changed: dict[str, Fact[Any]] = {}
        if facts.config.value is not None:
            changed["config"] = _with_value(facts.config, self._members(facts, facts.config.value))
        if facts.conf.value is not None and facts.conf.value.members is not None:
            members = self._members(facts, facts.conf.value.members)
            changed["conf"] = _with_value(facts.conf, msgspec.structs.replace(facts.conf.value, members=members))
        if facts.disk.value is not None and facts.disk.value.start_config is not None:
            changed["disk"] = _with_value(
                facts.disk, self._disk(facts, facts.disk.value, facts.disk.value.start_config)
            )
        return msgspec.structs.replace(facts, has_local_line=_has_local_line(facts), **changed)

    def _disk(self, facts: ServerFacts, disk: Disk, start_config: ConfigOnDisk) -> Disk:
        members = self._members(facts, start_config.members)
        if members == start_config.members:
            return disk
        return msgspec.structs.replace(
            disk, start_config=ConfigOnDisk(members, start_config.source, start_config.members)
        )

    def _members(self, holder: ServerFacts, members: Members) -> Members:
        """The configuration as the other members would write it."""
        if members.version:
            return members
        servers = tuple(self._server(holder, s, members) for s in members.servers)
        return msgspec.structs.replace(members, servers=servers)

    def _server(self, holder: ServerFacts, server: Server, members: Members) -> Server:
        """The line with the addresses that the other members know. `holder` has it in `members`."""
        if means_itself(server, members):
            addresses = self._real_addresses(holder, server, members)
        elif server.id == holder.id:
            addresses = self._second_name(holder, server, members)
        else:
            return server
        return msgspec.structs.replace(server, addresses=addresses) if addresses else server

    def _real_addresses(self, holder: ServerFacts, server: Server, members: Members) -> _Addresses:
        """For a wildcard or loopback line: what the others have, otherwise the host that was asked."""
        if known := self._known_addresses(holder, server, members):
            return known
        asked = self._facts_of(server, holder)
        hosts = _hosts(asked) if asked else []
        if not hosts:
            return ()
        has_listed_ports = asked and asked.address and _ports(server) == _ports(Server(server.id, (asked.address,)))
        line = server if has_listed_ports else _as_published(holder, server)
        return tuple(msgspec.structs.replace(address, host=hosts[0]) for address in line.addresses)

    def _second_name(self, holder: ServerFacts, server: Server, members: Members) -> _Addresses:
        """What the others have for the holder's own line, if that is another name of the same host."""
        known = self._known_addresses(holder, server, members)
        if not known:
            return ()
        running_with_id = sum(facts.id == server.id and facts.up for facts in self._servers)
        if running_with_id != 1 or not holder.serving:
            return ()
        may_be_two_machines = ip_in(known[0].host) and ip_in(server.address.host)
        return () if may_be_two_machines else known

    def _facts_of(self, server: Server, holder: ServerFacts) -> ServerFacts | None:
        if holder.id == server.id:
            return holder
        return next((facts for facts in self._servers if facts.id == server.id), None)

    def _known_addresses(self, holder: ServerFacts, server: Server, members: Members) -> _Addresses:
        """The addresses that the others have for a server: those at which it was asked, or on which all agree."""
        candidates = list(dict.fromkeys(self._addresses_by_others(holder, server, members)))
        if asked := self._facts_of(server, holder):
            names = (*_hosts(asked), asked.name)
            for addresses in candidates:
                if addresses[0].host in names:
                    return addresses
        return candidates[0] if len(candidates) == 1 else ()

    def _addresses_by_others(self, holder: ServerFacts, server: Server, members: Members) -> Iterator[_Addresses]:
        """The addresses that other members of the same configuration have for this one, with the same ports.

        They reach a container either in its own network, or at the ports that it publishes.
        """
        its_ports = (_ports(server), _ports(_as_published(holder, server)))
        for other, theirs in self._held:
            line = theirs.get(server.id)
            if other.id in (server.id, holder.id) or line is None or means_itself(line, theirs):
                continue
            if _ports(line) in its_ports and _same_members(members, theirs, {holder.id, other.id, server.id}):
                yield line.addresses


def _as_published(holder: ServerFacts, server: Server) -> Server:
    """The holder's own line with the ports that its container publishes."""
    published = holder.disk.value.published if holder.disk.value else None
    if not published or server.id != holder.id:
        return server
    addresses = tuple(
        ServerAddress(
            at.host, published.get(at.quorum_port, at.quorum_port), published.get(at.election_port, at.election_port)
        )
        for at in server.addresses
    )
    return msgspec.structs.replace(server, addresses=addresses)


def _has_line_that_means_itself(members: Members) -> bool:
    return any(means_itself(server, members) for server in members.servers)


def _has_local_line(facts: ServerFacts) -> bool:
    """Only its own line counts: after a sync by snapshot, the server also shows the leader's."""
    return any(_is_local_line(facts.id, members) for members in _static_configs(facts))


def _is_local_line(server_id: int | None, members: Members) -> bool:
    """If the id is unknown, any line may be the server's own."""
    own_lines = (server for server in members.servers if server_id in (None, server.id))
    return any(means_itself(server, members) for server in own_lines)


def _hosts(asked: ServerFacts) -> list[str]:
    """The hosts at which a server was asked, first its address for other members."""
    hosts = [asked.address.host] if asked.address else []
    hosts += [asked.client.host] if asked.client else []
    return [h for h in hosts if h not in WILDCARDS]


def _static_configs(facts: ServerFacts) -> Iterator[Members]:
    """The configurations without a version that a server shows."""
    disk = facts.disk.value
    conf = facts.conf.value
    shown: tuple[Members | None, ...]
    shown = (
        facts.config.value,
        conf.members if conf else None,
        disk.start_config.members if disk and disk.start_config else None,
    )
    recreated = disk.recreation.config if disk and disk.recreation else None
    if recreated is not None:
        shown += (recreated.members,)
    yield from (members for members in shown if members is not None and members.servers and not members.version)


def _same_members(one: Members, other: Members, except_ids: set[int | None]) -> bool:
    """Whether both name the same members, at the same addresses except for the ids in `except_ids`.

    One of them may have one more, as during a change by one server.
    """
    if len(one.ids ^ other.ids) > 1:
        return False
    for mine in one.servers:
        theirs = other.get(mine.id)
        if theirs is None or mine.id in except_ids or means_itself(mine, one) or means_itself(theirs, other):
            continue
        if not mine.same_place(theirs):
            return False
    return True


def _ports(server: Server) -> list[tuple[int, int]]:
    return sorted((a.quorum_port, a.election_port) for a in server.addresses)


def _with_value(fact: Fact[T], value: T) -> Fact[T]:
    return fact if value == fact.value else msgspec.structs.replace(fact, value=value)
