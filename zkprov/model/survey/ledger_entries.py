"""What zkprov keeps in the ensemble, below `/zkprov`, as one server shows it."""

from __future__ import annotations

import re

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.cluster.server_ids import HIGHEST_ID, id_in
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step
from zkprov.model.text.shell import is_plain_path, shell_command


class LedgerMember(msgspec.Struct, frozen=True):
    """The entry `/zkprov/members/<id>` of a voter.

    `since_ms`: when the entry was created
    `disk`: the mark of the voter's disk
    `confirmed`: the last configuration version seen on this disk
    `seasoned`: whether the voter is no newcomer on this disk, whatever its age
    `season_s`: its newcomer period in seconds
    `is_successor`: whether its host was added after the clients were last moved, so that their connect strings may lack it
    `zone`: that of its host at the last change, because an inventory may drop the host
    """

    since_ms: int
    disk: str = ""
    confirmed: int = 0
    seasoned: bool = False
    season_s: float = 900.0
    is_successor: bool = False
    zone: str = ""


SET_ASIDE = "set aside"
LEFT_BEHIND = "left behind"
"""What zkprov did with the disk of a removed server: moved its data aside, or left it untouched."""


GONE = frozenset({"wiped", "destroyed"})
"""What an operator can confirm about the disk of a removed server. Only then may its id be used again.

A disk with any other fate may still vote.
"""


RECOVERED = "recovered-"
"""Begins the label of the folders that a recovery or restore has moved aside."""


ASIDE = "zkprov-aside."
"""Prefix of a folder within a mount point, for its former content. A mount point itself cannot be moved."""


class Retired(msgspec.Struct, frozen=True):
    """The entry `/zkprov/retired/<id>` of a removed server.

    `fate`: `set aside` or `left behind`; `destroyed` or `wiped` once an operator has confirmed it.
    """

    id: int
    host: str
    client: HostPort | None
    since_ms: int
    where: str = ""
    fate: str = SET_ASIDE
    last_list: Members | None = None
    reason: str = ""

    @property
    def label(self) -> str:
        """The end of the name that `remove-node` or `recover` gave the folder in `where`; empty if it has no such end."""
        labels = re.findall(rf"\.((?:retired-{self.id}|recovered)-[\w-]{{1,40}})(?=/|\Z)", self.where, re.ASCII)
        return labels[-1] if labels else ""

    @property
    def is_confirmed_gone(self) -> bool:
        """Whether its disk is recorded as wiped or destroyed, so that it cannot vote any more."""
        return self.fate in GONE

    @property
    def was_cleared_by_recovery(self) -> bool:
        """Whether a recovery or a restore has moved its data aside, and has recorded its disk as gone."""
        return self.is_confirmed_gone and self.label.startswith(RECOVERED)

    @property
    def is_of_rebuild(self) -> bool:
        """Whether a recovery or a restore has written this entry. They begin its reason with their name."""
        return self.reason.startswith(("recover: ", "restore: "))

    @property
    def flaw(self) -> str:
        """Why no zkprov can have written this entry; empty if one can."""
        if not 0 <= self.id <= HIGHEST_ID:
            return "its id is not a server id"
        if not _WRITTEN_HOST.fullmatch(self.host):
            return "its host is not a host name"
        if self.fate not in (SET_ASIDE, LEFT_BEHIND, *GONE):
            return "its fate is unknown"
        if self.where and not (is_plain_path(self.where) and self.label):
            return "it names a folder to which zkprov moves no data"
        return ""


_WRITTEN_HOST = re.compile(r"[^\s,;{}|]{1,300}")
"""A host of the inventory, or an address of a server line, perhaps with its port."""


FIRST_ENTRY = "/zkprov/ensemble"
"""Deleting it does not help: without it, zkprov neither uses the other entries nor writes a new ledger over them."""
_NEW_FIRST_ENTRY = FIRST_ENTRY + """ '{"format":1,"uuid":"any-new-uuid"}'"""
HOW_TO_CREATE_FIRST_ENTRY = f"{FIRST_ENTRY} is missing; write it with zkCli.sh: create {_NEW_FIRST_ENTRY}"


def suggest_clearing(path: str) -> Suggestion:
    """What to do about a znode of the ledger that cannot be used."""
    if path == FIRST_ENTRY:
        return manual_step(f"if zkprov did not write it, replace it with zkCli.sh: set {_NEW_FIRST_ENTRY}")
    parent, _, name = path.rpartition("/")
    if parent == "/zkprov/retired" and name == str(id_in(name)):
        command = Verb.RETIRED_CLEAR.command(name)
        return Suggestion(command, "deletes the invalid entry")
    return manual_step(f"if zkprov did not write it, {how_to_delete_manually(path)}")


def how_to_clear(path: str) -> str:
    """`suggest_clearing` as the end of a sentence."""
    return suggest_clearing(path).line()


def how_to_delete_manually(path: str) -> str:
    return "delete it with zkCli.sh: " + shell_command("deleteall {}", path)


class Absent(msgspec.Struct, frozen=True):
    """Voters that did not serve when the ledger was created, and the zxid at that time."""

    ids: tuple[int, ...] = ()
    zxid: int = 0


class MovedBrokers(msgspec.Struct, frozen=True):
    """The entry `/zkprov/brokers`: the Kafka brokers that must restart after the repair of a split.

    `zxid`, `since_ms`: when it was written
    """

    brokers: tuple[RegisteredBroker, ...] = ()
    zxid: int = 0
    since_ms: int = 0


OPEN_RUN = re.compile(
    r'\{"run":"([\w-]{1,40})","state":"(?:running|stopped)","head":(\d{1,4}),(?:"attempt":\d+,"who":"([^"\\]+)")?'
)
"""How `/zkprov/run` begins while its run can be resumed or aborted."""
ENDED_RUN = re.compile(r'\{"run":"([\w-]{1,40})","state":"(done|undone|aborted)","head":\d{1,4},"attempt":(\d{1,6}),')


_HOLDER = re.compile(r".* run (\S+)")


def lock_holder_name(who: str, run: str) -> str:
    """The content of a run's lock."""
    return f"{who} run {run}"


class EndedRun(msgspec.Struct, frozen=True):
    """A run that has ended, and the number of its last attempt."""

    run: str
    attempt: int
    is_done: bool = False


class OpenRun(msgspec.Struct, frozen=True):
    """A run that can be resumed or aborted.

    `step`: the number of the step that it was at
    `who`: who ran it last; empty if that is unknown
    `running`: whether it has its lock, so it continues or was killed in the last seconds
    """

    run: str
    step: int
    who: str = ""
    running: bool = False

    def __str__(self) -> str:
        by = f" by {self.who}" if self.who else ""
        return f"run {self.run}{by} is unfinished"

    @property
    def suggestions(self) -> Suggestions:
        """The commands that end it."""
        if self.running:
            return (
                Verb.STATUS.suggest(purpose="shows whether it is still running"),
                Verb.RESUME.suggest(purpose="if it was killed"),
            )
        return Verb.RESUME.suggest(purpose="continues it"), Verb.ABORT.suggest(purpose="ends it instead")


class LedgerEntries(msgspec.Struct, frozen=True):
    """The content of `/zkprov`, read through one server.

    `now_ms`: the ensemble's clock at that time, or the best estimate
    `run`: the beginning of `/zkprov/run`, as a printable line; `run_data`: all its bytes, unchecked
    `founding`: whether `bootstrap` has not ended, and no client has data in the ensemble
    `open`: the znodes that any client can change; None if their ACLs could not be read
    `invalid`: the znodes with entries that no zkprov can have written; nothing of their content is used
    """

    uuid: str = ""
    members: dict[int, LedgerMember] = {}
    retired: tuple[Retired, ...] = ()
    paused: str = ""
    lock_holder: str = ""
    run: str = ""
    now_ms: int = 0
    founding: bool = False
    open: tuple[str, ...] | None = None
    absent: Absent = Absent()
    moved: MovedBrokers = MovedBrokers()
    invalid: tuple[str, ...] = ()
    run_data: bytes = b""

    def is_successor(self, server_id: int, host: str) -> bool:
        """For the entry of a voter that is new, or has a new disk."""
        entry = self.members.get(server_id)
        has_returned = any((retired.id, retired.host) == (server_id, host) for retired in self.retired)
        return entry.is_successor if entry else not self.founding and not has_returned

    @property
    def open_run(self) -> OpenRun | None:
        """The run that can be resumed or aborted; None if the last one has ended."""
        match = OPEN_RUN.match(self.run)
        if match is None:
            return None
        return OpenRun(run=match[1], step=int(match[2]), who=match[3] or "", running=bool(self.lock_holder))

    def has_done(self, run: str) -> bool:
        """Whether this is the last run, and it has reached its end."""
        return self.run.startswith(f'{{"run":"{run}","state":"done"')

    @property
    def locking_run(self) -> str:
        """The id of the run that has the lock; empty if the lock is free, or if its holder has no id."""
        match = _HOLDER.fullmatch(self.lock_holder)
        return match[1] if match else ""

    @property
    def ended_run(self) -> EndedRun | None:
        """The last run, if it has ended."""
        match = ENDED_RUN.match(self.run)
        return EndedRun(match[1], int(match[3]), is_done=match[2] == "done") if match else None
