"""A znode tree in memory, without the znodes' data.

It needs about 250 bytes a znode, because two trees of a million znodes must fit.
"""

from __future__ import annotations

import struct
from array import array
from collections.abc import Iterator
from hashlib import blake2b

import msgspec

from zkprov.storage.snapshot import Snapshot
from zkprov.storage.transactions import OPEN, Change, Transaction, is_ephemeral

STAT = struct.Struct(">qqqqiiiqq")
TAIL = struct.Struct(">ii16s")
_CREATED_WRITTEN = struct.Struct(">qq")
ROW = STAT.size + TAIL.size
NO_ACL = -1
"""For a znode that was read through a session, where its ACL was not requested."""
CONFIG = b"/zookeeper/config"
UNREAD = b"\xff" * 16
"""In place of the hash of data that could not be read."""
_EMPTY = blake2b(b"", digest_size=16).digest()


def sum_of(data: bytes | None) -> bytes:
    """A hash that stands for the data. Null and empty data have the same hash."""
    return blake2b(data, digest_size=16).digest() if data else _EMPTY


class Znode(msgspec.Struct, frozen=True, gc=False):
    """A znode's stat as ZooKeeper stores it. Times are in ms since 1970.

    `cversion`: number of children ever created
    `acl`: in the on-disk format; None if it was not read
    `sum`: see `sum_of`
    `size`: bytes; −1 for null
    """

    czxid: int
    mzxid: int
    ctime: int
    mtime: int
    version: int
    cversion: int
    aversion: int
    owner: int
    pzxid: int
    acl: bytes | None
    size: int
    sum: bytes

    @property
    def ephemeral(self) -> bool:
        return is_ephemeral(self.owner)


class Tree:
    """All znodes by path. Paths are bytes, and the root's is empty.

    `zxid`: the last transaction that was applied, or the one in the snapshot's name.
    """

    def __init__(self) -> None:
        self.zxid = 0
        self._rows: dict[bytes, int] = {}
        self._store = bytearray()
        self._free: list[int] = []
        self._acls: list[bytes] = []
        self._acl_ids: dict[bytes, int] = {}
        self._sessions: dict[int, set[bytes]] = {}
        self.config = b""
        """Data of `/zookeeper/config`, the only znode whose data is kept: the configuration."""

    def __len__(self) -> int:
        return len(self._rows)

    def __contains__(self, path: bytes) -> bool:
        return path in self._rows

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._rows)

    @classmethod
    def founded(cls) -> Tree:
        """The tree of a server that has no snapshot and no log yet."""
        tree = cls()
        for path in (b"", b"/zookeeper", b"/zookeeper/quota", b"/zookeeper/config"):
            tree.put(path, bytes(STAT.size), b"", tree.acl_id(OPEN))
        return tree

    @classmethod
    def of_snapshot(cls, snapshot: Snapshot, zxid: int) -> Tree:
        """The tree in a snapshot. Raises `DamagedData`.

        `zxid` is the one in the snapshot's name. The snapshot may contain parts of later
        transactions, which must be applied again.
        """
        tree = cls()
        tree.zxid = zxid
        numbers = {number: tree.acl_id(acl) for number, acl in snapshot.acls.items()}
        numbers[-1] = tree.acl_id(OPEN)  # in snapshots, this number means the open ACL
        put = tree.put
        for path, data, acl, stat in snapshot.nodes():
            put(path, stat, data, numbers.get(acl, NO_ACL))
        return tree

    def acl_id(self, acl: bytes) -> int:
        found = self._acl_ids.get(acl)
        if found is None:
            found = self._acl_ids[acl] = len(self._acls)
            self._acls.append(acl)
        return found

    def put(self, path: bytes, stat: bytes, data: bytes | None, acl: int) -> None:
        """Add or replace a znode. `stat` has the 60 bytes of its stat."""
        row = self._rows.get(path)
        if path == CONFIG:
            self.config = data or b""
        whole = stat + TAIL.pack(acl, -1 if data is None else len(data), sum_of(data))
        if row is not None:
            self._store[row : row + ROW] = whole
        elif self._free:
            row = self._rows[path] = self._free.pop()
            self._store[row : row + ROW] = whole
        else:
            self._rows[path] = len(self._store)
            self._store += whole
        owner = int.from_bytes(stat[44:52], "big", signed=True)
        if owner and is_ephemeral(owner):
            self._sessions.setdefault(owner, set()).add(path)

    def get(self, path: bytes) -> Znode | None:
        row = self._rows.get(path)
        if row is None:
            return None
        czxid, mzxid, ctime, mtime, version, cversion, aversion, owner, pzxid = STAT.unpack_from(self._store, row)
        acl, size, digest = TAIL.unpack_from(self._store, row + STAT.size)
        known = None if acl == NO_ACL else self._acls[acl]
        return Znode(czxid, mzxid, ctime, mtime, version, cversion, aversion, owner, pzxid, known, size, digest)

    def raw(self, path: bytes) -> bytes:
        """A znode's stat, ACL, size and hash as they are stored, for fast comparisons.

        Empty if there is no such znode.
        """
        row = self._rows.get(path)
        return b"" if row is None else bytes(self._store[row : row + ROW])

    def mark_unread(self, path: bytes) -> None:
        """Record that a znode's data could not be read."""
        row = self._rows[path]
        self._store[row + 64 : row + ROW] = struct.pack(">i16s", -1, UNREAD)

    def zxids(self) -> array[int]:
        """Sorted zxids of the transactions that created or last wrote a znode."""
        found: set[int] = set()
        for row in self._rows.values():
            found.update(_CREATED_WRITTEN.unpack_from(self._store, row))
        return array("q", sorted(found))

    def ephemerals(self, session: int) -> frozenset[bytes]:
        return frozenset(self._sessions.get(session, ()))

    def ephemeral_paths(self) -> Iterator[tuple[bytes, int]]:
        for session, paths in self._sessions.items():
            for path in paths:
                yield path, session

    # -- transactions, applied as ZooKeeper's DataTree does at its start: what fails is skipped

    def apply(self, txn: Transaction) -> None:
        """Apply one transaction, which the tree may already contain completely or in part.

        The reason is that the ensemble continues while a snapshot is written.
        """
        for change in txn.changes:
            self.change(change, txn.zxid, txn.time)
        if txn.type == -11:
            self.end(txn)
        self.zxid = max(self.zxid, txn.zxid)

    def end(self, txn: Transaction) -> None:
        """End a session: remove its ephemeral znodes, first those that the transaction names."""
        left = self._sessions.pop(txn.session, set())
        for path in (*txn.closed, *(left - set(txn.closed))):
            self._remove(path, txn.zxid)

    def change(self, change: Change, zxid: int, time: int) -> None:
        kind = change.kind
        path = change.path
        if path == b"/":
            path = b""  # clients call the root `/`
        if kind == "set":
            row = self._rows.get(path)
            if row is not None:
                store = self._store
                store[row + 8 : row + 16] = zxid.to_bytes(8, "big", signed=True)
                store[row + 24 : row + 36] = struct.pack(">qi", time, change.version)
                data = change.data
                if path == CONFIG:
                    self.config = data or b""
                store[row + 64 : row + ROW] = struct.pack(">i16s", -1 if data is None else len(data), sum_of(data))
        elif kind == "create":
            self._create(change, zxid, time)
        elif kind == "delete":
            self._remove(path, zxid)
        elif (row := self._rows.get(path)) is not None:
            self._store[row + 40 : row + 44] = struct.pack(">i", change.version)
            self._store[row + 60 : row + 64] = struct.pack(">i", self.acl_id(change.acl))

    def _create(self, change: Change, zxid: int, time: int) -> None:
        path = change.path
        parent = self._rows.get(path.rpartition(b"/")[0])
        if parent is None:
            return
        self._grown(parent, change.version, zxid)
        if path in self._rows:
            return
        stat = STAT.pack(zxid, zxid, time, time, 0, 0, 0, change.owner, zxid)
        self.put(path, stat, change.data, self.acl_id(change.acl))

    def _grown(self, parent: int, cversion: int, zxid: int) -> None:
        """Update a parent after a create. Its cversion and pzxid never decrease."""
        now = struct.unpack_from(">i", self._store, parent + 36)[0]
        if cversion == -1:
            cversion = now + 1
        if cversion > now:
            self._store[parent + 36 : parent + 40] = struct.pack(">i", cversion)
            self._store[parent + 52 : parent + 60] = struct.pack(">q", zxid)

    def _remove(self, path: bytes, zxid: int) -> None:
        parent = self._rows.get(path.rpartition(b"/")[0])
        if parent is None or not path:
            return
        if zxid > int.from_bytes(self._store[parent + 52 : parent + 60], "big", signed=True):
            self._store[parent + 52 : parent + 60] = struct.pack(">q", zxid)
        row = self._rows.pop(path, None)
        if row is None:
            return
        self._free.append(row)
        owner = int.from_bytes(self._store[row + 44 : row + 52], "big", signed=True)
        if owner and owner in self._sessions:
            self._sessions[owner].discard(path)
            if not self._sessions[owner]:
                del self._sessions[owner]
