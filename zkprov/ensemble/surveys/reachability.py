"""Asks hosts whether they can resolve and reach the addresses of the ensemble's servers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Set
from typing import TYPE_CHECKING

from zkprov.ensemble.machines.protocol import over_ssh
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server, ServerAddress
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import Reach, Survey

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble


def check_reachability(
    ensemble: Ensemble, survey: Survey, name: str, live: Members, server: Server
) -> tuple[Reach, ...]:
    """What the joiner `name` and the members report about each other's addresses; empty for a joiner on this machine.

    Members that cannot be asked are included, with the reason. Addresses that only containers know are left to the test of
    the links, which runs inside them.
    """
    joiner = ensemble.inventory_host(name)
    if not over_ssh(joiner):
        return ()

    over_ssh_members = [
        (host, member) for host, member in members_on_hosts(ensemble, live, except_host=name) if over_ssh(host)
    ]
    others = [member for member in live.servers if member.id != server.id]
    all_names = dict.fromkeys(address.host for address in _addresses([*live.servers, server]))
    names = [name for name in all_names if name not in _known_only_in_containers(survey, all_names)]
    ports_to_try = [(joiner, _peer_ports(others, names))]
    ports_to_try += [(host, _peer_ports([server], names)) for host, _ in over_ssh_members]
    answers = ensemble.machines.reachability(ports_to_try, names)
    if any(reach.problem for reach in answers):
        again = ensemble.machines.reachability(ports_to_try, names)
        answers = tuple(second if first.problem else first for first, second in zip(answers, again, strict=True))

    unasked_ids = {member.id for member in others} - {member.id for _, member in over_ssh_members}
    why = "not asked: it is not an inventory host with an SSH connection"
    return (*answers, *(Reach(str(server_id), problem=why, was_asked=False) for server_id in sorted(unasked_ids)))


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


def _peer_ports(servers: Iterable[Server], names: Collection[str]) -> list[tuple[str, int]]:
    """The quorum port and the election port of each address with one of these names."""
    ports = []
    for address in (address for address in _addresses(servers) if address.host in names):
        ports += [(address.host, address.quorum_port), (address.host, address.election_port)]
    return ports
