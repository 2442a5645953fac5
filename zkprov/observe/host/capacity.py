"""Reads the heap, the memory and the free disk space of a host."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import ZkprovError
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.jvm import server_arguments
from zkprov.observe.host.programs import HostProgram
from zkprov.remote.read.capacity import capacity


def read_capacity(host: InventoryHost, connections: Callable[[], Connections]) -> HostCapacity | None:
    """None if the host cannot be read."""
    try:
        answer = HostProgram("capacity", capacity).run(host, connections, server_arguments(host))
        return msgspec.convert(answer, HostCapacity)
    except (ZkprovError, OSError, msgspec.ValidationError):
        return None
