"""Judges what zkprov does to clients. It reads their connect strings, which zkprov cannot do."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from tests.simulation.world.clients import Client, Kind
from tests.simulation.world.machine import Machine
from tests.simulation.world.oracle import live_config
from tests.simulation.world.world import World
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort

STRANDED_CLIENTS = "stranded-clients"
"""The value of `--accept` that gives clients up."""
AFTER_MOVE = "resume --playbooks …"
"""A run without the hook suggests this when it stops because no old member stays."""
CONFIRMS_MOVE = "confirms that they are moved"
"""The purpose of `resume` after that stop, also with the hook."""


def accepts_stranded(words: Sequence[str]) -> bool:
    return any(STRANDED_CLIENTS in word for word in words)


class ServedClients:
    """A client has a server if it knows a member, which may be down, or a server that still runs outside the configuration."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._had: dict[Client, set[Machine]] = {}
        """Before the present act: each client's servers."""
        self._stopped: set[Machine] = set()
        """Those whose server zkprov has stopped while it worked, and that have not worked since."""
        self._working: set[Machine] = set()
        self._removed_unseen: set[Machine] = set()
        """Those that did not work when they were last a member."""
        self._joiners: set[Machine] = set()
        """Those that were empty when the run began. An undo takes away only what the run has brought."""
        self._down_at_plan: set[Machine] = set()
        self._without_server: set[Client] = set()
        """Those for which an act has left no server running, as the restart of their only one does."""

    def begin_run(self) -> None:
        self._joiners = {machine for machine in self._world.machines.values() if not machine.files}
        self._down_at_plan = {machine for machine in self._world.machines.values() if machine.server is None}
        self._world.clients.shown.clear()

    def before_act(self) -> None:
        if not self._world.clients.all:
            return
        config = live_config(self._world)
        self._had = {client: self._servers_of(client, config) for client in self._world.clients.all}
        self._working = set(filter(self._shows_clients, self._world.machines.values()))
        self._stopped -= self._working
        members = {machine for machine in self._world.machines.values() if config and machine.host.id in config.ids}
        self._removed_unseen = (self._removed_unseen - members) | (members - self._working - self._stopped)

    def stranded_by_act(self, *, is_loss_unseen: bool) -> list[Client]:
        """The clients whose last server the act has taken away, although zkprov could see them on it, or has done so.

        `is_loss_unseen`: whether a fault has taken a server away since the last survey
        """
        if not self._had:
            return []
        config = live_config(self._world)
        self._stopped |= {machine for machine in self._working if machine.server is None}
        visible = (self._working | self._stopped) - self._removed_unseen - self._joiners
        clients = self._world.clients.all
        self._without_server |= {client for client in clients if not any(map(self._world.server_at, client.knows))}
        seen_on = {client: visible if is_loss_unseen else visible | self._shown_by(client) for client in clients}
        at_stake = (client for client in clients if self._had.get(client, set()) & seen_on[client])
        return [client for client in at_stake if not self._servers_of(client, config)]

    def without_member(self, config: Members | None) -> set[Client]:
        """The clients that know no member of that configuration."""
        clients = self._world.clients.all
        return {client for client in clients if not any(self._is_member(at, config) for at in client.knows)}

    def can_all_move(self, config: Members) -> bool:
        """Whether each client can be made to appear on a member of that configuration now.

        No change of its role closes the connections of a server that is no member any more. A sticky balancer
        sends its client back.
        A server that does not show its clients may have any, unless it was down at the plan, or has gone down after it
        listed them to the run.
        """
        live = live_config(self._world)
        leavers = (machine for machine in self._world.machines.values() if machine.host.id not in config.ids)
        was_listed = (machine for machine in self._world.clients.shown if machine.server is None or not machine.powered)
        if not all(map(self._shows_clients, set(leavers).difference(was_listed, self._down_at_plan))):
            return False
        return all(
            any(self._is_working_member(at, config) for at in client.knows)
            and client.kind is not Kind.STICKY
            and (client.server is None or (live is not None and client.server.id in live.ids))
            for client in self._world.clients.all
        )

    def visible(self) -> set[Client]:
        """The clients that know a server on which zkprov could see them, or has seen them in this run."""
        config = live_config(self._world)
        clients = self._world.clients.all
        showing = set(filter(self._shows_clients, self._world.machines.values())) - self._joiners
        return {client for client in clients if self._servers_of(client, config) & (showing | self._shown_by(client))}

    def expired_beside_server(self) -> list[Client]:
        """The clients that have lost a session, although zkprov has always left one of their servers running."""
        return [client for client in self._world.clients.all if client.expired and client not in self._without_server]

    def disconnects(self) -> dict[Client, int]:
        return {client: client.disconnects for client in self._world.clients.all}

    def disconnected_beyond(self, most: int, before: Mapping[Client, int]) -> list[Client]:
        """Leaves out the clients behind a random balancer, and those that have lost all their servers."""
        config = live_config(self._world)
        beyond = (client for client in self._world.clients.all if client.disconnects - before.get(client, 0) > most)
        return [client for client in beyond if client.kind is not Kind.RANDOM and self._servers_of(client, config)]

    def _shown_by(self, client: Client) -> set[Machine]:
        return {machine for machine, clients in self._world.clients.shown.items() if client in clients} - self._joiners

    def _servers_of(self, client: Client, config: Members | None) -> set[Machine]:
        usable = (at for at in client.knows if self._runs_at(at) or self._is_member(at, config))
        return {machine for at in usable if (machine := self._world.machine_at(at.host))}

    def _runs_at(self, at: HostPort) -> bool:
        """Whether a server listens there, or will once it has started."""
        machine = self._world.machine_at(at.host)
        return machine is not None and machine.server is not None and machine.server.client_port == at.port

    def _is_member(self, at: HostPort, config: Members | None) -> bool:
        """Whether a member of that configuration listens there while it runs."""
        machine = self._world.machine_at(at.host)
        line = config.get(machine.host.id or 0) if machine and config else None
        if machine is None or line is None or not machine.has_address(line.address.host):
            return False
        if line.client is not None:
            return line.client.port == at.port
        return machine.server is None or machine.server.client_port == at.port

    def _is_working_member(self, at: HostPort, config: Members) -> bool:
        server = self._world.server_at(at)
        return server is not None and self._is_member(at, config) and self._shows_clients(server.machine)

    def _shows_clients(self, machine: Machine) -> bool:
        """Whether its server can have clients, and tells zkprov about them. An election does not count."""
        world = self._world
        server = machine.server
        is_cut_off = any(machine.name in pair for pair in world.cut) and not (server and server.serves)
        hides_them = ("cons", machine.name) in world.answers.missed and not world.answers.is_once
        return server is not None and not server.frozen and machine.answers and not is_cut_off and not hides_them


def names_of(clients: Iterable[Client]) -> str:
    return ", ".join(sorted({client.name for client in clients}))
