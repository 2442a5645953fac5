"""The facts that a survey collects: one value for each question and server, with source, time and outcome.

A missing, wrong, partial, late or oversized answer is a fact too. This module judges nothing.
"""

from __future__ import annotations

from enum import StrEnum
from functools import cached_property
from typing import Any, Generic, NamedTuple, TypeVar

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, ServerAddress
from zkprov.model.cluster.server_ids import session_byte
from zkprov.model.errors import SshObstacle
from zkprov.model.host.backup import Backup
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.dependents import Dependent, DependentState
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Suggestions
from zkprov.model.survey.ledger_entries import LedgerEntries
from zkprov.model.text.durations import utc

T = TypeVar("T")

NO_RIGHT = "not allowed to read it"
"""In the detail of a fact: the ACL of a znode forbids zkprov to read it."""
NAMED_BY = "named by "
"""The beginning of an entry in `known_as`: another server has it in its configuration."""
CONNECTED = "connected to "
"""Begins an entry of `known_as` for a server that was found by its connection to the server named there."""
KEEPER = "ClickHouse Keeper is not supported"
"""The detail of `srvr` for a server that is Keeper, and not ZooKeeper."""
MARKED_ABSENT = "marked absent"
"""An entry of `known_as` for a host with `zkprov_state: absent`."""
MARKED_OBSERVER = "marked observer"
"""An entry of `known_as` for a host with `zkprov_role: observer`."""
BEYOND_REPLICAS = "beyond replicas"
"""An entry of `known_as`, besides `MARKED_ABSENT`, for a pod that its StatefulSet no longer wants."""
AVOID_BALANCER = (
    "give each member an address that leads only to it, and works from this machine: "
    "--connect ADDRESS:PORT,ADDRESS:PORT,…, or zkprov_address in the inventory; on Kubernetes, use --statefulset NAME"
)
"""What to do if an address is several servers."""


class FactOutcome(StrEnum):
    """The outcome of a question."""

    OK = "ok"
    NOT_ASKED = "not asked"  # zkprov knows no way to ask (no AdminServer port, no access to the disk)
    REFUSED = "refused"  # nothing listens there, or the host is unreachable
    TIMEOUT = "timeout"  # no complete answer by the deadline
    CLOSED = "closed"  # the server answers, but not this question (4lw whitelist, unknown command)
    NOT_SERVING = "not serving"  # ZooKeeper says that it has no quorum
    DENIED = "denied"  # zkprov has no right to ask
    ABSENT = "absent"  # there is no such znode or file
    JUNK = "junk"  # an answer, but not from ZooKeeper
    ANOTHERS = "another server's"  # an answer, but from another server than the one asked
    TRUNCATED = "truncated"
    TOO_LARGE = "too large"


IN_WORDS = {
    FactOutcome.OK: "answered",
    FactOutcome.NOT_ASKED: "not asked",
    FactOutcome.REFUSED: "connection refused",
    FactOutcome.TIMEOUT: "no answer in time",
    FactOutcome.CLOSED: "not enabled on the server",
    FactOutcome.NOT_SERVING: "not serving",
    FactOutcome.DENIED: "access denied",
    FactOutcome.ABSENT: "does not exist",
    FactOutcome.JUNK: "not an answer of ZooKeeper",
    FactOutcome.ANOTHERS: "another server's answer",
    FactOutcome.TRUNCATED: "incomplete answer",
    FactOutcome.TOO_LARGE: "answer too large",
}
"""Why a fact has no value, if it has no detail."""


class NoAccess(NamedTuple):
    """Why no program runs on a host, and what cures that."""

    obstacle: SshObstacle
    problem: str
    next: Suggestions


class Fact(msgspec.Struct, Generic[T], frozen=True):
    """One answer. `value` is set exactly if the outcome is OK.

    `asked` (when the question began, or earlier) and `at` (when the answer was complete) are
    seconds since the survey began.

    `has_forbidden_part`: whether `detail` names a znode or a file that zkprov's user has no right to read
    `has_no_route`: whether the network has refused the connection, and not the host
    `fence`: for a host without files, the run that has its fence
    `application`: for a disk, the program whose process has a server at the host's ports inside, such as NiFi
    `no_access`: for a question to a host, if the login, sudo or Python has failed
    """

    source: str
    outcome: FactOutcome = FactOutcome.NOT_ASKED
    value: T | None = None
    at: float = 0.0
    detail: str = ""
    asked: float = 0.0
    has_forbidden_part: bool = False
    has_no_route: bool = False
    fence: str = ""
    application: str = ""
    no_access: NoAccess | None = None

    def __post_init__(self) -> None:
        if (self.outcome is FactOutcome.OK) != (self.value is not None):
            raise ValueError(f"fact {self.source}: a value goes with outcome ok, and only with it ({self.outcome})")

    @property
    def is_lost(self) -> bool:
        """Whether the answer came too late, or its connection ended. Asking again may bring it."""
        return self.outcome in (FactOutcome.TIMEOUT, FactOutcome.TRUNCATED)

    @property
    def is_unanswered(self) -> bool:
        """For a question to a host: whether zkprov has tried it, and got no result.

        A file that zkprov's user may not read is a result: the host has answered, and the set-up decides that.
        """
        failures = (FactOutcome.REFUSED, FactOutcome.DENIED, FactOutcome.JUNK, FactOutcome.TOO_LARGE)
        return self.is_lost or (self.outcome in failures and not self.has_forbidden_part)

    @property
    def is_worth_repeating(self) -> bool:
        """For a question to a host. One that has refused a login is not asked again, because it may lock the account."""
        return self.is_unanswered and self.outcome is not FactOutcome.DENIED

    @property
    def question(self) -> str:
        """What was asked, such as `srvr`. A source has the form `question@place`."""
        return self.source.partition("@")[0]

    @property
    def place(self) -> str:
        """The address or the host that was asked; empty if the source has none."""
        return self.source.partition("@")[2]

    def __str__(self) -> str:
        """The source, and why there is no value, such as `connection refused at 10.0.0.1:2181`."""
        if self.outcome is FactOutcome.OK:
            return self.source
        question = self.question
        at = self.place
        why = self.detail or IN_WORDS[self.outcome]
        if question == "disk" and why == IN_WORDS[FactOutcome.NOT_ASKED]:
            return "disk: not read"
        if question == "srvr":
            host = at.rpartition(":")[0]
            if not at or host in why:  # the address is not repeated
                return why
            return f"{why} ({at})" if self.outcome is FactOutcome.NOT_SERVING else f"{why} at {at}"
        # a disk is named by its host, which the message names already
        return f"{question} at {at}: {why}" if ":" in at else f"{question}: {why}"


class Mode(StrEnum):
    """The `Mode:` line of `srvr`.

    `follower` does not prove membership: joiners and removed servers report it too.
    """

    LEADER = "leader"
    FOLLOWER = "follower"
    OBSERVER = "observer"
    STANDALONE = "standalone"


class Srvr(msgspec.Struct, frozen=True):
    """The answer to `srvr`. `release` is the version up to the first `-`, such as `3.9.5`."""

    mode: Mode
    zxid: int
    release: str
    connections: int
    znodes: int

    @property
    def epoch(self) -> int:
        return self.zxid >> 32


class Conf(msgspec.Struct, frozen=True):
    """The answer to `conf`: the settings as text, and the configuration at its end, if there is one."""

    settings: dict[str, str]
    members: Members | None = None

    @property
    def server_id(self) -> int | None:
        text = self.settings.get("serverId", "")
        return int(text) if text.isdigit() else None


class ClientSession(msgspec.Struct, frozen=True):
    """A client listed by `cons`. `timeout_ms` is the session's `to=`.

    `session` is the session's id (0x…); empty for a connection that only sends four-letter commands.
    `last_operation`: as `cons` abbreviates it; `null` before the first one
    `is_secure`: whether the AdminServer lists it for that port
    """

    address: HostPort
    session: str = ""
    timeout_ms: int = 0
    last_operation: str = ""
    is_secure: bool = False

    @property
    def is_new(self) -> bool:
        """Whether it has sent no request or ping on this connection. It may then still turn out to be zkprov's."""
        return self.last_operation in ("null", "NA", "SESS")


class ZabState(msgspec.Struct, frozen=True):
    """The answer of AdminServer's `zabstate`.

    `phase`: ELECTION, DISCOVERY, SYNCHRONIZATION or BROADCAST
    `voting`: whether the server considers itself a voter
    `client_port`: where the server serves clients, if it says so
    """

    server_id: int
    voting: bool
    epoch: int
    zxid: int
    phase: str
    client_port: int | None = None


class LeaderView(msgspec.Struct, frozen=True):
    """The answer of AdminServer's `leader`: the leader as this server sees it.

    `leader_id` is −1 for none.
    """

    is_leading: bool
    leader_id: int
    leader_ip: str


class Digests(msgspec.Struct, frozen=True):
    """The answer of AdminServer's `hash`: zxid → digest of the data tree, latest ones only.

    `twice`: zxids with two different digests, which prove nothing. When a 3.6 server joins while
    clients write, it writes some transactions twice into its log (`highestZxid > next log`). A
    server that replays this log computes the second digest from a tree that already has later
    changes. Measured with a log of 3.6.4 read by 3.8.6: the trees were equal in every stat, and so
    was every later digest.
    """

    by_zxid: dict[int, int]
    twice: frozenset[int] = frozenset()


LASTING = ("/zkprov/ensemble", "/cluster/id")
"""Permanent znodes that identify a history, in the order in which they are looked for."""


class HistoryIdentity(msgspec.Struct, frozen=True):
    """The creation of a permanent znode, which is equal on all servers with one history.

    `ctime_ms`: ms since 1970 by the leader's clock.
    """

    path: str
    czxid: int
    ctime_ms: int

    @property
    def preference(self) -> tuple[int, str]:
        """The order in which a survey takes znodes as the identity: first those that are never deleted."""
        rank = LASTING.index(self.path) if self.lasting else len(LASTING)
        return rank, self.path

    @property
    def lasting(self) -> bool:
        """Whether the znode is created only once.

        Any other znode may be recreated, and a server that lags behind then shows the older
        creation.
        """
        return self.path in LASTING

    def __str__(self) -> str:
        return f"{self.path}, created {utc(self.ctime_ms)} (czxid {self.czxid:#x})"

    @property
    def tag(self) -> str:
        """Four hex digits to tell histories apart on a screen. Equal identities have equal tags."""
        mixed = (self.czxid * 0x9E3779B1) ^ (self.ctime_ms * 0x85EBCA77)
        return f"{mixed & 0xFFFF:04x}"


class TopLevel(msgspec.Struct, frozen=True):
    """What the stat of `/` shows of the top-level znodes, whatever their ACLs are.

    `changed_at`: the zxid at which one was last created or deleted
    `changes`: how many were ever created or deleted
    """

    changed_at: int
    changes: int
    count: int

    def __str__(self) -> str:
        return f"{self.count} top-level znodes after {self.changes} changes, the last at zxid {self.changed_at:#x}"


BY_ADMIN_SERVER = "monitor@"
"""Begins the source of `srvr` if the AdminServer answered instead, because the server accepts no clients."""


MISMATCHES = "zk_digest_mismatches_count"
"""In `mntr`: after how many transactions the server's data did not have the leader's digest."""


class ServerFacts(msgspec.Struct, frozen=True, dict=True):
    """All facts about one server.

    `name`: its inventory name, otherwise `host:port`
    `known_as`: why it was asked
    `address`: its server address in the inventory; only set if its server line does not say where
        remote clients are served
    `top_level`: asked only if it does not show the identity of the ledger
    `session`: its id, taken from the id of a session that it opened. For clients, nothing else
        identifies a member of a static ensemble
    `new_mismatches`: by how much a new transaction has raised `MISMATCHES`; asked only if that is not 0
    `is_closed_here`: whether its client port has turned out to answer only over SSH, which the inventory does not say
    `is_recreated`: whether its container may be created again at any time. Only its disk tells what it then starts with
    `has_container`: whether the inventory says that it runs in a container or a pod
    `asked`: how the inventory wants it to run, as the public items of `traits.asked_by`
    `has_local_line`: whether its static configuration names it by an address that others cannot use, such as 0.0.0.0
    `how_to_reach`: what to do if zkprov cannot ask it; empty if it is asked at an address that the operator can name
    `listed_as`: the address of its server line, for a host or an address whose server does not say who it is.
        If the live configuration has no line for such a host, the address in the inventory
    `may_vote_unseen`: whether it gives zkprov no answer, but another host may reach its election port. Asked only before a start
    `backups`: those on its host. Asked only while there is no quorum
    `moved_data`: the folders to which a rebuild has moved data. Asked only if no server has any data in place
    """

    name: str
    client: HostPort | None
    known_as: tuple[str, ...] = ()
    expected_id: int | None = None
    admin: HostPort | None = None
    address: ServerAddress | None = None
    srvr: Fact[Srvr] = Fact("srvr")
    mntr: Fact[dict[str, str]] = Fact("mntr")
    conf: Fact[Conf] = Fact("conf")
    cons: Fact[tuple[ClientSession, ...]] = Fact("cons")
    zabstate: Fact[ZabState] = Fact("zabstate")
    leader: Fact[LeaderView] = Fact("leader")
    voting_view: Fact[tuple[int, ...]] = Fact("voting_view")
    hash: Fact[Digests] = Fact("hash")
    config: Fact[Members] = Fact("/zookeeper/config")
    identity: Fact[HistoryIdentity] = Fact("identity")
    top_level: Fact[TopLevel] = Fact("top level")
    ledger: Fact[LedgerEntries] = Fact("/zkprov")
    session: Fact[int] = Fact("session")
    disk: Fact[Disk] = Fact("disk")
    dependents: Fact[tuple[DependentState, ...]] = Fact("dependents")
    new_mismatches: Fact[int] = Fact("mismatches")
    is_recreated: bool = False
    has_local_line: bool = False
    is_closed_here: bool = False
    how_to_reach: str = ""
    has_container: bool = False
    listed_as: ServerAddress | None = None
    may_vote_unseen: bool = False
    backups: tuple[Backup, ...] = ()
    why_backups_unread: str = ""
    moved_data: tuple[str, ...] = ()
    asked: frozenset[tuple[str, str]] = frozenset()

    @property
    def why_ending(self) -> str:
        """See `Disk`. No quorum may count on such a server."""
        return self.disk.value.why_ending if self.disk.value else ""

    @property
    def pod_state(self) -> str:
        """Why no server runs in its pod, as Kubernetes reports it; empty if one runs, or if it is no pod."""
        disk = self.disk.value
        return disk.problems[0] if self.is_recreated and disk and not disk.active and disk.problems else ""

    @property
    def has_empty_disk(self) -> bool:
        """Whether the server is down, and its host has no data. That explains a missing `myid` too."""
        disk = self.disk.value
        if disk is None:
            # the volume of a missing pod or container may still have its data
            return self.is_port_closed and self.disk.outcome is FactOutcome.ABSENT and not self.has_container
        may_have_data = disk.has_data or disk.data_elsewhere or disk.server_elsewhere or disk.unexpected_problems
        return self.is_port_closed and not may_have_data

    @property
    def is_keeper(self) -> bool:
        """Whether ClickHouse Keeper has answered."""
        return self.srvr.outcome is FactOutcome.JUNK and self.srvr.detail == KEEPER

    @property
    def is_identity_hidden(self) -> bool:
        """Whether it has opened a session, but ACLs forbid reading each znode that could identify its history."""
        return self.identity.outcome is FactOutcome.DENIED and self.config.value is not None

    @property
    def is_from_connect(self) -> bool:
        """Whether the operator has named its address with `--connect`."""
        return "connect" in self.known_as

    @property
    def is_marked_absent(self) -> bool:
        return MARKED_ABSENT in self.known_as

    @property
    def is_gone_as_wanted(self) -> bool:
        """Whether the host is marked absent, and no server is seen there. Its machine may be switched off."""
        is_silent = self.srvr.outcome in (FactOutcome.REFUSED, FactOutcome.TIMEOUT, FactOutcome.NOT_ASKED)
        return self.is_marked_absent and is_silent and not self.has_process

    @cached_property
    def id(self) -> int | None:
        """The server's id: by zabstate, conf, its disk, mntr or a session.

        Otherwise the id that a configuration gives to its address.
        """
        if self._configured_id is not None:
            return self._configured_id
        if self.disk.value and self.disk.value.my_id is not None:
            return self.disk.value.my_id
        if self._mntr_id is not None:
            return self._mntr_id
        if self.session.value is not None:
            # a session has only one byte of the id, which a joiner may share with a member
            expected = self.expected_id
            fits = expected is not None and session_byte(expected) == session_byte(self.session.value)
            return expected if fits else self.session.value
        return self.expected_id

    @property
    def reported_id(self) -> int | None:
        """The id in the server's own answers. Unlike `id`, it ignores the disk and the expected id."""
        for server_id in (self._configured_id, self._mntr_id, self.session.value):
            if server_id is not None:
                return server_id
        return None

    @property
    def _configured_id(self) -> int | None:
        """The id by zabstate, otherwise by conf."""
        if self.zabstate.value:
            return self.zabstate.value.server_id
        return self.conf.value.server_id if self.conf.value else None

    @property
    def _mntr_id(self) -> int | None:
        text = (self.mntr.value or {}).get("zk_server_id", "")
        return int(text) if text.isdigit() else None

    @property
    def is_port_closed(self) -> bool:
        """Whether the connection to its client port was refused: nothing listens, or the host is unreachable."""
        return self.srvr.outcome is FactOutcome.REFUSED

    @property
    def accepts_no_clients(self) -> bool:
        """Whether it leads but accepts no clients: `leaderServes=no`, or `maxClientCnxns` is reached."""
        leads = self.srvr.value is not None and self.srvr.value.mode is Mode.LEADER
        return leads and self.srvr.source.startswith(BY_ADMIN_SERVER)

    @cached_property
    def serving(self) -> bool:
        """Whether it serves clients now: `srvr` shows its mode, or a session could be opened."""
        return (
            self.srvr.value is not None
            or self.config.value is not None
            or self.identity.outcome in (FactOutcome.OK, FactOutcome.ABSENT)
        )

    @cached_property
    def contradiction(self) -> Fact[Any] | None:
        """The answer by which a `serving` server does not serve; None if there is none.

        The answers of a survey are not from one moment, so a server may begin or cease to serve between them.
        """
        if not self.serving or self.srvr.source.startswith(BY_ADMIN_SERVER):
            return None
        at_client_port: tuple[Fact[Any], ...] = (self.srvr, self.mntr, self.conf, self.cons, self.config)
        for answer in at_client_port:
            if answer.outcome in (FactOutcome.NOT_SERVING, FactOutcome.REFUSED):
                return answer
        # only `zabstate` shows that the AdminServer is this server's
        has_lost_quorum = self.zabstate.value is not None and self.leader.outcome is FactOutcome.NOT_SERVING
        return self.leader if has_lost_quorum else None

    @cached_property
    def up(self) -> bool:
        """Whether a ZooKeeper server runs there, serving clients or not."""
        answered = {FactOutcome.OK, FactOutcome.NOT_SERVING, FactOutcome.CLOSED}
        return self.serving or self.srvr.outcome in answered or self.zabstate.value is not None

    @property
    def application(self) -> str:
        """The program that this server runs inside; empty if it has a process of its own, or is down."""
        return self.disk.application if self.up else ""

    @property
    def has_process(self) -> bool:
        """Whether its server answers, or its host shows that it runs. One that a leader rejects does not always answer."""
        return self.up or bool(self.disk.value and self.disk.value.active)

    @property
    def has_data(self) -> bool:
        """Whether its disk was read, and has data."""
        return self.disk.value is not None and self.disk.value.has_data

    @cached_property
    def lost_answers(self) -> tuple[Fact[Any], ...]:
        """The questions to a serving server that got no answer, although others to the same port did.

        A port that answers nothing at all is behind a firewall, or has reached `maxClientCnxns`.
        """
        at_client_port: list[Fact[Any]]
        at_client_port = [self.srvr, self.mntr, self.config, self.identity, self.ledger, self.dependents]
        release = Release.read(self.srvr.value.release) if self.srvr.value else None
        # before 3.5, `conf` has no members, so each answer looks incomplete
        if release is None or release.has_reconfig:
            at_client_port.append(self.conf)
        at_admin_server = (self.zabstate, self.leader, self.hash)
        asked: list[Fact[Any]] = []
        if self.serving and not self.srvr.source.startswith(BY_ADMIN_SERVER):
            asked += at_client_port
        if self.serving and any(fact.value is not None for fact in at_admin_server):
            asked += at_admin_server
        return tuple(fact for fact in asked if fact.is_lost)

    @property
    def has_no_listener(self) -> bool:
        """Whether its host has refused the connection to the client port. A refusal by the network shows nothing."""
        return self.is_port_closed and not self.srvr.has_no_route

    @property
    def is_behind_firewall(self) -> bool:
        """Whether its process runs, but the network has refused the connection to its client port."""
        return self.srvr.has_no_route and bool(self.disk.value and self.disk.value.active)

    @property
    def is_silent(self) -> bool:
        """Whether no server has answered, and no host has refused the connection."""
        return not self.up and (self.srvr.is_lost or self.srvr.has_no_route)

    @property
    def shows_no_life(self) -> bool:
        """Whether neither the server nor its host has answered, as if the machine were switched off."""
        unreached = (FactOutcome.TIMEOUT, FactOutcome.REFUSED, FactOutcome.NOT_ASKED)
        return self.is_silent and self.disk.outcome in unreached

    @property
    def may_hide_data(self) -> bool:
        """Whether the server does not serve, and nothing is known about its disk."""
        return not self.serving and self.disk.value is None and self.disk.outcome is not FactOutcome.ABSENT

    @property
    def is_disk_unanswered(self) -> bool:
        """Whether zkprov has tried in vain to read a host that is alive."""
        # a host that is shutting down or booting refuses SSH too
        is_alive = self.up or (self.has_no_listener and self.disk.outcome is not FactOutcome.REFUSED)
        return is_alive and self.disk.is_unanswered


class Reach(msgspec.Struct, frozen=True):
    """How one host sees the others.

    `names`: name → the addresses that it resolves to, in order
    `unresolved`: name → why it does not resolve
    `ports`: (host, port) → `open`, `refused` (nothing listens, but the network path is free), or
        why no answer came
    `ahead_s`: how far its clock is ahead of this machine's, in seconds
    `problem`: why there is no answer
    `was_asked`: False if zkprov has no way to ask it
    `firewall`: `ufw` or `firewalld`, if one is active there
    `peer_ports`, `client_port`: where other hosts connect to its server
    `is_new`: whether its server is to be started there
    `listens_everywhere`: whether its server has `quorumListenOnAllIPs`, or will get it
    """

    host: str
    names: dict[str, tuple[str, ...]] = {}
    unresolved: dict[str, str] = {}
    ports: dict[tuple[str, int], str] = {}
    ahead_s: float = 0.0
    problem: str = ""
    was_asked: bool = True
    firewall: str = ""
    is_root: bool = True
    peer_ports: tuple[tuple[str, int], ...] = ()
    client_port: tuple[str, int] | None = None
    is_new: bool = False
    listens_everywhere: bool = False


class SharedAddress(msgspec.Struct, frozen=True):
    """An address at which several servers answer, such as that of a load balancer.

    `name`: the inventory's name for it, otherwise `host:port`
    `asked`: the names of the servers behind it that the survey has also reached at addresses of their own
    `unreached`: the other servers behind it, with what a session has shown
    """

    name: str
    client: HostPort
    is_in_inventory: bool
    asked: tuple[str, ...]
    unreached: tuple[ServerFacts, ...]


class Survey(msgspec.Struct, frozen=True):
    """One look at all known servers at once.

    `began`: seconds since 1970 by this machine's clock. `took`: seconds.
    `dependents`: the systems whose state was read on each server, in the order of its answer.
    `shared`: the addresses that are several servers. Their mixed answers are not in `servers`.
    `resolved`: the host names that this machine has resolved for it, each with one of its IP addresses.
    `last_members`: the latest members in this machine's journal (`last_members`); read only if a host may hide data.
    `served_members`: the configurations of its runs that had a leader, the latest first; read only if no server serves.
    `signs_of_life`: name → why an unread server may be running. None unless the election ports were tried (`with_signs_of_life`).
    `expected_jvms`: only in the survey that a rebuild expects: name → the Java process that its server will have.
    `zones`: name → zone, for the hosts of the inventory that have one.
    """

    ensemble: str
    began: float
    took: float
    servers: tuple[ServerFacts, ...]
    format: int = 1
    dependents: tuple[Dependent, ...] = ()
    shared: tuple[SharedAddress, ...] = ()
    resolved: tuple[tuple[str, str], ...] = ()
    last_members: Members | None = None
    served_members: tuple[Members, ...] = ()
    signs_of_life: dict[str, str] | None = None
    expected_jvms: dict[str, Jvm] = {}
    zones: dict[str, str] = {}

    @property
    def from_connect(self) -> tuple[ServerFacts, ...]:
        """The servers at the addresses of `--connect`; none with an inventory."""
        return tuple(facts for facts in self.servers if facts.is_from_connect)

    def by_name(self, name: str) -> ServerFacts | None:
        return next((s for s in self.servers if s.name == name), None)

    def serves(self, name: str) -> bool:
        facts = self.by_name(name)
        return facts is not None and facts.serving

    def disk(self, name: str) -> Disk | None:
        """The disk of the server with this name; None if it was not read."""
        return next((s.disk.value for s in self.servers if s.name == name), None)
