"""Finds where two histories diverge, and why a write of one is not in the other. Does no I/O."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import msgspec

from zkprov.model.repair.dead_letter import Kind, Why
from zkprov.storage.damage import DamagedData
from zkprov.storage.data_tree import Tree, Znode
from zkprov.storage.transactions import DIGEST, Transaction, transaction
from zkprov.storage.tree_diff import is_own_path

Body = tuple[int, bytes]


class Divergence(msgspec.Struct, frozen=True):
    """Where two histories diverge.

    `zxid`: the last common transaction; 0 if there is none
    `sure`: whether this is exact. Otherwise they may also diverge later
    `how`: the reason, in words
    `merged`: whether they have a common history again after that
    """

    zxid: int
    sure: bool
    how: str
    merged: bool = False


def by_logs(losing: Iterable[Body], kept: Iterable[Body]) -> Divergence:
    """The last transaction that is the same in both logs, which are (zxid, bytes) in order.

    Without a common transaction, the histories diverge before the first one of the later log.
    """
    ours = iter(losing)
    theirs = iter(kept)
    one = next(ours, None)
    other = next(theirs, None)
    common = 0
    differs = 0
    first = (one[0] if one else 0, other[0] if other else 0)
    while one is not None and other is not None:
        if one[0] < other[0]:
            one = next(ours, None)
        elif one[0] > other[0]:
            other = next(theirs, None)
        elif same_transaction(one[1], other[1]):
            common = one[0]
            one = next(ours, None)
            other = next(theirs, None)
        else:
            differs = one[0]
            break
    if common:
        return Divergence(common, True, f"both logs have the same transactions up to {common:#x}, then different ones")
    if not all(first):
        return Divergence(0, False, "one side has no log")
    if differs and max(z & 0xFFFFFFFF for z in first) <= 1 and max(z >> 32 for z in first) <= 1:
        return Divergence(0, True, "both logs begin with a new ensemble")
    return Divergence(0, False, "the logs have no transaction in common")


def same_transaction(one: bytes, other: bytes) -> bool:
    """Compare two transactions without the digest of the server's tree, which follows them from 3.6 on."""
    size = DIGEST.size
    return one == other or one[:-size] == other[:-size] or one[:-size] == other or one == other[:-size]


def by_trees(losing: Iterable[Body], losing_tree: Tree | None, kept: Tree) -> Divergence:
    """Where the histories diverge, by the znodes of the kept side.

    A znode that a transaction of the losing side wrote, at the same zxid and millisecond, is common.
    The histories do not diverge before the last common one. But if both sides have different
    transactions at the same zxid, they diverge before that. Later common ones come from after a merge.

    `losing`: the log of the losing side, which is read to its end
    `losing_tree`: the tree that this log continues
    """
    common: list[int] = []
    known = kept.zxids()
    clash = 0
    if losing_tree is not None:
        common, clash = _common_transactions(losing_tree, kept, known)
    for zxid, body in losing:
        at = bisect_left(known, zxid)
        # most transactions are not in the tree, and need not be decoded
        if at < len(known) and known[at] == zxid:
            if _written(body, kept):
                common.append(zxid)
            else:
                clash = min(clash or zxid, zxid)
    if clash and any(zxid > clash for zxid in common):
        last = max((zxid for zxid in common if zxid < clash), default=0)
        return Divergence(
            last, False, f"both have different transactions {clash:#x}; later common ones come from after a merge", True
        )
    last = max(common, default=0)
    if last:
        return Divergence(last, False, f"by the common znodes, not before {last:#x}")
    return Divergence(0, False, "no znode of the kept side was written by a transaction of the losing side")


def _common_transactions(losing: Tree, kept: Tree, known: array[int]) -> tuple[list[int], int]:
    """The transactions with the same znode in both trees, and the first zxid with different ones; 0 if there is none."""
    common: list[int] = []
    doubted: dict[int, int] = {}
    for path in losing:
        one = losing.get(path)
        other = kept.get(path)
        if one is None:
            continue
        if other and (one.mzxid, one.mtime) == (other.mzxid, other.mtime):
            common.append(one.mzxid)
            continue
        for zxid, time in ((one.mzxid, one.mtime), (one.czxid, one.ctime)):
            at = bisect_left(known, zxid)
            if zxid and at < len(known) and known[at] == zxid:
                doubted[zxid] = time
    clashes = []
    for path in kept if doubted else ():
        if node := kept.get(path):
            found = ((node.mzxid, node.mtime), (node.czxid, node.ctime))
            clashes += [zxid for zxid, time in found if doubted.get(zxid, time) != time]
    return common, min(clashes, default=0)


def _written(body: bytes, kept: Tree) -> bool:
    """Whether a znode of the kept tree was created or last written by this transaction."""
    try:
        txn = transaction(body)
    except DamagedData:
        return False
    for change in txn.changes:
        found = kept.get(change.path)
        if found and (txn.zxid, txn.time) in ((found.mzxid, found.mtime), (found.czxid, found.ctime)):
            return True
    return False


def contradicts(before: Tree, after: Tree, parted: int, upto: int) -> bool:
    """Whether the tree `after` cannot have developed from `before`, which a log has up to `upto`.

    That is so if a znode written since `parted` is missing, was created by another transaction, or was
    last changed by another one up to `upto`. Later changes are possible in one history. Ephemeral
    znodes end with their sessions.
    """
    for path in before:
        node = before.get(path)
        if node is None or node.mzxid <= parted or node.ephemeral or not path or is_own_path(path):
            continue
        other = after.get(path)
        if (
            other is None
            or other.czxid != node.czxid
            or ((other.mzxid, other.mtime) != (node.mzxid, node.mtime) and other.mzxid <= upto)
        ):
            return True
    return False


class ZnodeBefore(NamedTuple):
    """The versions of a znode when the histories diverged; −1 if unknown."""

    czxid: int
    mzxid: int
    aversion: int


def why_not_kept(final: Znode | None, kept: Znode | None, before: ZnodeBefore | None, *, known: bool) -> Why | None:
    """Why the kept side lacks the changes of one znode; None if the znode is the same there.

    `final`: the znode at last on the losing side
    `before`: the znode when the histories diverged; None if it did not exist
    `known`: whether `before` is known
    """
    if same(final, kept):
        return None
    if kept is None:
        if not known:
            return Why.NOT_KEPT
        return Why.CREATED_THERE if before is None else Why.DELETED_KEPT
    if not known:
        return Why.DIFFERS
    if before is None:
        return Why.CREATED_BOTH
    if (kept.czxid, kept.mzxid, kept.aversion) != before:
        return Why.CHANGED_BOTH
    return Why.DELETED_THERE if final is None else Why.CHANGED_THERE


def took_effect(kind: Kind, zxid: int, kept: Znode | None, deleted: int) -> bool:
    """Whether a common transaction had its effect on the kept side, or was overwritten there later.

    After a merge, both sides have different trees, so one transaction has different effects. A create
    fails if the znode exists, although the write was acknowledged.

    `deleted`: the zxid of the last deletion of the znode in the kept logs; 0 if there is none
    """
    if kept is None:
        return kind is Kind.DELETE or deleted >= zxid
    if kind is Kind.DELETE or kind is Kind.CREATE:
        return kept.czxid >= zxid
    return kept.mzxid >= zxid or kind is Kind.ACL


def same(one: Znode | None, other: Znode | None) -> bool:
    """Whether the znode has the same data, ACL and kind on both sides."""
    if one is None or other is None:
        return one is other
    if one.ephemeral != other.ephemeral or one.sum != other.sum:
        return False
    return one.acl is None or other.acl is None or one.acl == other.acl


class Ephemerals:
    """The ephemeral znodes at the present position of a log."""

    def __init__(self, at_first: Iterable[tuple[bytes, int]] = ()) -> None:
        self._owner: dict[bytes, int] = dict(at_first)

    def __contains__(self, path: bytes) -> bool:
        return path in self._owner

    def born(self, path: bytes, session: int) -> None:
        self._owner[path] = session

    def gone(self, path: bytes) -> None:
        self._owner.pop(path, None)

    def ended(self, txn: Transaction) -> Iterator[bytes]:
        """The znodes that end with the session that a transaction closes."""
        left = [p for p, owner in self._owner.items() if owner == txn.session]
        for path in dict.fromkeys((*txn.closed, *sorted(left))):
            self.gone(path)
            yield path
