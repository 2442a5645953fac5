"""Runs a reading program of `remote/` for a host: in this process if the host is local, otherwise over SSH."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from zkprov.model.inventory.hosts import InventoryHost
from zkprov.resources import program

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections


class HostProgram(NamedTuple):
    """`name`: as `resources.program` takes it. `function`: returns in this process what the program prints on a host."""

    name: str
    function: Callable[[dict[str, Any]], Any]

    def run(self, host: InventoryHost, connections: Callable[[], Connections], arguments: dict[str, Any]) -> Any:
        """The program's answer. Raises `UnreachableError`, or for a local host what `function` raises."""
        if host.is_local:
            return self.function(arguments)
        return connections().run(host, program(self.name), arguments)
