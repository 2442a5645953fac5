"""What would start on a host now, and what would make that start fail."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

import msgspec

from zkprov.model.host.data_settings import DataSettings
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.volatile import VolatilePlace


class StartPart(StrEnum):
    """What an obstacle is about."""

    STARTER = "starter"
    """There is no unit with which zkprov may stop and start the server."""
    DEFINITION = "definition"
    """The Compose file or the unit of a container."""
    MASKED = "masked"
    FILES = "files"
    """A script, an agent or another file that the start needs."""
    JAVA = "java"
    JARS = "jars"
    RELEASE = "release"
    PORT = "port"
    SETTINGS = "settings"
    """An option of Java, or a setting of zoo.cfg, that the running server does not have."""
    LOGINS = "logins"
    """The JAAS file, or a keytab in it."""
    LOGIN_FLAGS = "login-flags"
    """The running server has a flag about logins that its next start lacks."""
    DATA = "data"
    """The server cannot read or write its files."""
    HISTORY = "history"
    """ZooKeeper would refuse the snapshots, logs or epochs, or load other data than the server has now."""
    DATA_LOSS = "data-loss"
    """The server would start, but its settings would delete znodes or keep clients from them."""
    TRIAL = "trial"
    """ZooKeeper itself has failed in a trial of the start."""
    UNANSWERED = "unanswered"
    """A check of the start was tried, and gave no result. It may have hidden any other obstacle."""


class Obstacle(msgspec.Struct, frozen=True):
    part: StartPart
    text: str


class ServerJar(msgspec.Struct, frozen=True):
    """ZooKeeper's own jar. `release`: by its name; empty if that has none."""

    path: str
    release: str = ""


class Listener(msgspec.Struct, frozen=True):
    """A listening socket. `own`: whether it belongs to the server. `program`: such as `nginx (pid 7)`; empty if unknown."""

    address: str
    port: int
    own: bool = False
    program: str = ""


class DataFaultKind(StrEnum):
    DAMAGED = "damaged"
    """A snapshot, a log or an epoch that every release refuses."""
    GAP = "gap"
    """Transactions are missing. Most releases then start with wrong data."""
    NO_SNAPSHOT = "no-snapshot"
    EMPTY_LOG = "empty-log"
    """The newest log has no bytes, and the server does not have it open."""
    TORN_LOG = "torn-log"
    """Likewise, but it has a part of its header. No release deletes it."""
    EMPTY = "empty"
    """A server runs, and has neither a snapshot nor a log."""
    LOST = "lost"
    """A folder of the running server, or the log that it writes, is gone."""
    MISPLACED = "misplaced"
    """The files are not in the folders that zoo.cfg names for them."""


class DataFault(msgspec.Struct, frozen=True):
    kind: DataFaultKind
    text: str


class DataFacts(msgspec.Struct, frozen=True):
    """What a start would find in the folders `version-2`.

    `faults`: in the order in which a start meets them. Some releases accept some kinds
    `folders`: those that exist
    `jumps`: the zxids before and after each change of the epoch in the logs that a start replays
    `largest`: at least the bytes of the largest transaction in those logs; None if not all were read
    `accepted`, `current`: the epochs; None if they were not read
    """

    faults: tuple[DataFault, ...] = ()
    folders: tuple[str, ...] = ()
    jumps: tuple[tuple[int, int], ...] = ()
    largest: int | None = None
    accepted: int | None = None
    current: int | None = None


class JavaLimits(msgspec.Struct, frozen=True):
    """The options that decide the heap. `memory_kb`: 0 if unknown."""

    next: tuple[str, ...]
    memory_kb: int = 0


class PassedTrial(msgspec.Struct, frozen=True):
    """`inputs`: a checksum of all that the trial has used on its host. `needs_kdc`: whether its result also depends on a KDC."""

    inputs: str
    needs_kdc: bool = False


class Supervision(msgspec.Struct, frozen=True):
    """Whether a server returns by itself. What is unknown counts as true.

    `unit`: empty if it has none. `restarts`: whether that unit starts it again after a crash.
    `restarts_after_updates`: whether needrestart is known to restart the running server by itself.
    """

    unit: str = ""
    starts_at_boot: bool = True
    restarts: bool = True
    restarts_after_updates: bool = False


class StartFacts(msgspec.Struct, frozen=True):
    """The next start of one server, as read from its unit or start command.

    `unknown`: what could not be determined, each with its reason
    `java`: the path of the Java that exists; empty if it is missing or unknown
    `java_major`: its version; 0 if unknown
    `jars`: the jar that would start; several if Java may take any of them
    `same_jar`: whether the running server has that file open
    `listeners`: those of the host; none if no server is seen to run
    `outdated_drop_in`: whether the drop-in of `zkprov adopt` has a command line, or no longer suits the unit
    `replaced_jars`: the operator's jars that have changed beneath the mounts of that drop-in
    `has_own_network`: whether it starts in a new network namespace, in which no other program has its ports
    `recreation`: as in `Disk`, and also for a host without any files; None if it was not read, or there is no container
    `limits`: None unless they differ from those of a running server; otherwise `unchanged_limits` has them
    `sync_limit_ms`: tickTime × syncLimit in zoo.cfg; 0 if it was not read
    `learner`: as in `LoginFiles`
    `ports`: the settings and system properties that will decide its ports; None if they were not read
    `jvm`: its flags, with their secrets hidden; None if a server runs, or if some are unknown
    `flags`: those of the running server and of its unit's next start, with their secrets hidden; None if either is unknown
    `passed`: None unless a trial has just passed
    """

    obstacles: tuple[Obstacle, ...] = ()
    unknown: tuple[str, ...] = ()
    java: str = ""
    java_major: int = 0
    jars: tuple[ServerJar, ...] = ()
    same_jar: bool = False
    listeners: tuple[Listener, ...] = ()
    outdated_drop_in: bool = False
    has_own_network: bool = False
    recreation: Recreation | None = None
    data: DataFacts = DataFacts()
    settings: DataSettings = DataSettings()
    limits: JavaLimits | None = None
    sync_limit_ms: int = 0
    learner: str = ""
    ports: Mapping[str, str] | None = None
    passed: PassedTrial | None = None
    volatile: tuple[VolatilePlace, ...] = ()
    jvm: Jvm | None = None
    flags: tuple[tuple[str, ...], tuple[str, ...]] | None = None
    unchanged_limits: JavaLimits | None = None
    supervision: Supervision = Supervision()
    replaced_jars: tuple[str, ...] = ()


class StartChange(msgspec.Struct, frozen=True):
    """What a step changes between the stop and the start.

    `release`: the release to which it switches; empty if it keeps the release
    `as_before_adoption`: whether it removes or replaces the drop-in of `zkprov adopt`
    `gets_drop_in`: whether it then writes such a drop-in
    `files`: the name and the text of each file that it writes; `unit` is zkprov's own unit
    `lines`: those that it then sets in zoo.cfg
    `is_new`: whether the server has no files and no data yet
    `is_routine`: whether no stop depends on the answer. The trial of an earlier command is then proof enough
    `is_tried`: False to start no Java. A routine look then still makes each check that only reads. Any other
        reading then wants only the facts, such as the release
    """

    release: str = ""
    as_before_adoption: bool = False
    gets_drop_in: bool = False
    files: tuple[tuple[str, str], ...] = ()
    lines: tuple[str, ...] = ()
    is_new: bool = False
    is_routine: bool = False
    is_tried: bool = True

    def __repr__(self) -> str:
        """Without the texts, which have secrets."""
        return f"StartChange({self.release!r}, {list(dict(self.files))})"


UNCHANGED = StartChange()
UNTRIED = StartChange(is_tried=False)
ROUTINE = StartChange(is_routine=True)
READ_ONLY = StartChange(is_routine=True, is_tried=False)
