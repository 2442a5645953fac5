"""Which writes a copy of the data has, and whether another copy lacks some of them.

A higher epoch is not newer data. Servers that return with old disks elect a leader of a new epoch, which continues from
their old end. Their history then jumps over the writes that another disk has.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.server_reports import leads
from zkprov.model.host.disk_facts import History
from zkprov.model.repair.backup import Backup, DataExtent
from zkprov.model.survey.facts import HistoryIdentity, ServerFacts

MOST_IN_FLIGHT = 1000
"""ZooKeeper's default of `globalOutstandingLimit`. A server that is killed can leave so many unacknowledged writes."""
CLOCKS_APART_MS = 60_000
"""By how much the clocks of two leaders may differ."""


class Writes(msgspec.Struct, frozen=True):
    """The writes of one copy.

    `zxid`: the last one. Unless `is_exact`, the end of the log was not read, and the copy may reach further
    `last_ms`: its time by the leader's clock; 0 if unknown
    `committed`: up to this zxid, all of them are known to have been committed
    `jumps`: (zxid, next zxid) for each known change of the epoch. The copy has no write between the two
    `identity`: the znode that identifies its history; None if unknown
    """

    zxid: int
    is_exact: bool = True
    last_ms: int = 0
    committed: int = 0
    jumps: tuple[tuple[int, int], ...] = ()
    identity: HistoryIdentity | None = None


class Difference(Enum):
    """Why one copy has writes that another lacks."""

    FURTHER = auto()
    FORKED = auto()  # the other has continued without them
    IN_FLIGHT = auto()  # likewise, but they are so few that no client may have got an answer for them
    OTHER_HISTORY = auto()


class Surplus(NamedTuple):
    """Writes that another copy lacks. They come `after` this zxid; None if that point is unknown."""

    difference: Difference
    after: int | None = None


def surplus(one: Writes, other: Writes) -> Surplus | None:
    """The writes of `one` that `other` is seen to lack; None if nothing shows any."""
    if _are_two_histories(one.identity, other.identity):
        return Surplus(Difference.OTHER_HISTORY)
    if one.zxid > other.zxid:
        may_be_in_unread_log = not other.is_exact and one.zxid >> 32 == other.zxid >> 32
        return None if may_be_in_unread_log else Surplus(Difference.FURTHER, other.zxid)

    for left_at, continued_at in other.jumps:
        if left_at < one.zxid < continued_at:
            were_committed = one.committed > left_at or _count_after(one, left_at) > MOST_IN_FLIGHT
            return Surplus(Difference.FORKED if were_committed else Difference.IN_FLIGHT, left_at)
    # within one history, a lower zxid is never written later
    if other.last_ms and one.last_ms > other.last_ms + CLOCKS_APART_MS:
        return Surplus(Difference.FORKED)
    return None


def _are_two_histories(one: HistoryIdentity | None, other: HistoryIdentity | None) -> bool:
    return one is not None and other is not None and one.lasting and one.path == other.path and one != other


def _count_after(writes: Writes, zxid: int) -> int:
    """How many writes follow `zxid`. An unknown change of the epoch counts as billions of writes."""
    skipped = sum(continued_at - left_at - 1 for left_at, continued_at in writes.jumps if left_at >= zxid)
    return writes.zxid - zxid - skipped


def writes_in_survey(facts: ServerFacts) -> Writes | None:
    """What the server's answers and the names of its files show; None if they show no write."""
    files = facts.disk.value.history if facts.disk.value else History()
    if srvr := facts.srvr.value:
        jumps = _jump_at_election(files, srvr.epoch) if leads(facts) else ()
        return Writes(srvr.zxid, committed=srvr.zxid, jumps=jumps, identity=facts.identity.value)
    if not files.end:
        return None
    is_exact = files.last is not None or not files.logs
    return Writes(files.end, is_exact=is_exact, committed=max(files.snapshots, default=0))


def _jump_at_election(leaders_files: History, epoch: int) -> tuple[tuple[int, int], ...]:
    """A new leader takes a snapshot at its last zxid, unless a later log shows otherwise. A purge may have deleted it."""
    first_of_epoch = epoch << 32
    snapshots = [zxid for zxid in leaders_files.snapshots if zxid < first_of_epoch]
    if not snapshots or any(snapshots[-1] < log < first_of_epoch for log in leaders_files.logs):
        return ()
    return ((snapshots[-1], first_of_epoch),)


def writes_on_disk(extent: DataExtent) -> Writes:
    return Writes(extent.zxid, last_ms=extent.last_ms, committed=extent.snapshot, jumps=extent.jumps)


def writes_in_backup(backup: Backup) -> Writes:
    """A server reports only a zxid that is committed."""
    reported = [min(look.zxid, backup.zxid) for look in backup.looks]
    return Writes(backup.zxid, committed=max([backup.snapshot, *reported]))
