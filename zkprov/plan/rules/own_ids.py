"""The id that the operator's own variables have for a new server. A role would write that one into its file `myid`."""

from __future__ import annotations

from typing import NamedTuple

from zkprov.checks.topology.topology import Topology
from zkprov.model.inventory.hosts import Inventory, InventoryHost


class OwnId(NamedTuple):
    host: str
    variable: str
    id: int

    def __str__(self) -> str:
        return f"{self.host} gets id {self.id} from {self.variable}, which has the id of each member"


def own_id(host: InventoryHost, inventory: Inventory, topology: Topology) -> OwnId | None:
    """None if the host has a `zkprov_id`, or no variable that has the id on all members."""
    if host.id is not None or not inventory.possible_ids:
        return None
    member_ids = {listed.name: member.id for listed in inventory.hosts if (member := topology.member_on(listed))}
    variable = inventory.id_variable(member_ids)
    server_id = inventory.possible_ids.get(variable, {}).get(host.name)
    return None if server_id is None else OwnId(host.name, variable, server_id)
