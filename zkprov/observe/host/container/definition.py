"""What the next container of a host is made from, for the code that writes its files and starts it."""

from __future__ import annotations

from zkprov.connect.ssh.connections import Connections
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.container.reader import read_container


def read_definition(connections: Connections, host: InventoryHost) -> ContainerSpec:
    """The host need not have the container or its image. Raises `NotHealthyError` if the definition is unknown."""
    reading = read_container(connections, host)
    if reading.new is None:
        remedy = f"correct {reading.container.definition} or the inventory"
        raise NotHealthyError(reading.why_unknown, place=host.name, remedy=remedy)
    return reading.new.spec
