"""Reports where the inventory contradicts servers that were set up without zkprov. This stops nothing.

The live configuration decides which servers are members (R10), and a member keeps its own files. So
zkprov changes neither because of such a difference.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from zkprov.checks.topology.server_reports import member_at
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Server
from zkprov.model.config.zoo_cfg import why_not_settable
from zkprov.model.disclosure import names_password
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import ServerFacts

# settings of each single server, those that the configuration decides, and those that other gates
# compare
_OWN = re.compile(
    r"dataDir|dataLogDir|dynamicConfigFile|db\.autocreate|(client|secureClient)Port.*|(server|group|weight)\..*|ssl.*"
    r"|peerType"
)


def inventory_mismatches(topology: Topology, hosts: Sequence[InventoryHost]) -> tuple[str, ...]:
    """Members whose server line, quorum group or systemd unit differs from the inventory."""
    mismatches: list[str] = []
    for host in hosts:
        facts = topology.survey.by_name(host.name)
        if facts is None or topology.live is None or topology.standing[facts.name] is not ServerStanding.MEMBER:
            continue
        mismatches += _mismatches_of(host, facts, topology.live)
    return tuple(mismatches)


def _mismatches_of(host: InventoryHost, facts: ServerFacts, live: Members) -> Iterator[str]:
    server = member_at(live, facts)
    if server is not None:
        if variables := _contradicting_line(host, server):
            yield f"{host.name} is {server.value} in the configuration, but in the inventory {variables}"
        seat = live.seat(server.id)
        if server.votes and (variables := _contradicting_seat(host, seat)):
            group = seat or "a configuration without groups"
            yield f"{host.name} votes in {group}, but in the inventory {variables}"

    unit = facts.disk.value.unit if facts.disk.value is not None else ""
    if unit and not host.start_command and unit != f"{host.unit}.service":
        yield f"{host.name}: its server runs as {unit}, but zkprov_unit is {host.unit}"


def _contradicting_line(host: InventoryHost, server: Server) -> str:
    """The variables that contradict a member's server line, with their values; empty if none does."""
    variables = []
    if host.address not in {address.host for address in server.addresses}:
        variables.append(f"zkprov_address is {host.address}")
    if host.quorum_port not in {address.quorum_port for address in server.addresses}:
        variables.append(f"zkprov_quorum_port is {host.quorum_port}")
    if host.election_port not in {address.election_port for address in server.addresses}:
        variables.append(f"zkprov_election_port is {host.election_port}")
    if host.further_addresses is not None and not variables and not host.has_addresses_of(server):
        variables.append(f"zkprov_further_addresses is [{', '.join(host.further_addresses)}]")
    return ", ".join(variables)


def _contradicting_seat(host: InventoryHost, seat: Seat | None) -> str:
    """The variables that contradict a voter's group and weight.

    Without groups, each weight is 1.
    """
    group = seat.group if seat is not None else None
    weight = seat.weight if seat is not None else 1
    variables = []
    if host.quorum_group not in (None, group):
        variables.append(f"zkprov_quorum_group is {host.quorum_group}")
    if host.quorum_weight not in (None, weight):
        variables.append(f"zkprov_quorum_weight is {host.quorum_weight}")
    return ", ".join(variables)


def common_settings(members: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """The settings that all members have alike."""
    first = members[0] if members else {}
    return {key: first[key] for key in sorted(first) if all(other.get(key) == first[key] for other in members)}


def may_be_copied(key: str) -> bool:
    """Whether `zkprov_settings` can give a new server the members' value."""
    return not (_OWN.fullmatch(key) or names_password(key) or why_not_settable(key))
