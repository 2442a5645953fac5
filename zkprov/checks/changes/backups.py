"""Chooses the member whose data is saved, and compares a loaded backup with what was saved."""

from __future__ import annotations

from collections.abc import Iterable, Set
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise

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


def data_source(
    health: Health, hosts: Set[str], leaving: Set[int] = frozenset(), planned: str = ""
) -> ServerFacts | None:
    """The member whose data is saved: a follower in sync that stays, and of these the furthest.

    A follower has the same data as the leader, which has enough to do. So the leader is chosen only
    if there is no other. A member without a snapshot, as 3.4 can have, cannot be saved.

    `planned`: the server that a plan names; it is kept even if another one is a few writes ahead
    """
    topology = health.topology
    able = [f for f in topology.members if f.serving and f.name in hosts]
    voters = topology.live.voters if topology.live else frozenset()

    def rank(facts: ServerFacts) -> tuple[bool, bool, bool, bool, bool, int, int]:
        server_id = topology.member_id(facts)
        named = facts.name == planned
        zxid = facts.srvr.value.zxid if facts.srvr.value else 0
        whole = not lacks_snapshot(topology, facts.name)
        return whole, server_id not in leaving, not leads(facts), server_id in voters, named, zxid, -server_id

    return max(able, key=rank, default=None)


def newest_first(found: Iterable[Backup]) -> tuple[Backup, ...]:
    """The backups in the order in which the hosts completed them, newest first.

    Names contain the time of a clock, which may be set back. So they decide only between backups
    that no host has both of.
    """
    parts = sorted(found, key=lambda b: (b.name, b.data), reverse=True)
    order: TopologicalSorter[str] = TopologicalSorter({b.name: () for b in parts})
    for host in {b.host for b in parts}:
        sealed = [b for b in parts if b.host == host and b.state == "whole"]
        for newer, older in pairwise(sorted(sealed, key=lambda b: b.number, reverse=True)):
            order.add(older.name, newer.name)
    try:
        order.prepare()
    except CycleError:  # two backups were made at once, and the hosts completed them in different order
        return tuple(parts)
    ready: set[str] = set()
    place: dict[str, int] = {}
    while order.is_active():
        ready.update(order.get_ready())
        name = max(ready)
        ready.remove(name)
        place[name] = len(place)
        order.done(name)
    return tuple(sorted(parts, key=lambda b: place[b.name]))


def check_loaded_backup(backup: Backup, loaded: LoadResult) -> tuple[Check, ...]:
    """Compare a backup's manifest with what ZooKeeper loaded from it."""
    if loaded.damaged:
        return tuple(Check("checksums", False, what) for what in loaded.damaged)
    sums = Check("checksums", True, f"all {backup.count} files are unchanged")
    if loaded.said:
        return sums, Check("loads", False, f"a server does not start with it: {loaded.said}")
    loads = Check("loads", True, f"release {loaded.release} loaded it in {loaded.took_s:.1f} s")
    reached = f"{loaded.zxid:#x}"
    same = loaded.zxid == backup.zxid
    comparison = (
        f"reaches {reached}, the last saved transaction"
        if same
        else f"reaches {reached}, but {backup.zxid:#x} was saved"
    )
    return sums, loads, Check("zxid", same, comparison), _znodes(backup, loaded), _digests(backup, loaded)


def _znodes(backup: Backup, loaded: LoadResult) -> Check:
    """Compare the number of znodes, if the server had the same number before and after its data was copied."""
    if not backup.looks:
        return Check("znodes", None, f"{loaded.nodes}; the server did not report its number")
    at = " and ".join(dict.fromkeys(f"{look.zxid:#x}" for look in backup.looks))
    counts = {look.nodes for look in backup.looks}
    if len(counts) > 1:
        before_and_after = " and ".join(str(look.nodes) for look in backup.looks)
        return Check(
            "znodes",
            None,
            f"{loaded.nodes}; not comparable, because the server had {before_and_after} at {at}, before and after the copy",
        )
    (count,) = counts
    same = loaded.nodes == count
    return Check("znodes", same, f"{loaded.nodes}" if same else f"{loaded.nodes}, but the server had {count} at {at}")


def _digests(backup: Backup, loaded: LoadResult) -> Check:
    """Compare with the server's own digests at the same zxids, and with those in the log (from 3.6)."""
    note = ""
    digests = loaded.digests
    if loaded.mismatches:
        if (why := _not_due_to_repeats(loaded)) is not None:
            return Check(
                "digest",
                False,
                f"{loaded.mismatches} transactions did not result in the digest that the log has for them{why}",
            )
        note = f"; {loaded.twice} transactions are in the log twice, which 3.6 may do; without the repeats, no digest differs"
        digests = loaded.once.digests if loaded.once else {}
    common = sorted(set(backup.digests) & set(digests), key=int)
    other = _differing(backup.digests, digests)
    if other:
        return Check("digest", False, f"differs from the server's at {other[0]:#x}")
    if common:
        zxids = " and ".join(f"{int(z):#x}" for z in dict.fromkeys((common[0], common[-1])))
        return Check("digest", True, f"equal to the server's at {zxids}{note}")
    if loaded.mismatches is None:
        return Check("digest", None, "unknown: this release has none, or its AdminServer is off")
    if note:
        return Check("digest", None, f"no common zxid to compare{note}")
    # servers record a digest every 128 transactions
    return Check("digest", None, "no common zxid to compare; ZooKeeper counted no mismatch while it applied the log")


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
    return sorted(int(z) for z in one.keys() & other.keys() if one[z] != other[z])


def passed(checks: tuple[Check, ...]) -> bool:
    return all(check.ok is not False for check in checks)


def named_source(topology: Topology, wanted: str) -> ServerFacts | None:
    """The server in the survey that has this name or id."""
    by_name = topology.survey.by_name(wanted)
    return by_name or (topology.member(int(wanted)) if wanted.isdecimal() else None)
