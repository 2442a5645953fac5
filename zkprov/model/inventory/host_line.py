"""The line that adds a host to an inventory, for messages."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.model.inventory.hosts import Inventory


def host_line(inventory: Inventory, name: str, variables: Mapping[str, str]) -> str:
    """The host with these variables, in the format of the inventory."""
    if inventory.path.endswith((".yml", ".yaml")):
        pairs = ", ".join(f"{key}: {value}" for key, value in variables.items())
        return name + ": {" + pairs + "}"
    assignments = [f"{key}={value}" for key, value in variables.items()]
    return " ".join([name, *assignments])
