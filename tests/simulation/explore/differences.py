"""How a world differs from its inventory. Servers and disks are read directly, never through zkprov."""

from __future__ import annotations

from collections.abc import Iterator

from tests.simulation.world.machine import Machine, Server
from tests.simulation.world.oracle import live_config
from tests.simulation.world.world import World
from zkprov.model.cluster.members import Members

DEFAULTS = {"maxClientCnxns": None, "snapCount": None}
"""The settings that scenarios add and remove, as the templates have them."""


def differences(world: World) -> list[str]:
    """For example `zk4 is no member`. Hosts that the inventory lacks have none."""
    config = live_config(world) or Members.of()
    listed = (machine for machine in world.machines.values() if machine.name not in world.unlisted)
    return [f"{machine.name} {what}" for machine in listed for what in _of_machine(machine, config)]


def _of_machine(machine: Machine, config: Members) -> Iterator[str]:
    host = machine.host
    line = config.get(host.id or 0)
    if host.is_absent:
        yield from _of_absent(machine, is_member=line is not None)
        return
    if line is None:
        yield "is no member"
        return
    if line.role is not host.role:
        yield f"is {line.role}"
    if line.addresses != host.server_addresses or (line.client and line.client.port != host.client_port):
        yield "has another address"
    if machine.server is None or not machine.server.serves:
        yield "does not serve"
    else:
        yield from _of_server(machine.server)


def _of_absent(machine: Machine, *, is_member: bool) -> Iterator[str]:
    if is_member:
        yield "is a member"
    elif machine.server is not None:
        yield "runs"
    elif machine.data is not None and machine.answers:
        yield "has its data"


def _of_server(server: Server) -> Iterator[str]:
    host = server.machine.host
    if server.release != host.release:
        yield f"runs {server.release}"
    if server.address != host.server_address or server.client_port != host.client_port:
        yield "listens at another address"
    if has_other_config(server):
        yield "has other settings"


def has_other_config(server: Server) -> bool:
    """Whether the server was started with another heap or other settings than its inventory has now."""
    host = server.machine.host
    wanted = {**DEFAULTS, **host.settings}
    has_settings = all(server.settings.get(key) == value for key, value in wanted.items())
    has_heap = host.has_image or f"-Xmx{host.heap}" in server.flags
    return not (has_settings and has_heap)
