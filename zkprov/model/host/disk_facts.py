"""What a survey finds on the disk of one server: its configuration, its history and its free space."""

from __future__ import annotations

import re
from enum import StrEnum
from typing import NamedTuple

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.config.starting import StartProblem
from zkprov.model.container.project import ComposeProject, MemberVariables
from zkprov.model.disclosure import Withheld
from zkprov.model.host.certificates import Stores

CONTROL = "/var/lib/zkprov"
"""Folder of the control folders on hosts. `<host>/run` is the fence, and `<host>/disabled` keeps a server from starting."""


def run_in_fence(text: str) -> str:
    """The id of the run in the text of a fence; empty if the text has none. An id may contain a host name."""
    match = re.match(r"(\w[\w.-]{0,79})(?: |\Z)", text, re.ASCII)
    return match[1] if match else ""


class ConfigOnDisk(msgspec.Struct, frozen=True):
    """A configuration found in a file. `source` names file and line, such as `zk1/zoo.cfg:9`.

    `written`: the configuration as the file has it, if `members` has a corrected address for the
    server's own line (`own_line`).
    """

    members: Members
    source: str
    written: Members | None = None

    @property
    def as_written(self) -> Members:
        return self.written or self.members


CONFIG_READ_WINDOW_S = 0.5
"""A server reads zoo.cfg within this time after its start. So it may have read a change that was made that late.

File times are not exact either.
"""


MAX_GAP_BETWEEN_CONFIG_WRITES_S = 1.0
"""Two files that are written within this time count as written together.

ZooKeeper writes a new dynamic configuration and zoo.cfg, one right after the other.
"""


COMMITTED_AFTER_S = 60
"""By how much `History.committed` is older than `last`. `remote/files/history.py` has the same value."""


class Extent(NamedTuple):
    """The epoch and the last zxid on a disk. An election compares them in this order."""

    epoch: int = 0
    zxid: int = 0

    def wins_only_by_epoch(self, other: Extent) -> bool:
        """Whether it has a later epoch than `other`, but fewer transactions."""
        return self.epoch > other.epoch and self.zxid < other.zxid


class History(msgspec.Struct, frozen=True):
    """How far the history on a disk reaches. None means missing or not read.

    `accepted`, `current`: epochs
    `snapshots`, `logs`: zxids in the file names, ascending. A snapshot contains at least everything
        up to its zxid; a log begins with it
    `last`: last transaction of the newest log; only read if no server uses the disk
    `oldest_s`, `newest_s`: when the oldest and newest of these files were written, in seconds since
        1970 by the host's clock. Without a snapshot, `oldest_s` is when the leader made the first transaction
    `snapshot_bytes`: size of the newest complete snapshot, unless it is compressed
    `log_bytes`: the length of the newest log, without its padding; None without a readable log, and in a pod
    `started_empty`: whether a server has started here without data and without a vote, and has not joined since
    `was_read`: whether the folders were listed, even if nothing was found in them
    `began_in_process`: whether the server that runs now found no data here at its start
    `doubt`: why a start may not load all of the data, in words; read like `last`
    `is_damaged`: whether a check of all data has confirmed that doubt
    `last_s`: when the transaction `last` was made, by its leader's clock
    `committed`: a transaction that is so much older than `last` that it was committed
    `epoch_s`: when the epoch `current` began here, by the host's clock
    `loaded_s`: when the server that runs now was started
    `jumps`: see `DataExtent`; only after a check of all data
    """

    accepted: int | None = None
    current: int | None = None
    snapshots: tuple[int, ...] = ()
    logs: tuple[int, ...] = ()
    last: int | None = None
    oldest_s: float | None = None
    newest_s: float | None = None
    snapshot_bytes: int | None = None
    started_empty: bool = False
    was_read: bool = False
    began_in_process: bool = False
    log_bytes: int | None = 0
    doubt: str = ""
    is_damaged: bool = False
    last_s: float | None = None
    committed: int | None = None
    epoch_s: float | None = None
    loaded_s: float | None = None
    jumps: tuple[tuple[int, int], ...] = ()

    @property
    def end(self) -> int | None:
        """The last zxid that the disk is known to contain.

        A log that was not read counts with its first zxid.
        """
        known = [
            zxid for zxid in (self.last, self.committed, *self.snapshots[-1:], *self.logs[-1:]) if zxid is not None
        ]
        return max(known, default=None)

    @property
    def extent(self) -> Extent:
        return Extent(epoch=self.current or 0, zxid=self.end or 0)


class Peer(msgspec.Struct, frozen=True):
    """A server that is connected to the quorum or election port.

    `port`: where it listens for other servers; 0 if unknown.
    """

    address: str
    port: int = 0


class DiskSpace(msgspec.Struct, frozen=True):
    """Disk space at `path`: bytes free for unprivileged users, and bytes in total."""

    path: str
    free: int
    size: int


class FullDiskWrite(msgspec.Struct, frozen=True):
    """The last time that a server could not write its data for lack of disk space, from its log.

    `said`: the message in the log of the newest server on these files
    `ago_s`: seconds before the survey; −1 if the log has no time. On a full disk, the log itself
        stops too
    """

    said: str
    log: str
    ago_s: float


class Sockets(msgspec.Struct, frozen=True):
    """The TCP ports of a process.

    `connected`: the remote ports of the connections that it has opened
    `connecting`: the remote ports from which it waits for a first answer
    """

    listening: tuple[int, ...] = ()
    connected: tuple[int, ...] = ()
    connecting: tuple[int, ...] = ()


class ProcessFacts(msgspec.Struct, frozen=True):
    """The process of a running server.

    `id`: its number and its start, which tell it from every other process of the host
    `bytes_read`: from files and connections since its start; None if zkprov may not see that
    `sockets`: None if zkprov may not see them, or if the server has many clients
    """

    id: str
    bytes_read: int | None = None
    sockets: Sockets | None = None

    @property
    def pid(self) -> int:
        """0 if `id` has no number."""
        number = self.id.partition("@")[0]
        return int(number) if number.isdecimal() else 0


class RemovalObstacle(msgspec.Struct, frozen=True):
    """Why a server could not be stopped for good, or its folders could not be moved aside."""

    what: str
    remedy: str


class StartEvidence(StrEnum):
    """How zkprov knows what a new container starts with. The strongest comes first."""

    UNCHANGED = "unchanged"
    HARMLESS_CHANGE = "harmless-change"
    PREDICTED = "predicted"
    OTHER_POD = "other-pod"
    ASSUMED = "assumed"

    @property
    def text(self) -> str:
        return {
            self.UNCHANGED: "nothing has changed since their start",
            self.HARMLESS_CHANGE: "no change since their start can affect the members",
            self.PREDICTED: "predicted from their definition",
            self.OTHER_POD: "another pod has started from their definition",
            self.ASSUMED: "assumed, because only the number of servers or a tag has changed",
        }[self]


class Recreation(msgspec.Struct, frozen=True):
    """What a server starts with in a new container, made from the present Compose file, unit or pod template."""

    source: str
    """What defines the container, such as `/srv/zk/compose.yml` or `statefulset/zk`."""
    config: ConfigOnDisk | None = None
    """Its configuration, without members for a standalone server; None if unknown."""
    why_unknown: str = ""
    """Why `config` is None, or rests on another pod or on an assumption, in words."""
    my_id: int | None = None
    settings: dict[str, str] = {}
    """The settings of its zoo.cfg, with only their harmless values."""
    keeps_config: bool = False
    """Whether it finds the files that ZooKeeper wrote at the last `reconfig`."""
    keeps_data: bool = True
    """Whether it finds the present data."""
    image: str = ""
    running_image: str = ""
    """The image of the present container; empty if there is none."""
    is_outdated: bool = False
    """Whether the present container was made from another definition."""
    revision: str = ""
    """Identifies the present definition, and changes with it. It has no secret. Empty if unknown."""
    is_on_restart: bool = False
    """Whether a restart by zkprov creates the container again, as it always does for a pod."""
    zoo_cfg: str = ""
    """Where its host has its zoo.cfg; empty if no mount leads there."""
    kept_folders: tuple[str, ...] = ()
    """The folders of its host in which it finds what the former container wrote."""
    has_new_config_mount: bool = False
    """Whether a mount keeps its zoo.cfg that the present container lacks. `keeps_config` is false until that is replaced."""
    rewrites_config: bool = False
    """Whether its image writes zoo.cfg at every start, so that no mount can keep a `reconfig`."""
    to_keep_config: tuple[str, ...] = ()
    """The lines that `source` needs for `keeps_config`, if there are any."""
    published: dict[int, int] | None = None
    """Port in it → port on its host; None if the other servers reach its ports directly."""
    why_unreachable: str = ""
    """Why zkprov would not find the server at its client port after a start; empty if it would."""
    project: ComposeProject | None = None
    """None unless Compose creates it."""
    variables: MemberVariables | None = None
    """None unless its image writes its members from a variable."""
    removal_obstacles: tuple[RemovalObstacle, ...] = ()
    has_more_settings: bool = False
    """Whether its zoo.cfg may have settings that `settings` lacks."""
    evidence: StartEvidence = StartEvidence.PREDICTED
    if_unknown: str = "write the members into a variable of the image, or into a mounted zoo.cfg; let zkprov read them"
    """What the operator can do if `config` is None."""
    awaited: str = ""
    """The new pod whose start will tell `config`; empty if waiting does not help."""
    is_contradicted: bool = False
    """Whether `config` is None because the definition does not give the pods the members that it should."""
    why_not_created: str = ""
    """Why no new container would be created now, if the present one ended; empty if one would."""
    flags: dict[str, str] | None = None
    """The system properties that its definition sets with Java flags, with only their harmless values; None if unknown."""


class Disk(msgspec.Struct, frozen=True):
    """One server's files."""

    my_id: int | None
    """The server id in the file myid."""
    settings: dict[str, str]
    """zoo.cfg with only its harmless values; `withheld` has the others."""
    start_config: ConfigOnDisk | None = None
    """The configuration that zoo.cfg names or contains."""
    next: ConfigOnDisk | None = None
    """The configuration in a `.next` file beside that of `start_config`."""
    has_data: bool = False
    """Whether `version-2` in dataDir or dataLogDir has any file."""
    initialize: bool = False
    """Whether the file exists that lets an empty server vote."""
    active: bool | None = None
    """Whether a server runs on these files; None if unknown."""
    disk_id: str = ""
    """The mark that tells this disk from another (`disk_mark`).

    Empty if there is none, or if the data that it stood for was wiped.
    """
    data_marked: bool = False
    """Whether the data has the mark too; until then, zkprov does not notice a wipe of the data alone."""
    problems: tuple[str, ...] = ()
    """What is wrong with these files, in words."""
    stores: Stores = Stores()
    """The key and trust stores that zoo.cfg names."""
    unit: str = ""
    """The systemd service of the running server, if there is one."""
    server_elsewhere: str = ""
    """A text from `problems`, if there is no zoo.cfg and a server runs on another file; otherwise empty."""
    data_elsewhere: str = ""
    """A text from `problems`, if zoo.cfg has the data in other folders than the inventory; otherwise empty."""
    written_since: bool | None = None
    """Whether zoo.cfg was written after the running server was started; None if unknown."""
    history: History = History()
    """How far the data reaches."""
    wiped: bool = False
    """Whether data that zkprov recorded here is gone, whatever has come since."""
    peers: tuple[Peer, ...] = ()
    """The servers that are connected to this one, by the sockets of its host."""
    spaces: tuple[DiskSpace, ...] = ()
    """Disk space of dataDir and dataLogDir."""
    unwritten: FullDiskWrite | None = None
    """The server's last write that failed for lack of disk space."""
    flags: Flags | None = None
    """Settings on the command line of the running server; None if no server runs or its command line cannot be seen."""
    start_problems: tuple[StartProblem, ...] = ()
    """Why a server does not start with these files."""
    server_file: str = ""
    """The file that the server of `server_elsewhere` runs on."""
    config_writable: bool | None = None
    """Whether the running server may create files beside zoo.cfg, where ZooKeeper keeps dynamic configurations.

    None if unknown.
    """
    written_by_server: bool = False
    """Whether ZooKeeper itself wrote zoo.cfg last, together with a new configuration."""
    process: ProcessFacts | None = None
    """The process of the running server; None if none runs or it cannot be seen."""
    unit_differs: bool = False
    """Whether the inventory names another unit."""
    withheld: Withheld = msgspec.field(default_factory=Withheld)
    """The values of zoo.cfg that `settings` leaves out."""
    fence: str = ""
    """The run that has the host's fence; empty if none has, or if zkprov may not read it."""
    missing_zoo_cfg: str = ""
    """Set if there is no zoo.cfg, to the text in `problems` that says so."""
    is_myid_unusable: bool = False
    """Whether myid cannot be read or has no server id, which `problems` also says."""
    why_ending: str = ""
    """Why the running server is about to be stopped by what manages it, in words; empty if it is not."""
    recreation: Recreation | None = None
    """What the server starts with once its container is created again; None if it has no container."""
    published: dict[int, int] | None = None
    """Port of the server → port on its host; None if the other servers reach its ports directly."""
    needs_discovery: bool = False
    """Whether the inventory does not describe the server's container, or another one."""
    planned_stores: Stores = Stores()
    """The key and trust stores as a zoo.cfg from the inventory would open them."""
    superseded: ConfigOnDisk | None = None
    """The newest dynamic configuration beside a static zoo.cfg, which another program may have overwritten."""
    config_space: DiskSpace | None = None
    """Disk space of the folder of zoo.cfg, in which ZooKeeper stores each new configuration."""
    without_inodes: tuple[str, ...] = ()
    """The folders of data and configuration whose disks have no free inodes."""

    @property
    def unexpected_problems(self) -> tuple[str, ...]:
        """`problems` without a zoo.cfg that is merely missing, as it is on every host that is not set up yet.

        A missing zoo.cfg is not left out if a server runs on another file.
        """
        return tuple(problem for problem in self.problems if problem != self.missing_zoo_cfg)

    @property
    def has_unreadable_members(self) -> bool:
        """Whether zoo.cfg was read, but its server lines or its dynamic file are broken or missing."""
        return bool(self.settings) and self.start_config is None

    def with_server_elsewhere(self, server_file: str, description: str) -> Disk:
        """The disk with the finding that a server runs on `server_file`. Unchanged unless zoo.cfg is missing.

        `description`: the finding in words, which are added to the problem of the missing zoo.cfg
        """
        if not self.missing_zoo_cfg:
            return self
        elsewhere = f"{self.missing_zoo_cfg}, and {description}"
        problems = tuple(elsewhere if problem == self.missing_zoo_cfg else problem for problem in self.problems)
        return msgspec.structs.replace(self, problems=problems, server_elsewhere=elsewhere, server_file=server_file)

    @property
    def unit_to_advise(self) -> str:
        """The unit that zkprov may advise to stop; empty if the inventory names another one.

        The name comes from the server's control group, which its user may have named after any service.
        """
        return "" if self.unit_differs else self.unit

    @property
    def real_settings(self) -> dict[str, str]:
        """zoo.cfg with all its values. Print them only through `public_value`."""
        return {**self.settings, **self.withheld.revealed()}

    @property
    def effective(self) -> dict[str, str]:
        """The settings that the server uses: its flags, overridden by zoo.cfg."""
        return {**(self.flags.settings if self.flags else {}), **self.settings}

    @property
    def autocreate(self) -> bool:
        """Whether an empty server may vote without an `initialize` file (`db.autocreate`).

        The default is true. 3.5 ignores the setting.
        """
        return self.settings.get("db.autocreate", "true").strip().lower() != "false"

    @property
    def oracle(self) -> bool:
        """Whether an oracle file may let the server lead as one of two voters (from 3.8)."""
        return bool(self.settings.get("oraclePath"))

    @property
    def reconfig_enabled(self) -> bool:
        return self.settings.get("reconfigEnabled", "false").strip().lower() == "true"


def is_blank(disk: Disk) -> bool:
    """Whether the disk has no transaction. An epoch is no data, and neither is the `snapshot.0` of an empty server."""
    history = disk.history
    is_known = history != History()
    return not disk.has_data or (is_known and not history.logs and not history.end)
