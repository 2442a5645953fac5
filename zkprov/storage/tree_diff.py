"""Compares two znode trees: which znodes exist on one side only, and which differ in what."""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum

import msgspec

from zkprov.storage.data_tree import ROW, STAT, Tree, Znode

OURS = (b"/zookeeper", b"/zkprov")


class Side(StrEnum):
    HERE = "only here"
    THERE = "only there"
    DIFFERENT = "different"


class Difference(msgspec.Struct, frozen=True, gc=False):
    """One path.

    `what`: the parts that differ (data, acl, owner, created: czxid, written: mzxid, version); empty
    if one side has no such znode.
    """

    path: bytes
    side: Side
    what: tuple[str, ...]
    here: Znode | None
    there: Znode | None


def text_of(path: bytes) -> str:
    """The path as clients write it, with `/` for the root. Bytes that are not text are escaped."""
    path = path or b"/"
    try:
        return path.decode()
    except UnicodeDecodeError:
        pass
    try:
        # Java's jute encodes each half of a surrogate pair on its own
        return path.decode("utf-8", "surrogatepass").encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeError:
        return path.decode(errors="backslashreplace")


def is_own_path(path: bytes) -> bool:
    """Whether the path belongs to ZooKeeper or to zkprov's ledger.

    Each server or side keeps its own.
    """
    return path.startswith(OURS) and (path in OURS or path.startswith((b"/zookeeper/", b"/zkprov/")))


def differences(here: Tree, there: Tree) -> Iterator[Difference]:
    """The differences, sorted by path, without the root and the znodes of ZooKeeper and zkprov."""
    found = [p for p in here if _differ(here.raw(p), there.raw(p)) and p and not is_own_path(p)]
    found += [p for p in there if p not in here and not is_own_path(p)]
    found.sort()
    for path in found:
        one = here.get(path)
        other = there.get(path)
        if one is None or other is None:
            yield Difference(path, Side.HERE if other is None else Side.THERE, (), one, other)
        elif what := differs(one, other):
            yield Difference(path, Side.DIFFERENT, what, one, other)


def _differ(one: bytes, other: bytes) -> bool:
    """A quick test whether `differs` could find something.

    Ignores pzxid and cversion, because they reflect the children, which have paths of their own.
    """
    return (
        one[:36] != other[:36] or one[40:52] != other[40:52] or one[STAT.size + 8 : ROW] != other[STAT.size + 8 : ROW]
    )


def differs(one: Znode, other: Znode) -> tuple[str, ...]:
    found = []
    if one.sum != other.sum:
        found.append("data")
    if one.acl is not None and other.acl is not None and one.acl != other.acl:
        found.append("acl")
    if one.owner != other.owner and (one.ephemeral or other.ephemeral):
        # clients see no other owner
        found.append("owner")
    if (one.czxid, one.ctime) != (other.czxid, other.ctime):
        found.append("created")
    if (one.mzxid, one.mtime) != (other.mzxid, other.mtime):
        found.append("written")
    if one.version != other.version:
        found.append("version")
    return tuple(found)
