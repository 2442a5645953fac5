"""Asks hosts whether they can resolve and reach the addresses of the ensemble's servers."""

from __future__ import annotations

from collections.abc import Set
from typing import TYPE_CHECKING

from zkprov.ensemble.machines import over_ssh
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server, ServerAddress
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Reach

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble


def check_reachability(ensemble: Ensemble, name: str, live: Members, server: Server) -> tuple[Reach, ...]:
    """What the joiner `name` and the members report about each other's addresses; empty for a joiner on this machine.

    Members that cannot be asked are included, with the reason.
    """
    joiner = ensemble.inventory_host(name)
    if not over_ssh(joiner):
        return ()
    members = members_on_hosts(ensemble, name, live)
    there = [(a.host, p) for s in live.servers if s.id != server.id for a in s.addresses for p in _ports(a)]
    here = [(a.host, p) for a in server.addresses for p in _ports(a)]
    asked = [(joiner, there), *((h, here) for h, _ in members if over_ssh(h))]
    names = dict.fromkeys(a.host for s in (*live.servers, server) for a in s.addresses)
    others = {s.id for s in live.servers} - {s.id for h, s in members if over_ssh(h)} - {server.id}
    why = "not asked: it is not an inventory host with an SSH connection"
    unasked = tuple(Reach(str(server_id), problem=why) for server_id in sorted(others))
    return (*ensemble.machines.reachability(asked, list(names)), *unasked)


def members_on_hosts(ensemble: Ensemble, name: str, live: Members) -> list[tuple[InventoryHost, Server]]:
    """The members whose hosts are known, without the joiner `name`.

    A `server.N` line may have the name of a host, and the inventory its address, or the reverse. Then both are resolved
    here.
    """
    hosts = [h for h in ensemble.inventory.hosts if h.name != name]
    found = [(h, s) for h in hosts for s in live.servers if h.is_server(s)]
    other_hosts = [h for h in hosts if all(h is not known for known, _ in found)]
    others = [s for s in live.servers if all(s is not known for _, known in found)]
    if not other_hosts or not others:
        return found
    names = list({h.address for h in other_hosts} | {a.host for s in others for a in s.addresses})
    resolved = ensemble.machines.addresses(names)
    return found + [
        (h, s)
        for h in other_hosts
        for s in others
        if any(a.quorum_port == h.quorum_port and resolved[a.host] & resolved[h.address] for a in s.addresses)
    ]


def listening_places(ensemble: Ensemble, name: str, places: Set[HostPort]) -> set[HostPort]:
    """Those endpoints of a host's server where something listens, as that host sees it."""
    host = ensemble.inventory_host(name)
    if over_ssh(host):
        (seen,) = ensemble.machines.reachability([(host, sorted((p.host, p.port) for p in places))], [])
        if seen.problem:
            raise NotHealthyError(seen.problem, place=name, remedy="zkprov status")
        return {p for p in places if seen.ports.get((p.host, p.port)) == "open"}
    return ensemble.machines.listening_here(places)


def _ports(address: ServerAddress) -> tuple[int, int]:
    return address.quorum_port, address.election_port
