"""All machines of one ensemble, the network between them, and the time."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from functools import partial
from math import inf
from random import Random
from typing import TYPE_CHECKING, Any

from tests.simulation.world.broadcast import broadcast, establish
from tests.simulation.world.clients import Clients
from tests.simulation.world.election import tend_election
from tests.simulation.world.history import Transaction
from tests.simulation.world.hooks import HookFailure
from tests.simulation.world.links import end_role, look_for_leader, tend_leader, tend_learner
from tests.simulation.world.machine import Change, Data, Machine, Phase, Reconfig, Reply, ReplyState, Request, Server
from tests.simulation.world.server_files import DoesNotStart, initialize_path, next_path, read_startup
from tests.simulation.world.tree import Stamp, Tree
from tests.simulation.world.unit import flags_of_start
from tests.simulation.world.withholding import Answers
from zkprov.model.cluster.server import HostPort

if TYPE_CHECKING:
    from tests.simulation.world.statefulset import StatefulSet

BEGINNING = 1_790_000_000.0
"""The time at which every world begins, in seconds since 1970."""
START_S = (0.7, 1.1)
REBOOT_S = 20.0
WRITES_PER_S = 100
CLIENT_EVERY_S = 0.5
"""Clients write all the time. Their writes of this long, or longer, are one `Transaction`."""


class Mishap(Enum):
    """What happens to the next reconfig that would change something. In each case its client loses the connection."""

    REQUEST_LOST = auto()
    ANSWER_LOST = auto()


class World:
    """Nothing happens by itself: servers react when `advance` is called, or when something is done to them.

    `writes_per_s`: of all clients together; 0 for an idle ensemble
    `cut`: pairs of machines that cannot reach each other
    `acknowledged`: the last committed transaction of each history. More than one means that writes were lost.
    `own_clock_ahead_s`: of the wall clock on zkprov's machine
    `is_punctual`: whether zkprov never wakes up late, for tests that measure time
    `unlisted`: the machines that the inventory does not have
    `changes`: counts everything that a survey could see, except for writes
    `surveys`: counts the surveys in which zkprov has read disks
    """

    def __init__(self, seed: int = 0) -> None:
        self.random = Random(seed)
        self.now = BEGINNING
        self.machines: dict[str, Machine] = {}
        self.writes_per_s = WRITES_PER_S
        self.clients = Clients(self, seed)
        self.cut: set[frozenset[str]] = set()
        self.mishap: Mishap | None = None
        self.acknowledged: list[Transaction] = []
        self.hooks: set[str] = set()
        """The operator's hooks, such as `before-stop`. Each only takes time, between two points."""
        self.succeeded_hooks: list[tuple[str, str, bool]] = []
        """The name of each, its host, and whether the server of that host was running."""
        self.interrupted_hooks: list[str] = []
        """Those that a signal has ended."""
        self.failed_hooks: dict[str, str] = {}
        """Name → host."""
        self.hook_failure: HookFailure | None = None
        """How the next hook ends."""
        self.files_at_start: dict[str, dict[str, str]] = {}
        """Machine → its files when its server was last started."""
        self.clocks_ahead_s: dict[str, float] = {}
        self.slow_answers_s = 0.0
        self.answers = Answers()
        self.logging_s: dict[str, float] = {}
        """Machine → how long it takes to log a write. While this is empty, no server has the metrics that show it."""
        self.statefulset: StatefulSet | None = None
        """If there is one, the machines are its pods."""
        self.own_clock_ahead_s = 0.0
        self.is_punctual = False
        self.unlisted: set[str] = set()
        self.changes = 0
        self.surveys = 0
        self._timers: list[tuple[float, Callable[[], object]]] = []
        self._expiring: dict[int, float] = {}
        self._expired: set[int] = set()
        self._wake_at = inf
        self._clients_wrote_at = self.now
        self._processes = 1000

    @property
    def servers(self) -> list[Server]:
        return [machine.server for machine in self.machines.values() if machine.server is not None]

    @property
    def leaders(self) -> list[Server]:
        """The servers that claim to lead, with a quorum or not."""
        return [server for server in self.servers if server.leads and server.serves]

    @property
    def next_event_at(self) -> float:
        """Until then nothing changes by itself, except that clients write; infinite if the world is at rest."""
        return min(self._wake_at, self.clients.wake_at, min((at for at, _ in self._timers), default=inf))

    @property
    def is_at_rest(self) -> bool:
        """Whether the servers have done all that follows from the last change."""
        return self._wake_at == inf

    def machine_at(self, address: str) -> Machine | None:
        return next((machine for machine in self.machines.values() if machine.has_address(address)), None)

    def server_at(self, at: HostPort) -> Server | None:
        """The server that listens for clients there."""
        machine = self.machine_at(at.host)
        server = machine.server if machine else None
        listens = server is not None and server.phase is not Phase.STARTING and server.client_port == at.port
        return server if listens else None

    def are_connected(self, one: Machine, other: Machine) -> bool:
        if not (one.powered and other.powered):
            return False
        return not self.cut or frozenset((one.name, other.name)) not in self.cut

    def can_talk(self, one: Server, other: Server) -> bool:
        both_work = one.is_running and other.is_running and not (one.frozen or other.frozen)
        return both_work and self.are_connected(one.machine, other.machine)

    def time_ms(self, server: Server) -> int:
        return int((self.now + self.clocks_ahead_s.get(server.name, 0.0)) * 1000)

    def is_due(self, at: float) -> bool:
        """Whether that time has come. If not, the servers react again then."""
        if at > self.now:
            self._wake_at = min(self._wake_at, at)
        return at <= self.now

    def after(self, seconds: float, action: Callable[[], object]) -> None:
        self._timers.append((self.now + seconds, action))

    def cancel(self, action: Callable[[], object]) -> None:
        """Takes back `after`, unless the action is done."""
        self._timers = [timer for timer in self._timers if timer[1] is not action]

    def advance(self, seconds: float) -> None:
        end = self.now + seconds
        while (at := self.next_event_at) <= end:
            self.now = max(self.now, at)
            self._let_clients_write()
            due = next((timer for timer in self._timers if timer[0] <= self.now), None)
            if due is not None:
                self._timers.remove(due)
                due[1]()
            self.react()
        self.now = max(self.now, end)
        self._let_clients_write()

    def react(self) -> None:
        """Lets all servers do what they can do now. Call it after each change of a machine or of the network."""
        self.changes += 1
        while True:
            self._wake_at = inf
            if not any(self._tend(machine) for machine in self.machines.values()) and not self._expire_sessions():
                break
        self.clients.tend()

    def _tend(self, machine: Machine) -> bool:
        """Returns whether something has changed to which others may react."""
        if machine.boots_at is not None and self.is_due(machine.boots_at):
            self._boot(machine)
            return True
        server = machine.server
        if server is None or server.frozen:
            return False
        if server.phase is Phase.STARTING:
            if is_up := self.is_due(server.until):
                look_for_leader(self, server)
            return is_up
        if server.phase is Phase.LOOKING:
            return self.is_due(server.until) and tend_election(self, server)
        if not server.leads:
            return tend_learner(self, server)
        return tend_leader(self, server) or (broadcast(self, server) if server.serves else establish(self, server))

    def start(self, machine: Machine) -> None:
        """Starts the server, unless one runs. If it ends at once, the machine has the reason."""
        self._launch(machine)
        self.react()

    def _launch(self, machine: Machine) -> None:
        if machine.server is not None or not machine.powered:
            return
        try:
            if machine.start_fails:
                raise DoesNotStart("Could not find or load main class")
            found = read_startup(machine)
        except DoesNotStart as why:
            machine.last_failure = str(why)
            return
        machine.files.pop(initialize_path(machine), None)
        if machine.config_writable and found.config.servers:
            # the proposal remains in memory only (QuorumPeer.setQuorumVerifier)
            machine.files.pop(next_path(machine), None)
        machine.last_failure = ""
        for session in sorted(self._expired):
            # data from a backup has the sessions of that time, which expire again
            if machine.data is not None and machine.data.last.tree.has_znodes_of(session):
                self._expiring[session] = self.now
        data = machine.data = machine.data or Data(created_at=self.now, written_at=self.now)
        if found.may_start_empty and not data.may_vote:
            data.snapshot = 0

        own = found.config.get(found.id)
        self._processes += 1
        machine.starts += 1
        self.files_at_start[machine.name] = dict(machine.files)
        machine.server = Server(
            machine,
            pid=self._processes,
            started_at=self.now,
            release=machine.release,
            id=found.id,
            settings={"initLimit": "10", "syncLimit": "5", **found.settings},
            config=found.config,
            proposed=found.proposed,
            address=own.address if own else None,
            client_port=own.client.port if own and own.client else int(found.settings.get("clientPort", "0")),
            until=self.now + self.random.uniform(*START_S),
            flags=flags_of_start(machine.host, machine.files),
            applied=data.last,
            digests_after=data.last.zxid,
        )

    def stop(self, machine: Machine) -> None:
        """Ends the server's process. ZooKeeper does nothing on SIGTERM, so a stop and a crash are the same."""
        if machine.server is not None:
            end_role(machine.server)
            machine.server = None
        self.react()

    def reboot(self, machine: Machine, down_s: float = REBOOT_S) -> None:
        """The machine is gone for `down_s`, or until `power_on` if that is infinite."""
        machine.powered = False
        machine.boots_at = None if down_s == inf else self.now + down_s
        self.stop(machine)

    def power_on(self, machine: Machine) -> None:
        if not machine.powered:
            self._boot(machine)
            self.react()

    def _boot(self, machine: Machine) -> None:
        machine.powered = True
        machine.boots_at = None
        machine.boots += 1
        if not machine.disabled and machine.host.zoo_cfg in machine.files:
            self._launch(machine)

    def submit(self, server: Server, change: Change | Reconfig, writes: int = 1) -> Reply:
        """Gives a client's request to a server. The reply is pending until the request is committed."""
        reply = Reply()
        if not server.serves:
            reply.end(ReplyState.LOST)
            return reply
        server.waiting.append(Request(change, reply, writes))
        leader = server.leader
        assert leader is not None
        if leader.leads and leader.serves and not leader.frozen and broadcast(self, leader):
            self.react()
        return reply

    def reconfig(
        self, server: Server, joining: str | None, leaving: str | None, complete: str | None, from_config: int
    ) -> Reply:
        """Like `submit`. After a lost reply, the client must connect again."""
        mishap = self.mishap if from_config == server.config.version else None
        if mishap is not None:
            self.mishap = None
        if mishap is Mishap.REQUEST_LOST:
            return Reply(ReplyState.LOST)
        reply = self.submit(server, Reconfig(joining, leaving, complete, from_config))
        self.react()
        return Reply(ReplyState.LOST) if mishap is Mishap.ANSWER_LOST else reply

    def expire(self, session: int, after_s: float) -> None:
        """Deletes the ephemeral znodes of a session after that time, as soon as a leader can."""
        self._expiring[session] = self.now + after_s
        if self.is_due(self._expiring[session]):
            self.react()

    def keep_alive(self, session: int) -> None:
        """Takes back `expire`, because the client is connected again."""
        self._expiring.pop(session, None)

    def _expire_sessions(self) -> bool:
        for session, at in self._expiring.items():
            if not self.is_due(at):
                continue
            holders = [m for m in self.machines.values() if m.data and m.data.last.tree.has_znodes_of(session)]
            if not holders:
                del self._expiring[session]
                self._expired.add(session)
                return True
            for leader in self.leaders:
                if leader.machine in holders and not leader.frozen:
                    leader.waiting.append(Request(partial(_end_session, session), Reply()))
                    return True
        return False

    def _let_clients_write(self) -> None:
        elapsed_s = self.now - self._clients_wrote_at
        if elapsed_s < CLIENT_EVERY_S:
            return
        self._clients_wrote_at = self.now
        for leader in self.leaders:
            if self.writes_per_s and not leader.frozen and not leader.pending:
                self.submit(leader, _write_of_clients, max(1, int(elapsed_s * self.writes_per_s)))

    def note_committed(self, transaction: Transaction) -> None:
        if not any(known.contains(transaction) for known in self.acknowledged):
            others = [known for known in self.acknowledged if not transaction.contains(known)]
            self.acknowledged = [*others, transaction]


def _end_session(session: int, tree: Tree, _: Stamp) -> tuple[Tree, Any]:
    return tree.without_session(session), None


def _write_of_clients(tree: Tree, stamp: Stamp) -> tuple[Tree, Any]:
    """The first one creates the application's znode. The content of later ones is not kept."""
    return (tree if tree.get("/app") else tree.create("/app", b"", stamp)), None
