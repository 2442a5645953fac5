"""An ensemble that lost its quorum for good: what is left or lost, and which server starts it again."""

from __future__ import annotations

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.host.backup import Backup, DataExtent
from zkprov.model.repair.backup_content import BackupContent
from zkprov.model.suggestion import Command, Verb
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.text.durations import utc


class Survivor(msgspec.Struct, frozen=True):
    """A server whose disk has data. `members`: the newest configuration there, committed or not."""

    id: int
    host: str
    members: Members
    reached: DataExtent

    def __str__(self) -> str:
        last = f", last written {utc(self.reached.last_ms)}" if self.reached.last_ms else ""
        epoch = "no epoch" if self.reached.current is None else f"epoch {self.reached.current}"
        return f"{self.host}: {epoch}, up to {self.reached.zxid:#x}{last}, {self.members.config_text}"


class LostVoter(msgspec.Struct, frozen=True):
    """A server without data that could be used.

    `fate`: `wiped` (its host answers, its disk is empty) or `destroyed`
    `why`: the operator's reason
    `host`: its name in the inventory, otherwise its address
    """

    server: Server
    host: str
    fate: str
    why: str

    def __str__(self) -> str:
        return f"{self.host}: {self.fate}: {self.why}"


class TakenSettings(msgspec.Struct, frozen=True):
    """What a rebuilt server keeps, or takes from the members or with its data, because the inventory does not say it.

    `hidden_settings`, `hidden_flags`: the names of those whose values may be secret, and are not stored
    """

    settings: dict[str, str] = {}
    jvm_flags: tuple[str, ...] = ()
    heap: str = ""
    hidden_settings: tuple[str, ...] = ()
    hidden_flags: tuple[str, ...] = ()


class Restore(msgspec.Struct, frozen=True):
    """What a recovery needs to know if its data comes from a backup.

    `backup`: the part of the backup that has the data
    `folder`: where that part is on this machine; empty if it is on its host
    `served`: whether the ensemble served when the restore was planned
    `epoch`: the highest epoch that was seen anywhere
    `cleared`: the servers that keep no data in place, each with its host
    `retired`: the removed servers in today's ledger; None if it could not be read
    `taken`: what the first server takes from the members, if it has no files of its own
    `on_disks`: the configurations that the servers had when the restore was planned
    `unrelated`: the servers of other ensembles that ran then
    `fence`: the name in its fences. A plan has one only if it replaces an unfinished restore, whose fences it keeps
    `emptied`: host → the label with which a replaced restore has moved its data aside
    `could_start`: whether the ensemble was only down when the restore was planned
    `is_drill`: whether a test ensemble gets the backup of another one, whose servers must not be asked
    """

    backup: Backup
    folder: str
    served: bool
    epoch: int
    cleared: tuple[tuple[str, Server], ...]
    retired: tuple[Retired, ...] | None
    taken: TakenSettings = msgspec.field(default_factory=TakenSettings)
    on_disks: tuple[Members, ...] = ()
    unrelated: tuple[str, ...] = ()
    fence: str = ""
    emptied: dict[str, str] = {}
    could_start: bool = False
    is_drill: bool = False

    @property
    def needs_name(self) -> bool:
        """Whether `--yes` needs the name of the backup, because the ensemble can do without a restore."""
        return self.served or self.could_start


class Recovery(msgspec.Struct, frozen=True):
    """What `recover` or `backup restore` does.

    `base`: the highest configuration known
    `founder`: line of the first server, which starts alone in the new configuration
    `survivors`: the best one first, on whose host the first server starts with a copy of its data.
        The disks of all survivors are moved aside
    `hosts`: the inventory hosts with something to move aside
    `others`: the servers that join again empty, in order
    `release`: the one that the first server ran last, and keeps; empty if unknown
    `restore`: set if the data comes from a backup. Then there are no survivors
    `for_data`: the former settings that the first server keeps, because its data may need them
    `setups`: host → what its server had besides the inventory's values, and keeps
    `fence`: the name in the fences of a recovery whose first server has changed; otherwise empty
    `dead_others`: host → why it is given up, for unread hosts that no known configuration names
    `given_up`: the ledger's entries for the removed servers that the operator has confirmed as lost
    `copies`: the lines of the plan's table
    `weakens`: those of `notes` that say which protection its servers lose
    """

    ensemble: str
    base: Members
    founder: Server
    host: str
    survivors: tuple[Survivor, ...]
    gone: tuple[LostVoter, ...]
    hosts: tuple[str, ...]
    others: tuple[str, ...]
    proof: str = ""
    notes: tuple[str, ...] = ()
    format: int = 1
    release: str = ""
    restore: Restore | None = None
    for_data: TakenSettings = msgspec.field(default_factory=TakenSettings)
    setups: dict[str, TakenSettings] = {}
    fence: str = ""
    dead_others: dict[str, str] = {}
    copies: tuple[str, ...] = ()
    given_up: tuple[Retired, ...] = ()
    weakens: tuple[str, ...] = ()

    @property
    def restored_from(self) -> Restore:
        """`restore`, for code that only handles restores."""
        if self.restore is None:
            raise AssertionError(self)
        return self.restore

    @property
    def noun(self) -> str:
        """What messages call it."""
        return "restore" if self.restore else "recovery"

    @property
    def command(self) -> Command:
        """The command that continues it."""
        return Verb.BACKUP_RESTORE.command(self.restore.backup.name) if self.restore else Verb.RECOVER.command()

    @property
    def run(self) -> str:
        """The name in each host's fence. It contains the first server's host.

        So if two operators choose different first servers, their recoveries block each other
        instead of running side by side.
        """
        if self.restore:
            return self.restore.fence or f"{RESTORE_FENCE}{self.host}"
        return self.fence or f"{FENCE}{self.host}"


FENCE = "recover-"
"""Begins the fence of a recovery. The host of the first server follows."""
RESTORE_FENCE = "restore-"
UNFINISHED = "recovery"
"""The kind of the journal's document for a recovery that has begun. Its key is the ensemble."""
ADDITIONS = "rebuilt"
"""The same for one that only has to add the other servers."""
ADDING = 2
"""The head of a rebuild's run in the journal once its first server serves."""


def needs_sending(restore: BackupContent | Restore, first: str) -> bool:
    """Whether the backup must be copied to the host `first`, because it is elsewhere."""
    return bool(restore.folder) or restore.backup.host != first
