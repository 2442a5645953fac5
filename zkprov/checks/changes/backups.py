"""Chooses the member whose data is saved, and compares a loaded backup with what was saved."""

from __future__ import annotations

from collections.abc import Iterable, Set
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.releases import lacks_snapshot
from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.health import Health
from zkprov.model.repair.backup import Backup, LoadResult
from zkprov.model.survey.facts import ServerFacts


class Check(msgspec.Struct, frozen=True):
    """One comparison. `ok` is None if it was not possible; `said` then has the reason."""

    what: str
    ok: bool | None
    said: str


class _SourceRank(NamedTuple):
    """What decides between members as the source of a backup, in this order. The highest rank wins."""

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
    parts = sorted(backups, key=lambda part: (part.name, part.data), reverse=True)
    order: TopologicalSorter[str] = TopologicalSorter({part.name: () for part in parts})
    for host in {part.host for part in parts}:
        sealed = [part for part in parts if part.host == host and part.state == "whole"]
        for newer, older in pairwise(sorted(sealed, key=lambda part: part.number, reverse=True)):
            order.add(older.name, newer.name)
    try:
        order.prepare()
    except CycleError:  # two backups were made at once, and the hosts completed them in different order
        return tuple(parts)
    ready: set[str] = set()
    position: dict[str, int] = {}
    while order.is_active():
        ready.update(order.get_ready())
        name = max(ready)
        ready.remove(name)
        position[name] = len(position)
        order.done(name)
    return tuple(sorted(parts, key=lambda part: position[part.name]))


def check_loaded_backup(backup: Backup, loaded: LoadResult) -> tuple[Check, ...]:
    """Compare a backup's manifest with what ZooKeeper loaded from it."""
    if loaded.damaged:
        return tuple(Check("checksums", ok=False, said=what) for what in loaded.damaged)
    checksums = Check("checksums", ok=True, said=f"all {backup.count} files are unchanged")
    if loaded.said:
        return checksums, Check("loads", ok=False, said=f"a server does not start with it: {loaded.said}")
    loads = Check("loads", ok=True, said=f"release {loaded.release} loaded it in {loaded.took_s:.1f} s")
    return (
        checksums,
        loads,
        _compare_zxid(backup, loaded),
        _compare_znodes(backup, loaded),
        _compare_digests(backup, loaded),
    )


def _compare_zxid(backup: Backup, loaded: LoadResult) -> Check:
    if loaded.zxid == backup.zxid:
        return Check("zxid", ok=True, said=f"reaches {loaded.zxid:#x}, the last saved transaction")
    return Check("zxid", ok=False, said=f"reaches {loaded.zxid:#x}, but {backup.zxid:#x} was saved")


def _compare_znodes(backup: Backup, loaded: LoadResult) -> Check:
    """Compare the number of znodes, if the server had the same number before and after its data was copied."""
    if not backup.looks:
        return Check("znodes", ok=None, said=f"{loaded.nodes}; the server did not report its number")
    at = " and ".join(dict.fromkeys(f"{reading.zxid:#x}" for reading in backup.looks))
    counts = {reading.nodes for reading in backup.looks}
    if len(counts) > 1:
        before_and_after = " and ".join(str(reading.nodes) for reading in backup.looks)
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
        if (why := _not_due_to_repeats(loaded)) is not None:
            return Check(
                "digest",
                ok=False,
                said=f"{loaded.mismatches} transactions did not result in the digest that the log has for them{why}",
            )
        note = f"; {loaded.twice} transactions are in the log twice, which 3.6 may do; without the repeats, no digest differs"
        digests = loaded.once.digests if loaded.once else {}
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


def _not_due_to_repeats(loaded: LoadResult) -> str | None:
    """None if repeated transactions in the log explain all mismatches and do no harm.

    Otherwise what contradicts that. When such a transaction is applied again, the tree already has
    later ones, so its digest cannot match.
    """
    once = loaded.once
    if once is None:
        return ""
    without = f"; the same without the {loaded.twice} that are in the log twice"
    if once.said:
        return f"{without}: {once.said}"
    if once.mismatches:
        return without
    differing = _differing(loaded.digests, once.digests)
    if differing or (once.zxid, once.nodes) != (loaded.zxid, loaded.nodes):
        at = f" at {differing[0]:#x}" if differing else ""
        return f"; the {loaded.twice} that are in the log twice change the data{at}"
    return None


def _differing(one: dict[str, int], other: dict[str, int]) -> list[int]:
    """The zxids at which both have a digest and the digests differ."""
    return sorted(int(zxid) for zxid in one.keys() & other.keys() if one[zxid] != other[zxid])


def passed(checks: tuple[Check, ...]) -> bool:
    return all(check.ok is not False for check in checks)


def named_source(topology: Topology, wanted: str) -> ServerFacts | None:
    """The server in the survey that has this name or id."""
    by_name = topology.survey.by_name(wanted)
    return by_name or (topology.member(int(wanted)) if wanted.isdecimal() else None)
