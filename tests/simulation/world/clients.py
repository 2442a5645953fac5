"""Applications with sessions: where they connect, when they lose their server, and when their session expires.

They have no znodes, and their writes are part of `World.writes_per_s`. Only a closed client port keeps them out.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from math import ceil, inf
from random import Random
from typing import TYPE_CHECKING

from tests.simulation.world.links import passes
from tests.simulation.world.machine import Machine, Server
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import ClientSession

if TYPE_CHECKING:
    from tests.simulation.world.world import World

TIMEOUT_S = 18.0
ROUND_S = 1.0
"""Java's client waits for up to this long before each attempt, and this long again once it has tried its whole list."""
SILENCE = 2 / 3
"""After this part of its session timeout, a client gives up a server that does not answer."""
STEPS_PER_S = 8
"""Clients act only so often, so that a thousand of them cause no more events than a few."""


class Kind(StrEnum):
    JAVA = "java"
    """Goes round its shuffled list."""
    CURATOR = "curator"
    """Also replaces its list by the configuration's lines that have a client port, if there are any."""
    RANDOM = "random"
    """Picks any entry of its list, as a load balancer does. So it may return to the server that it has just lost."""
    STICKY = "sticky"
    """Takes the first entry of its list that accepts it, as a load balancer with affinity does."""


@dataclass(eq=False)
class Client:
    """One process. `name`: of its application, which may have many. `position`: the entry of `knows` that it tried last.

    `session`: 0 while it has none. `expired`: how many of its sessions have expired. `disconnects`: its lost connections.
    `server`, `term`: its connection, which ends when the server's term does
    `connected_at`: the entry of `knows` that it was last connected to
    `tries_at`: its next attempt to connect; infinite while it is connected, or while no attempt could succeed
    `silent_since`: since when its server does not answer. `unheard_since`: since when no leader hears of its session.
    """

    name: str
    kind: Kind
    address: HostPort
    knows: list[HostPort]
    timeout_s: float
    position: int = -1
    session: int = 0
    expired: int = 0
    disconnects: int = 0
    server: Server | None = None
    term: int = 0
    connected_at: HostPort | None = None
    tries_at: float = inf
    silent_since: float | None = None
    unheard_since: float | None = None
    config_version: int = -1


class Clients:
    """`wake_at`: when one of them next acts. `expired_by`: the process id of a leader → how many sessions it has expired.

    `shown`: the clients that each machine has listed to the present run; it has an entry even if there were none
    """

    def __init__(self, world: World, seed: int) -> None:
        self._world = world
        # a generator of their own, so that clients change nothing in what the servers do
        self._random = Random(seed)
        self._next_session = 1
        self._hosts: dict[str, str] = {}
        self.all: list[Client] = []
        self.shown: defaultdict[Machine, set[Client]] = defaultdict(set)
        self.wake_at = inf
        self.expired_by: Counter[int] = Counter()

    def start(
        self, name: str, knows: Sequence[HostPort], kind: Kind = Kind.JAVA, count: int = 1, timeout_s: float = TIMEOUT_S
    ) -> None:
        """Starts an application, or restarts it. Each of its clients connects to the first entry at once, if it can."""
        self.close(name)
        host = self._hosts.setdefault(name, f"203.0.113.{len(self._hosts) + 1}")
        for number in range(count):
            shuffled = list(knows) if kind is Kind.STICKY else self._random.sample(knows, len(knows))
            client = Client(name, kind, HostPort(host, 40000 + number), shuffled, timeout_s)
            self.all.append(client)
            self._try(client, shuffled.index(knows[0]))

    def close(self, name: str) -> None:
        """The application closes its sessions, and ends."""
        self.all = [client for client in self.all if client.name != name]

    def listed_by(self, server: Server) -> tuple[ClientSession, ...]:
        """The sessions that `cons` shows."""
        connected = (client for client in self.all if client.server is server)
        return tuple(ClientSession(c.address, hex(c.session), round(c.timeout_s * 1000)) for c in connected)

    def note_shown(self, machine: Machine) -> None:
        self.shown[machine] |= {client for client in self.all if client.server is machine.server}

    def tend(self) -> None:
        """Lets all clients do what they can do now. Nothing that they do changes a server."""
        self.wake_at = inf
        if not self.all:
            return
        leaders = [leader for leader in self._world.leaders if not leader.frozen]
        leader = max(leaders, key=lambda server: server.data.current_epoch, default=None)
        for client in self.all:
            self._notice_loss(client)
            self._expire(client, leader)
            if client.server is None:
                self._reconnect(client)
            self._follow_configuration(client)

    def _notice_loss(self, client: Client) -> None:
        server = client.server
        if server is None:
            return
        now = self._world.now
        if server.frozen or not server.machine.powered:
            client.silent_since = client.silent_since or now
            is_lost = self._is_due(client.silent_since + SILENCE * client.timeout_s)
        else:
            client.silent_since = None
            is_lost = not server.serves or server.term != client.term
        if is_lost:
            self._disconnect(client)
        is_heard = not is_lost and self._reaches_leader(server)
        client.unheard_since = None if is_heard else client.unheard_since or now

    def _expire(self, client: Client, leader: Server | None) -> None:
        """Only a leader expires sessions, and a new leader gives each of them its whole timeout again."""
        if leader is None or not client.session or client.unheard_since is None:
            return
        if self._is_due(max(client.unheard_since, leader.data.epoch_at) + client.timeout_s):
            client.session = 0
            client.expired += 1
            self.expired_by[leader.pid] += 1
            if client.server is not None:
                self._disconnect(client)

    def _disconnect(self, client: Client) -> None:
        client.server = None
        client.silent_since = None
        client.disconnects += 1
        self._plan_attempt(client)

    def _reconnect(self, client: Client) -> None:
        if client.tries_at == inf and self._can_connect(client):
            self._plan_attempt(client)
        if not self._is_due(client.tries_at):
            return
        position = client.position + 1
        if client.kind is Kind.RANDOM:
            position = self._random.randrange(len(client.knows))
        elif client.kind is Kind.STICKY:
            position = next((number for number, at in enumerate(client.knows) if self._accepting(at)), 0)
        self._try(client, position % len(client.knows))

    def _try(self, client: Client, position: int) -> None:
        client.position = position
        client.tries_at = inf
        at = client.knows[position]
        server = self._accepting(at)
        if server is None:
            # attempts that cannot succeed are left out, so that the world comes to rest
            if self._can_connect(client):
                self._plan_attempt(client, client.timeout_s / len(client.knows) if self._is_silent(at) else 0.0)
            return
        client.server = server
        client.term = server.term
        client.connected_at = at
        client.unheard_since = None
        if not client.session:
            client.session = (server.id % 256) << 56 | self._next_session
            self._next_session += 1

    def _plan_attempt(self, client: Client, after_s: float = 0.0) -> None:
        next_entry = client.knows[(client.position + 1) % len(client.knows)]
        round_s = ROUND_S if next_entry == client.connected_at else 0.0
        client.tries_at = self._world.now + after_s + round_s + self._random.uniform(0.01, ROUND_S)
        self._is_due(client.tries_at)

    def _follow_configuration(self, client: Client) -> None:
        """Curator keeps its connection, and uses the new list for the next one."""
        server = client.server
        if client.kind is not Kind.CURATOR or server is None or server.config.version == client.config_version:
            return
        client.config_version = server.config.version
        lines = (line for line in server.config.servers if line.client is not None)
        if named := [HostPort(line.address.host, line.client.port) for line in lines]:
            client.knows = self._random.sample(named, len(named))
            client.position = client.knows.index(client.connected_at) if client.connected_at in named else -1

    def _can_connect(self, client: Client) -> bool:
        return any(map(self._accepting, client.knows))

    def _accepting(self, at: HostPort) -> Server | None:
        """The leader must confirm a session on each new connection."""
        server = self._world.server_at(at)
        is_open = server is not None and not server.machine.is_closed_to_clients
        return server if is_open and self._reaches_leader(server) else None

    def _reaches_leader(self, server: Server) -> bool:
        if not server.serves or server.frozen:
            return False
        return server.leads or (server.link is not None and passes(self._world, server.link))

    def _is_silent(self, at: HostPort) -> bool:
        """Whether an attempt that fails takes its whole time limit. Otherwise it is refused at once."""
        machine = self._world.machine_at(at.host)
        if machine is None or not machine.powered:
            return True
        server = self._world.server_at(at)
        return server is not None and (server.frozen or server.serves)

    def _is_due(self, at: float) -> bool:
        """Whether that time has come. If not, the clients are tended again then."""
        if at == inf:
            return False
        at = ceil(at * STEPS_PER_S) / STEPS_PER_S
        if at > self._world.now:
            self.wake_at = min(self.wake_at, at)
        return at <= self._world.now
