"""What a survey finds on the disk of one server: its configuration, its history and its free space."""

from __future__ import annotations

import re

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.config.starting import StartProblem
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


READS_WITHIN_S = 0.5
"""Time after its start within which a server reads zoo.cfg. It may know what was written until then.

File times are not exact either.
"""


TOGETHER_S = 1.0
"""ZooKeeper writes a new dynamic configuration and zoo.cfg, one right after the other."""


class History(msgspec.Struct, frozen=True):
    """How far the history on a disk reaches. None means missing or not read.

    `accepted`, `current`: epochs
    `snapshots`, `logs`: zxids in the file names, ascending. A snapshot contains at least everything
        up to its zxid; a log begins with it
    `last`: last transaction of the newest log; only read if no server uses the disk
    `oldest_s`, `newest_s`: when the oldest and newest of these files were written, in seconds since
        1970 by the host's clock
    `snapshot_bytes`: size of the newest complete snapshot, unless it is compressed
    `started_empty`: whether a server has started here without data and without a vote, and has not joined since
    `was_read`: whether the folders were listed, even if nothing was found in them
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

    @property
    def end(self) -> int | None:
        """The last zxid that the disk is known to contain.

        A log that was not read counts with its first zxid.
        """
        known = [zxid for zxid in (self.last, *self.snapshots[-1:], *self.logs[-1:]) if zxid is not None]
        return max(known, default=None)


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


class FailedWrite(msgspec.Struct, frozen=True):
    """The last time that a server could not write its data for lack of disk space, from its log.

    `said`: the message in the log of the newest server on these files
    `ago_s`: seconds before the survey; −1 if the log has no time. On a full disk, the log itself
        stops too
    """

    said: str
    log: str
    ago_s: float


class ProcessFacts(msgspec.Struct, frozen=True):
    """The process of a running server.

    `id`: its number and its start, which tell it from every other process of the host
    `bytes_read`: from files and connections since its start; None if zkprov may not see that
    """

    id: str
    bytes_read: int | None = None


class Disk(msgspec.Struct, frozen=True):
    """One server's files.

    `acting`: the configuration that zoo.cfg names or contains
    `next`: the one in a `.next` file beside it
    `has_data`: whether `version-2` in dataDir or dataLogDir has any file
    `initialize`: whether the file exists that lets an empty server vote
    `settings`: zoo.cfg with only its harmless values; `withheld` has the others
    `active`: whether a server runs on these files; None if unknown
    `disk_id`: the mark that tells this disk from another (`disk_mark`); empty if there is none, or
        if the data that it stood for was wiped
    `data_marked`: whether the data has the mark too; until then, zkprov does not notice a wipe of
        the data alone
    `peers`: the servers that are connected to this one, by the sockets of its host
    `rooms`: disk space of dataDir and dataLogDir
    `flags`: settings on the command line of the running server; None if no server runs or its
        command line cannot be seen
    `wiped`: whether data that zkprov recorded here is gone, whatever has come since
    `stores`: the key and trust stores that zoo.cfg names
    `unit`: the systemd service of the running server, if there is one
    `unit_differs`: whether the inventory names another unit
    `is_myid_unusable`: whether myid cannot be read or has no server id, which `problems` also says
    `missing_zoo_cfg`: set if there is no zoo.cfg, to the text in `problems` that says so
    `server_elsewhere`: set if there is no zoo.cfg and a server runs on another file, which is
        `server_file`
    `data_elsewhere`: set if zoo.cfg has the data in other folders than the inventory. Both are
        texts that `problems` also has
    `config_writable`: whether the running server may create files beside zoo.cfg, where ZooKeeper
        keeps dynamic configurations; None if unknown
    `start_problems`: why a server does not start with these files
    `written_since`: whether zoo.cfg was written after the running server was started; None if
        unknown
    `written_by_server`: whether ZooKeeper itself wrote it last, together with a new configuration
    `process`: that of the running server; None if none runs or it cannot be seen
    `fence`: the run that has the host's fence; empty if none has, or if zkprov may not read it
    """

    my_id: int | None
    settings: dict[str, str]
    acting: ConfigOnDisk | None = None
    next: ConfigOnDisk | None = None
    has_data: bool = False
    initialize: bool = False
    active: bool | None = None
    disk_id: str = ""
    data_marked: bool = False
    problems: tuple[str, ...] = ()
    stores: Stores = Stores()
    unit: str = ""
    server_elsewhere: str = ""
    data_elsewhere: str = ""
    written_since: bool | None = None
    history: History = History()
    wiped: bool = False
    peers: tuple[Peer, ...] = ()
    rooms: tuple[DiskSpace, ...] = ()
    unwritten: FailedWrite | None = None
    flags: Flags | None = None
    start_problems: tuple[StartProblem, ...] = ()
    server_file: str = ""
    config_writable: bool | None = None
    written_by_server: bool = False
    process: ProcessFacts | None = None
    unit_differs: bool = False
    withheld: Withheld = msgspec.field(default_factory=Withheld)
    fence: str = ""
    missing_zoo_cfg: str = ""
    is_myid_unusable: bool = False

    @property
    def unexpected_problems(self) -> tuple[str, ...]:
        """`problems` without a zoo.cfg that is merely missing, as it is on every host that is not set up yet.

        A missing zoo.cfg is not left out if a server runs on another file.
        """
        return tuple(problem for problem in self.problems if problem != self.missing_zoo_cfg)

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
