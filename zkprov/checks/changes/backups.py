"""Chooses the member whose data is saved, and compares a loaded backup with what was saved."""

from __future__ import annotations

from collections.abc import Iterable, Sequence, Set
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import NamedTuple

import msgspec

from zkprov.checks.health import Health
from zkprov.checks.topology.releases import lacks_snapshot
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology
from zkprov.model.host.backup import Backup, LoadResult
from zkprov.model.survey.facts import ServerFacts


class Check(msgspec.Struct, frozen=True):
    """One comparison. `ok` is None if it was not possible; `said` then has the reason."""

    what: str
    ok: bool | None
    said: str


class _SourceRank(NamedTuple):
    """What decides between members as the source of a backup, in this order. The highest rank wins."""

    is_in_reach: bool
    has_snapshot: bool
    stays: bool
    follows: bool
    votes: bool
    is_planned: bool
    zxid: int
    negative_id: int


def data_source(
    health: Health, hosts: Set[str], leaving: Set[int] = frozenset(), planned: str = ""
) -> ServerFacts | None:
    """The member whose data is saved: a follower in sync that stays, and of these the furthest.

    A follower has the same data as the leader, which has enough to do. So the leader is chosen only
    if there is no other. A member without a snapshot, as 3.4 can have, cannot be saved.

    `planned`: the server that a plan names; it is kept even if another one is a few writes ahead
    """
    topology = health.topology

    def rank(facts: ServerFacts) -> _SourceRank:
        server_id = topology.member_id(facts)
        return _SourceRank(
            is_in_reach=not facts.disk.is_unanswered,
            has_snapshot=not lacks_snapshot(topology, facts.name),
            stays=server_id not in leaving,
            follows=not leads(facts),
            votes=server_id in topology.live_voters,
            is_planned=facts.name == planned,
            zxid=facts.srvr.value.zxid if facts.srvr.value else 0,
            negative_id=-server_id,
        )

    candidates = [facts for facts in topology.members if facts.serving and facts.name in hosts]
    return max(candidates, key=rank, default=None)


def newest_first(backups: Iterable[Backup]) -> tuple[Backup, ...]:
    """The backups in the order in which the hosts completed them, newest first.

    Names contain the time of a clock, which may be set back. So they decide only between backups
    that no host has both of.
    """
    # one `Backup` is one host's part of a backup; all parts of a backup have the same name
    parts = sorted(backups, key=lambda part: (part.name, part.data), reverse=True)
    order = _completion_order(parts)
    try:
        order.prepare()
    except CycleError:  # two backups were made at once, and the hosts completed them in different order
        return tuple(parts)
    position = _rank_by_order_then_name(order)
    return tuple(sorted(parts, key=lambda part: position[part.name]))


def _completion_order(parts: Sequence[Backup]) -> TopologicalSorter[str]:
    """The names of the backups, each before those that some host has completed earlier."""
    order: TopologicalSorter[str] = TopologicalSorter({part.name: () for part in parts})
    for host in {part.host for part in parts}:
        complete = [part for part in parts if part.host == host and part.has_manifest]
        complete.sort(key=lambda part: part.number, reverse=True)
        for newer, older in pairwise(complete):
            order.add(older.name, newer.name)
    return order


def _rank_by_order_then_name(order: TopologicalSorter[str]) -> dict[str, int]:
    """Name → its position, from 0. Where the prepared `order` leaves a choice, the greatest name comes first."""
    ready: set[str] = set()
    position: dict[str, int] = {}
    while order.is_active():
        ready.update(order.get_ready())
        name = max(ready)
        ready.remove(name)
        position[name] = len(position)
        order.done(name)
    return position


def check_loaded_backup(backup: Backup, loaded: LoadResult) -> tuple[Check, ...]:
    """Compare a backup's manifest with what ZooKeeper loaded from it."""
    if loaded.damaged:
        return tuple(Check("checksums", ok=False, said=what) for what in loaded.damaged)
    checksums = Check("checksums", ok=True, said=f"all {backup.count} files are unchanged")
    start_error = loaded.said
    if start_error:
        return checksums, Check("loads", ok=False, said=f"a server does not start with it: {start_error}")
    loads = Check("loads", ok=True, said=f"release {loaded.release} loaded it in {loaded.took_s:.1f} s")
    return (
        checksums,
        loads,
        _compare_zxid(backup, loaded),
        _compare_znodes(backup, loaded),
        _compare_digests(backup, loaded),
    )


def lacks_writes(saved: int, reported: int) -> bool:
    """Whether a copy ends before the zxid that its server had reported. Only that shows a lost end of the newest log."""
    # a new leader reports the zxid 0 of its epoch, which is no transaction
    return saved < reported and reported & 0xFFFFFFFF != 0


def _compare_zxid(backup: Backup, loaded: LoadResult) -> Check:
    reported = backup.looks[0].zxid if backup.looks else 0
    if lacks_writes(backup.zxid, reported):
        return Check("zxid", ok=False, said=f"{backup.zxid:#x} was saved, but the server had {reported:#x} before")
    if loaded.zxid == backup.zxid:
        return Check("zxid", ok=True, said=f"reaches {loaded.zxid:#x}, the last saved transaction")
    return Check("zxid", ok=False, said=f"reaches {loaded.zxid:#x}, but {backup.zxid:#x} was saved")


def _compare_znodes(backup: Backup, loaded: LoadResult) -> Check:
    """Compare the number of znodes, if the server had the same number before and after its data was copied."""
    readings = backup.looks
    if not readings:
        return Check("znodes", ok=None, said=f"{loaded.nodes}; the server did not report its number")
    at = " and ".join(dict.fromkeys(f"{reading.zxid:#x}" for reading in readings))
    counts = {reading.nodes for reading in readings}
    if len(counts) > 1:
        before_and_after = " and ".join(str(reading.nodes) for reading in readings)
        return Check(
            "znodes",
            ok=None,
            said=f"{loaded.nodes}; not comparable, because the server had {before_and_after} at {at}, before and after the copy",
        )
    (count,) = counts
    if loaded.nodes == count:
        return Check("znodes", ok=True, said=f"{loaded.nodes}")
    return Check("znodes", ok=False, said=f"{loaded.nodes}, but the server had {count} at {at}")


def _compare_digests(backup: Backup, loaded: LoadResult) -> Check:
    """Compare with the server's own digests at the same zxids, and with those in the log (from 3.6)."""
    note = ""
    digests = loaded.digests
    if loaded.mismatches:
        why = _why_not_by_repeats(loaded, loaded.once) if loaded.once else ""
        if loaded.once is None or why:
            return Check(
                "digest",
                ok=False,
                said=f"{loaded.mismatches} transactions did not result in the digest that the log has for them{why}",
            )
        note = f"; {loaded.twice} transactions are in the log twice, which 3.6 may do; without the repeats, no digest differs"
        digests = loaded.once.digests
    common = sorted(set(backup.digests) & set(digests), key=int)
    differing = _differing(backup.digests, digests)
    if differing:
        return Check("digest", ok=False, said=f"differs from the server's at {differing[0]:#x}")
    if common:
        zxids = " and ".join(f"{int(zxid):#x}" for zxid in dict.fromkeys((common[0], common[-1])))
        return Check("digest", ok=True, said=f"equal to the server's at {zxids}{note}")
    if loaded.mismatches is None:
        return Check("digest", ok=None, said="unknown: this release has none, or its AdminServer is off")
    if note:
        return Check("digest", ok=None, said=f"no common zxid to compare{note}")
    # servers record a digest every 128 transactions
    return Check(
        "digest", ok=None, said="no common zxid to compare; ZooKeeper counted no mismatch while it applied the log"
    )


def _why_not_by_repeats(loaded: LoadResult, without_repeats: LoadResult) -> str:
    """What shows that repeated transactions in the log leave a mismatch unexplained, or do harm, as the end of a sentence.

    When such a transaction is applied again, the tree already has later ones, so its digest cannot match.
    """
    same_failure = f"; the same without the {loaded.twice} that are in the log twice"
    if start_error := without_repeats.said:
        return f"{same_failure}: {start_error}"
    if without_repeats.mismatches:
        return same_failure

    differing = _differing(loaded.digests, without_repeats.digests)
    ends_alike = without_repeats.zxid == loaded.zxid and without_repeats.nodes == loaded.nodes
    if differing or not ends_alike:
        at = f" at {differing[0]:#x}" if differing else ""
        return f"; the {loaded.twice} that are in the log twice change the data{at}"
    return ""


def _differing(one: dict[str, int], other: dict[str, int]) -> list[int]:
    """The zxids at which both have a digest and the digests differ."""
    return sorted(int(zxid) for zxid in one.keys() & other.keys() if one[zxid] != other[zxid])


def passed(checks: tuple[Check, ...]) -> bool:
    return all(check.ok is not False for check in checks)


def named_source(topology: Topology, wanted: str) -> ServerFacts | None:
    """The server in the survey that has this name or id."""
    by_name = topology.survey.by_name(wanted)
    return by_name or (topology.member(int(wanted)) if wanted.isdecimal() else None)
