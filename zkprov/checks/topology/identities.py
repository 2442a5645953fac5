"""Matches hosts of the inventory and addresses of `--connect` with server lines, so that a dead member keeps its name.

A server that reports its configuration says itself who it is (`member_at`). For each other host, the evidence is:

1. its address, as written or as this machine resolves it;
2. if the addresses cannot be compared, its names in the inventory, its disk and its `zkprov_id`. These must agree.

The id alone is not enough for an empty host, because the member's disk may still exist elsewhere.

An address of `--connect` has nothing for the second step. If the operator has named as many addresses as there are
members, the one that is left over belongs to the line that is left over. Ports that containers publish need that.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from zkprov.checks.topology.live_config import live_config_of
from zkprov.checks.topology.server_reports import client_of, config_on_disk, member_at, reported_config
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.host.certificates import ip_in
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import NAMED_BY, FactOutcome, ServerFacts, Survey
from zkprov.model.text.shell import plain_name


def is_on_host(server: Server, host: InventoryHost, survey: Survey) -> bool:
    """Whether the line names this host, also by another name than the inventory has."""
    facts = survey.by_name(host.name)
    return host.is_server(server) or (facts is not None and facts.listed_as in server.addresses)


def host_of_member(server: Server, hosts: Iterable[InventoryHost], survey: Survey) -> InventoryHost | None:
    return next((host for host in hosts if is_on_host(server, host, survey)), None)


def with_identities(survey: Survey, hosts: Sequence[InventoryHost]) -> Survey:
    """The survey in which each matched host or address has `listed_as`, and its member has no second entry."""
    unknown = [(host, facts) for host in hosts if (facts := survey.by_name(host.name)) and not _says_who_it_is(facts)]
    addresses = [facts for facts in survey.from_connect if not _says_who_it_is(facts)]
    if not unknown and not addresses:
        return survey
    live = live_config_of(survey) or Members(())
    # another configuration may name them, and its lines may have no client port by which to find them
    outside = {host.name: host.server_address for host, _ in unknown if not any(map(host.is_server, live.servers))}

    matcher = _Matcher(survey, live, hosts)
    candidates = {host.name: matcher.candidates(host, facts) for host, facts in unknown}
    candidates |= {facts.name: matcher.lines_at(facts.client, facts) for facts in addresses if facts.client}
    claims = Counter(line for lines in candidates.values() for line in lines)
    matched = {name: lines[0] for name, lines in candidates.items() if len(lines) == 1 and claims[lines[0]] == 1}

    servers = []
    for facts in survey.servers:
        stands_for = _line_of_unasked(facts, live)
        if line := matched.get(facts.name):
            servers.append(replace(facts, listed_as=line.address, expected_id=line.id))
        elif facts.name in outside:
            servers.append(replace(facts, listed_as=outside[facts.name]))
        elif stands_for is None:
            servers.append(facts)
        elif stands_for not in matched.values():
            # an empty host at another address is a successor
            possible = [
                host for host, its in unknown if not its.has_empty_disk or matcher.may_have_address(host, stands_for)
            ]
            similar = {host.name for host in possible if resembles(host, stands_for)}
            rivals = [name for name, lines in candidates.items() if stands_for in lines or name in similar]
            servers.append(_with_conflict(facts, stands_for, rivals, has_inventory=bool(hosts)))
    return replace(survey, servers=tuple(servers))


class _Matcher:
    def __init__(self, survey: Survey, live: Members, hosts: Sequence[InventoryHost]) -> None:
        self._survey = survey
        self._live = live
        self._hosts = hosts
        taken = {member_at(live, facts) for facts in survey.servers if _holds_its_line(facts)}
        self._open_lines = [line for line in live.servers if line not in taken]
        ledgers = [facts.ledger.value for facts in survey.servers if facts.ledger.value]
        self._removed_hosts = {server.host for ledger in ledgers for server in ledger.retired}

    def candidates(self, host: InventoryHost, facts: ServerFacts) -> list[Server]:
        """The lines that the best evidence gives to this host. More than one is a conflict."""
        if not self._open_lines:
            return []
        if by_address := [line for line in self._live.servers if self._has_address(host, line)]:
            return [line for line in by_address if line in self._open_lines]
        if host.name in self._removed_hosts:
            return []  # its name may be that of its successor now

        suggested = [line for line in self._live.servers if self._is_suggested(host, facts, line)]
        return suggested if any(self.may_have_address(host, line) for line in suggested) else []

    def lines_at(self, address: HostPort, facts: ServerFacts) -> list[Server]:
        """Like `candidates`, for an address of `--connect`."""
        on_host = [line for line in self._live.servers if self._may_serve_at(line, address)]
        if facts.serving and len(on_host) != 1:
            return []  # it may be an unrelated server, which a guess would turn into a second leader
        if on_host:
            return [line for line in on_host if line in self._open_lines]
        if len(self._survey.from_connect) != len(self._live.servers):
            return []
        return [line for line in self._open_lines if not self._ip_addresses(line.address.host)]

    def _may_serve_at(self, line: Server, address: HostPort) -> bool:
        """A line without an endpoint for clients agrees with any port of its host."""
        if client_of(line) is None:
            names = [own.host for own in line.addresses]
        else:
            names = [own.host for own in line.client_endpoints if own.port == address.port]
        return any(self._spellings(address.host) & self._spellings(name) for name in names)

    def _has_address(self, host: InventoryHost, line: Server) -> bool:
        own = self._spellings(host.address)
        return any(own & self._spellings(name) for name in _names_with_port(line, host))

    def _spellings(self, name: str) -> set[str]:
        return {_plain(name), *self._ip_addresses(name)}

    def _ip_addresses(self, name: str) -> set[str]:
        if address := ip_in(name):
            return {str(address)}
        return {address for known, address in self._survey.resolved if known == name}

    def may_have_address(self, host: InventoryHost, line: Server) -> bool:
        """Whether the line is free, and nothing shows that it names another machine."""
        if line not in self._open_lines or any(self._has_address(other, line) for other in self._hosts):
            return False
        resolve = self._ip_addresses
        return any(not (resolve(name) and resolve(host.address)) for name in _names_with_port(line, host))

    def _is_suggested(self, host: InventoryHost, facts: ServerFacts, line: Server) -> bool:
        if _has_name_of(host, line) and host.id in (None, line.id):
            return True
        if member_at(self._live, facts) == line:
            return True
        # an empty host with this id may be a new one, while the member's disk still exists elsewhere
        on_disk = config_on_disk(facts)
        has_line = on_disk is not None and any(map(line.same_place, on_disk.servers))
        return host.id == line.id and (has_line or facts.disk.is_unanswered)


def resembles(host: InventoryHost, line: Server) -> bool:
    """Whether it has the id or the name of the line. That proves nothing about its disk."""
    return host.id == line.id or _has_name_of(host, line)


def _has_name_of(host: InventoryHost, line: Server) -> bool:
    """A host whose address is in another domain may be the successor of the member, with the same short name."""
    names = {_plain(name) for name in _names_with_port(line, host)}
    has_own_domain = "." in host.address and not ip_in(host.address)
    if not has_own_domain:
        names |= {name.partition(".")[0] for name in names}
    return _plain(host.name) in names or (host.access is not None and _plain(host.access.host) in names)


def _names_with_port(line: Server, host: InventoryHost) -> list[str]:
    return [address.host for address in line.addresses if address.quorum_port == host.quorum_port]


def _plain(name: str) -> str:
    return name.lower().removesuffix(".")


def _says_who_it_is(facts: ServerFacts) -> bool:
    config = reported_config(facts)
    return config is not None and bool(config.servers)


def _holds_its_line(facts: ServerFacts) -> bool:
    """A member that was asked at an address outside the inventory is not on one of its hosts."""
    was_asked = facts.srvr.outcome is not FactOutcome.NOT_ASKED
    return _says_who_it_is(facts) or (was_asked and _is_only_named(facts))


def _is_only_named(facts: ServerFacts) -> bool:
    return all(source.startswith(NAMED_BY) for source in facts.known_as)


def _line_of_unasked(facts: ServerFacts, live: Members) -> Server | None:
    """The member for which this entry only stands in, because zkprov could not ask at its line's address."""
    if facts.expected_id is None or facts.srvr.outcome is not FactOutcome.NOT_ASKED or not _is_only_named(facts):
        return None
    line = live.get(facts.expected_id)
    if line is None:
        return None
    places = {f"{address.host}:{address.quorum_port}" for address in line.addresses}
    return line if facts.client in line.client_endpoints or facts.name in map(plain_name, places) else None


def _with_conflict(facts: ServerFacts, line: Server, rivals: Sequence[str], *, has_inventory: bool) -> ServerFacts:
    if not rivals:
        return facts
    advice = f"cannot determine whether server {line.id} is on {' or '.join(rivals)}"
    if has_inventory:
        address = line.address
        advice += f": give only its host zkprov_address: {address.host} and zkprov_quorum_port: {address.quorum_port}"
    else:
        advice += ": that needs an inventory"
    return replace(facts, how_to_reach=advice)
