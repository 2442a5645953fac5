"""Asks hosts whether they can resolve and reach the addresses of the ensemble's servers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from typing import TYPE_CHECKING

from msgspec.structs import replace

from zkprov.ensemble.machines.protocol import over_ssh
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, ServerAddress
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.adopted_settings import LISTEN_ON_ALL
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.sasl import is_true
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import Reach, Survey

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble


def check_reachability(  # noqa: PLR0913 - two optional keywords
    ensemble: Ensemble,
    survey: Survey,
    live: Members,
    joiners: Mapping[str, Server],
    *,
    without_access: Collection[str] = (),
    client_ports_of: Collection[str] = (),
) -> tuple[Reach, ...]:
    """What the joiners and the members report about each other's addresses; empty for joiners on this machine.

    Members that cannot be asked are included, with the reason. Addresses that only containers know are left to the test of
    the links, which runs inside them.

    `joiners`: host → its server line. `without_access`: those of them on which no program runs
    """
    new = {name: server for name, server in joiners.items() if over_ssh(ensemble.inventory_host(name))}
    if not new:
        return ()
    members = {host.name: server for host, server in members_on_hosts(ensemble, live) if over_ssh(host)}
    asked_ids = {server.id for server in (*members.values(), *new.values())}
    all_names = dict.fromkeys(address.host for address in _addresses([*live.servers, *new.values()]))
    names = [name for name in all_names if name not in _known_only_in_containers(survey, all_names)]

    def end_of(name: str, server: Server) -> Reach:
        client = _client_port(ensemble.inventory_host(name), server, names) if name in client_ports_of else None
        return Reach(
            name,
            peer_ports=_peer_ports(server, names),
            client_port=client,
            is_new=name in new,
            listens_everywhere=_listens_everywhere(ensemble.inventory_host(name), survey, members.keys() - new),
        )

    why = "not asked: it is not an inventory host with an SSH connection"
    ends = [end_of(name, server) for name, server in {**new, **members, **new}.items()]
    ends = [replace(end, problem="not asked", was_asked=False) if end.host in without_access else end for end in ends]
    ends += [
        Reach(str(server.id), peer_ports=_peer_ports(server, names), problem=why, was_asked=False)
        for server in live.servers
        if server.id not in asked_ids
    ]
    return _ask_each(ensemble, ends, names)


def _listens_everywhere(host: InventoryHost, survey: Survey, members: Set[str]) -> bool:
    """A new server takes the setting from the members, unless the inventory has it."""
    if host.name not in members and LISTEN_ON_ALL in host.effective:
        return is_true(host.effective, LISTEN_ON_ALL)
    disks = list(filter(None, map(survey.disk, [host.name] if host.name in members else members)))
    return bool(disks) and all(is_true(disk.effective, LISTEN_ON_ALL) for disk in disks)


def _ask_each(ensemble: Ensemble, ends: Sequence[Reach], names: Sequence[str]) -> tuple[Reach, ...]:
    """`ends`, with what each has seen. Members try no ports of other members."""
    questions = []
    for end in (end for end in ends if end.was_asked):
        targets = [other for other in ends if other is not end and (end.is_new or other.is_new)]
        ports = [at for other in targets for at in (*other.peer_ports, other.client_port) if at]
        questions.append((ensemble.inventory_host(end.host), ports))

    answers = {seen.host: seen for seen in ensemble.machines.reachability(questions, names)}
    if again := [(host, ports) for host, ports in questions if answers[host.name].problem]:
        answers |= {seen.host: seen for seen in ensemble.machines.reachability(again, names)}
    return tuple(
        replace(
            answers.get(end.host, end),
            peer_ports=end.peer_ports,
            client_port=end.client_port,
            is_new=end.is_new,
            listens_everywhere=end.listens_everywhere,
        )
        for end in ends
    )


def _known_only_in_containers(survey: Survey, names: Collection[str]) -> set[str]:
    recreations = [facts.disk.value.recreation for facts in survey.servers if facts.disk.value]
    known: set[str] = set()
    for project in (recreation.project for recreation in recreations if recreation and recreation.project):
        known |= project.inner_addresses(names)
        known |= {name for name in names if any(name.lower() in service.extra_hosts for service in project.services)}
    return known


def members_on_hosts(
    ensemble: Ensemble, live: Members, *, except_host: str | None = None
) -> list[tuple[InventoryHost, Server]]:
    """The members whose hosts are known, without the host named `except_host`.

    A `server.N` line may have the name of a host, and the inventory its address, or the reverse. Then both are resolved
    here.
    """
    hosts = [host for host in ensemble.inventory.hosts if host.name != except_host]
    pairs = [
        (host, server) for host in hosts for server in live.servers if ensemble.hosts.located(host).is_server(server)
    ]
    other_hosts = [host for host in hosts if all(host is not paired for paired, _ in pairs)]
    other_servers = [server for server in live.servers if all(server is not paired for _, paired in pairs)]
    if other_hosts and other_servers:
        pairs += _pair_by_ip_address(ensemble, other_hosts, other_servers)
    return pairs


def _pair_by_ip_address(
    ensemble: Ensemble, hosts: list[InventoryHost], servers: list[Server]
) -> list[tuple[InventoryHost, Server]]:
    names = {host.address for host in hosts} | {address.host for address in _addresses(servers)}
    resolved = ensemble.machines.addresses(list(names))

    def is_on(host: InventoryHost, address: ServerAddress) -> bool:
        return address.quorum_port == host.quorum_port and bool(resolved[address.host] & resolved[host.address])

    return [
        (host, server)
        for host in hosts
        for server in servers
        if any(is_on(host, address) for address in server.addresses)
    ]


def listening_places(ensemble: Ensemble, name: str, places: Set[HostPort]) -> set[HostPort]:
    """Those endpoints of a host's server where something listens, as that host sees it."""
    host = ensemble.inventory_host(name)
    if not over_ssh(host):
        return ensemble.machines.listening_here(places)

    ports = sorted((place.host, place.port) for place in places)
    (reach,) = ensemble.machines.reachability([(host, ports)], [])
    if reach.problem:
        raise NotHealthyError(reach.problem, place=name, remedy=STATUS)
    return {place for place in places if reach.ports.get((place.host, place.port)) == "open"}


def _addresses(servers: Iterable[Server]) -> list[ServerAddress]:
    return [address for server in servers for address in server.addresses]


def _peer_ports(server: Server, names: Collection[str]) -> tuple[tuple[str, int], ...]:
    """The quorum port and the election port of each address with one of these names."""
    addresses = [address for address in server.addresses if address.host in names]
    return tuple((at.host, port) for at in addresses for port in (at.quorum_port, at.election_port))


def _client_port(host: InventoryHost, server: Server, names: Collection[str]) -> tuple[str, int] | None:
    """None unless it serves plain text at the address of its server line."""
    client = host.client_part
    address = server.address.host
    is_there = client is not None and address in names and (not client.host or client.host in (address, *WILDCARDS))
    return (address, host.client_port) if is_there else None
