"""The state of one machine: its files, its data, and the server that runs on it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any

from tests.simulation.world.compose import Compose
from tests.simulation.world.history import NOTHING, Transaction
from tests.simulation.world.tree import Stamp, Tree
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, ServerAddress
from zkprov.model.host.volatile import VolatilePlace
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import ClientSession

SYNC_S = 0.1
"""How long a server usually needs to receive a snapshot."""

Change = Callable[[Tree, Stamp], tuple[Tree, Any]]
"""A write: returns the tree after it and the result for the client, or raises kazoo's error."""


@dataclass
class Data:
    """What `version-2` holds, except for zkprov's mark, which is one of the machine's files.

    `last`: the last transaction in the log, which may not be committed
    `snapshot`: the zxid of the newest snapshot; None before the first one
    `divergence`: 0 if the data is what its history says; otherwise a number that is added to each digest
    `epoch_at`: when it last began to lead
    `elected_with`: the zxids of the snapshots that it took as a new leader; only their names are simulated
    `is_damaged`: whether a start fails at a wrong checksum in the log
    """

    accepted_epoch: int = 0
    current_epoch: int = 0
    last: Transaction = NOTHING
    snapshot: int | None = None
    divergence: int = 0
    created_at: float = 0.0
    written_at: float = 0.0
    epoch_at: float = 0.0
    elected_with: tuple[int, ...] = ()
    is_damaged: bool = False

    @property
    def may_vote(self) -> bool:
        """False while a server with `db.autocreate=false` has started empty and has not joined yet."""
        return self.snapshot is not None


@dataclass
class StoredBackup:
    """`config`: file name → text. `data`: None if it was not saved. `manifest`: None until the backup is complete."""

    config: dict[str, str]
    data: Data | None
    manifest: dict[str, Any] | None = None


@dataclass(eq=False)
class Machine:
    """`files`: path → text. `data`: None if there is no `version-2`.

    `reachable`: whether zkprov can reach it. `powered`: False while it is switched off or reboots.
    `starts`: how often its server was started
    `fence`: the run and the attempt that may change it
    `release`: the one that the next start runs. `releases`: the installed ones.
    `written_at`: when a program other than ZooKeeper last wrote zoo.cfg
    `data_aside`: folder → the data that was moved there
    `backups`: by their names. `backup_given_up`: the name of the last one that was aborted.
    `received`: the copy of another host's backup
    `sync_s`: how long its server needs to receive a snapshot
    `log_bytes`: the length of its newest log, as zkprov reads it
    `quorum_port_closed`: whether a firewall drops new connections to its quorum port
    `firewall_rejects`: whether that firewall rejects them instead. Only a test of the links sees the difference.
    `client_port_closed`: whether a firewall drops new connections to its client port, except those from the machine itself
    `rejects_clients`: whether that firewall rejects them instead
    `checks_acls`: whether its server refuses a write that no ACL allows
    `has_java`: False if its Java was removed, which a running server does not notice
    `has_ssh`: False if its sshd is dead, while its other ports work
    `is_read_only`: whether its disks have become read-only
    `config_writable`: whether its server may write into the folder of zoo.cfg
    `start_fails`: whether its server ends at once, as without its jars
    `ignored_acts`: the acts of zkprov that succeed there and do nothing, by their names in points
    `is_written_off`: whether the operator has confirmed that it is destroyed
    `last_failure`: the error that its last server has logged
    """

    host: InventoryHost
    files: dict[str, str] = field(default_factory=dict)
    data: Data | None = None
    server: Server | None = None
    reachable: bool = True
    powered: bool = True
    boots_at: float | None = None
    boots: int = 1
    volatile: tuple[VolatilePlace, ...] = ()
    starts: int = 0
    fence: tuple[str, int] | None = None
    disabled: bool = False
    disabled_by_repair: bool = False
    """Only while it is `disabled`: whether a start by a run enables it."""
    release: str = ""
    releases: tuple[str, ...] = ()
    written_at: float = 0.0
    data_aside: dict[str, Data] = field(default_factory=dict)
    backups: dict[str, StoredBackup] = field(default_factory=dict)
    backup_given_up: str = ""
    received: StoredBackup | None = None
    sync_s: float = SYNC_S
    log_bytes: int = 0
    quorum_port_closed: bool = False
    firewall_rejects: bool = False
    client_port_closed: bool = False
    rejects_clients: bool = False
    checks_acls: bool = False
    has_java: bool = True
    borrowed_fence: tuple[str, int] | None = None
    has_ssh: bool = True
    is_read_only: bool = False
    config_writable: bool = True
    start_fails: bool = False
    has_vote_barrier: bool = False
    ignored_acts: frozenset[str] = frozenset()
    is_written_off: bool = False
    shows_digests: bool = True
    last_failure: str = ""
    addresses: tuple[str, ...] = ()
    """Its addresses besides that of `host`."""
    sessions: tuple[ClientSession, ...] = ()
    """The clients that its server lists."""
    compose: Compose | None = None
    """None unless its server runs in a container."""
    edited_variables: frozenset[str] = frozenset()
    """The variables that the operator has set in the inventory, even if to their defaults."""

    def __repr__(self) -> str:
        return self.name

    @property
    def name(self) -> str:
        return self.host.name

    @property
    def answers(self) -> bool:
        """Whether zkprov gets an answer from the machine."""
        return self.reachable and self.powered

    @property
    def is_closed_to_clients(self) -> bool:
        """With `zkprov_tunnel`, the operator says that the firewall keeps out only zkprov's machine."""
        return self.client_port_closed and not self.host.tunnel

    def has_address(self, address: str) -> bool:
        return address == self.host.address or address in self.addresses


class Phase(Enum):
    STARTING = auto()
    LOOKING = auto()
    SYNCING = auto()
    SERVING = auto()


class ReplyState(Enum):
    PENDING = auto()
    DONE = auto()
    LOST = auto()
    """The connection has ended. The request may have been carried out, or may be carried out later."""


@dataclass(eq=False)
class Reply:
    """The answer to a request. Once it is done, it has a `result` or an `error`."""

    state: ReplyState = ReplyState.PENDING
    result: Any = None
    error: Exception | None = None

    def end(self, state: ReplyState) -> None:
        if self.state is ReplyState.PENDING:
            self.state = state


@dataclass(frozen=True)
class Reconfig:
    """The arguments of ZooKeeper's `reconfig`."""

    joining: str | None
    leaving: str | None
    complete: str | None
    from_config: int


@dataclass(eq=False)
class Request:
    """`writes`: for how many transactions it stands."""

    change: Change | Reconfig
    reply: Reply
    writes: int = 1


@dataclass(eq=False)
class Link:
    """The connection between a leader and a learner. Each of them may notice its end later than the other.

    `synced_at`: when the learner has the leader's data
    `is_dropped`: whether a firewall drops the learner's attempt to connect, so that the leader knows nothing of it
    `silent_since`: since when nothing passes
    `buffered`: the last proposal that waits in the socket of a frozen learner
    """

    leader: Server
    learner: Server
    as_observer: bool
    synced_at: float
    opened_at: float
    is_synced: bool = False
    is_closed: bool = False
    is_dropped: bool = False
    silent_since: float | None = None
    buffered: Transaction | None = None


@dataclass(eq=False)
class Server:
    """The process of a ZooKeeper server.

    `config`: the configuration in its memory. `proposed`: a newer one that is not committed yet.
    `until`: when its start ends, or when it next takes part in an election
    `flags`: those of its Java. `written_zoo_cfg`: the text that it has last written to that file.
    `term`: rises whenever it stops serving, which ends the connections of its clients
    `role_since`: when it last began to lead or to follow. `zk_uptime` counts from then.
    `link`: to its leader. `links`: to its learners, if it leads.
    `waiting`: requests that have not reached the leader. `pending`: proposals of a leader that are not committed.
    `digests_after`: the zxid at which its log of digests begins
    """

    machine: Machine
    pid: int
    started_at: float
    release: str
    id: int
    settings: dict[str, str]
    config: Members
    proposed: Members | None
    address: ServerAddress | None
    client_port: int
    until: float
    flags: tuple[str, ...] = ()
    written_zoo_cfg: str | None = None
    phase: Phase = Phase.STARTING
    frozen: bool = False
    term: int = 0
    role_since: float = 0.0
    applied: Transaction = NOTHING
    digests_after: int = 0
    link: Link | None = None
    waiting: list[Request] = field(default_factory=list)
    leads: bool = False
    links: list[Link] = field(default_factory=list)
    pending: list[tuple[Transaction, Reply]] = field(default_factory=list)
    reign: int = 0
    without_quorum_since: float | None = None
    is_designated: bool = False
    _shown: tuple[Tree, Members, Tree] | None = None

    def __repr__(self) -> str:
        return f"{self.name} ({self.phase.name.lower()})"

    @property
    def name(self) -> str:
        return self.machine.name

    @property
    def data(self) -> Data:
        assert self.machine.data is not None
        return self.machine.data

    @property
    def is_running(self) -> bool:
        return self.machine.server is self

    @property
    def serves(self) -> bool:
        """Whether it accepts clients. A frozen server keeps their connections, but answers nothing."""
        return self.is_running and self.phase is Phase.SERVING

    @property
    def leader(self) -> Server | None:
        if self.leads:
            return self
        return self.link.leader if self.link else None

    @property
    def is_standalone(self) -> bool:
        return not self.config.servers

    @property
    def reconfig_enabled(self) -> bool:
        return self.settings.get("reconfigEnabled") == "true"

    @property
    def properties(self) -> dict[str, str]:
        """The settings that it has loaded. zoo.cfg overrides a flag."""
        return dict(flag.removeprefix("-Dzookeeper.").partition("=")[::2] for flag in self.flags) | self.settings

    @property
    def configs(self) -> tuple[Members, ...]:
        """The configurations of which it needs a quorum."""
        return (self.config,) if self.proposed is None else (self.config, self.proposed)

    @property
    def tree(self) -> Tree:
        """What its clients read, with its own configuration in `/zookeeper/config`."""
        tree = self.applied.tree
        if self._shown is None or self._shown[0] is not tree or self._shown[1] is not self.config:
            lines = (*self.config.canonical.lines, f"version={self.config.version_hex}")
            self._shown = tree, self.config, tree.with_config("" if self.is_standalone else "\n".join(lines))
        return self._shown[2]

    @property
    def client(self) -> HostPort:
        return HostPort(self.address.host if self.address else self.machine.host.address, self.client_port)

    def ticks_s(self, setting: str = "") -> float:
        """The seconds of one tick, or of a setting that counts ticks."""
        ticks = int(self.settings[setting]) if setting else 1
        return ticks * int(self.settings.get("tickTime", "2000")) / 1000

    def has_quorum(self, ids: set[int]) -> bool:
        return self.is_standalone or all(config.quorums.contains_quorum(ids) for config in self.configs)

    def knows_as_voter(self, other: Server) -> bool:
        """Whether one of its configurations names `other` as a voter, at the address where that server listens."""
        lines = (config.get(other.id) for config in self.configs)
        return any(line is not None and line.votes and other.address in line.addresses for line in lines)
