"""How zkprov reaches a client port behind a firewall. This stands for `Dialer`; zkprov's own `Tunnels` decides."""

from __future__ import annotations

from tests.simulation.world.world import World
from zkprov.connect.tunnels import NO_TUNNELS, Tunnels
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import FactOutcome


class ClientPorts:
    """`tunnels`: those of the command's ensemble."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.tunnels: Tunnels = NO_TUNNELS

    def failure(self, at: HostPort) -> FactOutcome | None:
        """What a firewall makes of a new connection; None if the connection gets past it, directly or over SSH."""
        machine = self._world.machine_at(at.host)
        if machine is None or not machine.answers:
            return None
        listens = self._world.server_at(at) is not None
        if not machine.client_port_closed:
            if listens and at not in self.tunnels:
                self.tunnels.keep_direct(at)
            return None

        if machine.has_ssh and at not in self.tunnels and self.tunnels.may_find(at):
            if not listens:
                self.tunnels.found.pop(at, None)
                return FactOutcome.REFUSED  # its host says that nothing listens there
            self.tunnels.found[at] = at
        if machine.has_ssh and at in self.tunnels:
            return None
        return FactOutcome.REFUSED if machine.rejects_clients else FactOutcome.TIMEOUT
