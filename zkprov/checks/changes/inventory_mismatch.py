"""Reports where the inventory contradicts servers that were set up without zkprov. This stops nothing.

The live configuration decides which servers are members (R10), and a member keeps its own files. So
zkprov changes neither because of such a difference.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from zkprov.checks.cluster.server_reports import member_at
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.model.cluster.members import Seat
from zkprov.model.cluster.server import Server
from zkprov.model.config.zoo_cfg import why_not_settable
from zkprov.model.disclosure import names_password, public_value
from zkprov.model.inventory.hosts import InventoryHost

# settings of each single server, those that the configuration decides, and those that other gates
# compare
_OWN = re.compile(
    r"dataDir|dataLogDir|dynamicConfigFile|db\.autocreate|(client|secureClient)Port.*|(server|group|weight)\..*|ssl.*"
    r"|peerType"
)


def inventory_mismatches(topology: Topology, hosts: Sequence[InventoryHost]) -> tuple[str, ...]:
    """Members whose server line, quorum group or systemd unit differs from the inventory."""
    mismatches = []
    for host in hosts:
        facts = topology.survey.by_name(host.name)
        if facts is None or topology.live is None or topology.standing[facts.name] is not ServerStanding.MEMBER:
            continue
        server = member_at(topology.live, facts)
        if server is not None and (wrong := _of_line(host, server)):
            mismatches.append(f"{host.name} is {server.value} in the configuration, but in the inventory {wrong}")
        if server is not None and server.votes and (wrong := _of_seat(host, seat := topology.live.seat(server.id))):
            mismatches.append(
                f"{host.name} votes in {seat or 'a configuration without groups'}, but in the inventory {wrong}"
            )
        if (
            facts.disk.value is not None
            and not host.start_command
            and facts.disk.value.unit not in ("", f"{host.unit}.service")
        ):
            mismatches.append(
                f"{host.name}: its server runs as {facts.disk.value.unit}, but zkprov_unit is {host.unit}"
            )
    return tuple(mismatches)


def _of_line(host: InventoryHost, server: Server) -> str:
    """The variables that contradict a member's server line, with their values; empty if none does."""
    wished: dict[str, tuple[str | int, set[str] | set[int]]] = {
        "zkprov_address": (host.address, {a.host for a in server.addresses}),
        "zkprov_quorum_port": (host.quorum_port, {a.quorum_port for a in server.addresses}),
        "zkprov_election_port": (host.election_port, {a.election_port for a in server.addresses}),
    }
    wrong = [f"{variable} is {own}" for variable, (own, theirs) in wished.items() if own not in theirs]
    if host.further_addresses is not None and not wrong and not host.has_addresses_of(server):
        wrong.append(f"zkprov_further_addresses is [{', '.join(host.further_addresses)}]")
    return ", ".join(wrong)


def _of_seat(host: InventoryHost, seat: Seat | None) -> str:
    """The variables that contradict a voter's group and weight.

    Without groups, each weight is 1.
    """
    wished = (
        ("zkprov_quorum_group", host.quorum_group, seat.group if seat is not None else None),
        ("zkprov_quorum_weight", host.quorum_weight, seat.weight if seat is not None else 1),
    )
    return ", ".join(f"{variable} is {own}" for variable, own, there in wished if own not in (None, there))


def common_settings(members: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """The settings that all members have alike."""
    first = members[0] if members else {}
    return {key: first[key] for key in sorted(first) if all(m.get(key) == first[key] for m in members)}


def settings_unlike_members(topology: Topology, name: str, settings: Mapping[str, str]) -> str:
    """The settings in zoo.cfg that all members have in common and the joiner `name` would not.

    Empty if there are none. Passwords are left out, and only harmless values are shown.
    """
    read = [f.disk.value.real_settings for f in topology.members if f.disk.value is not None and f.disk.value.settings]
    differ = [
        f"{key} {public_value(key, settings[key]) if key in settings else 'not set'} (members: {public_value(key, value)})"
        for key, value in common_settings(read).items()
        if _may_be_copied(key) and _plain(settings.get(key)) != _plain(value)
    ]
    if not differ:
        return ""
    return f"{name} will have other settings than the members: {', '.join(differ)}; to keep those, set zkprov_settings"


def _may_be_copied(key: str) -> bool:
    """Whether `zkprov_settings` can give a new server the members' value."""
    return not (_OWN.fullmatch(key) or names_password(key) or why_not_settable(key))


def _plain(value: str | None) -> str:
    return ",".join(part.strip() for part in (value or "").split(",")).lower()
