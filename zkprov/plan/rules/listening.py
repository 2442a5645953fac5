"""Refuses a new server that would not listen like the members, because the inventory lacks an address."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.blocker import Blocker
from zkprov.model.cluster.server import loopback
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, step_then
from zkprov.model.survey.listening import ADMIN, ALL, CLIENT, METRICS, PORTS, SECURE, Listener, usually_bound


def refuse_unknown_address(
    host: InventoryHost,
    addresses: Mapping[str, str],
    members: Mapping[str, Listener],
    inventory: Inventory,
    command: Command,
) -> Blocker | None:
    """`addresses`: see `listening_addresses`, for the files that the host will get. `members`: by name."""
    is_decided = {
        CLIENT: host.client_host or addresses.get(CLIENT) != ALL,
        SECURE: host.client_host or SECURE in host.settings or addresses.get(SECURE) != ALL,
        METRICS: METRICS in host.settings or addresses.get(METRICS) != ALL,
        ADMIN: inventory.sets(host, "admin_address") or ADMIN not in addresses,
    }
    evidence = []
    variables = []
    for key in (key for key in PORTS if not is_decided[key]):
        bound = usually_bound(key, list(members.values()))
        # the default of zkprov_admin_address is the loopback
        if not bound or (loopback(addresses[key]) and any(loopback(member.addresses[key]) for member in bound)):
            continue
        theirs = ", ".join(f"{member.addresses[key]} on {name}" for name, member in members.items() if member in bound)
        evidence.append(f"{PORTS[key].name} listens on {theirs}")
        variables.append(PORTS[key].variable)
    if not evidence:
        return None
    return Blocker(
        Rule.NONE,
        f"the inventory must say on which address {host.name} listens",
        evidence=tuple(evidence),
        next=step_then(f"for {host.name}, set {' and '.join(dict.fromkeys(variables))}", command),
        code=ExitCode.WRONG_USAGE,
    )
