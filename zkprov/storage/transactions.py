"""Parses one transaction of ZooKeeper's log (jute, big-endian): its session, its time, and what it changes."""

from __future__ import annotations

import struct

import msgspec

from zkprov.model.security.acls import ALL, ANYONE, Right
from zkprov.storage.acls import vector_of
from zkprov.storage.damage import DamagedData

HEADER = struct.Struct(">qiqqi")
OPEN = vector_of((Right(ANYONE, ALL),))
"""The ACL of nearly every znode: all rights for everyone."""
INT = struct.Struct(">i")
LONG = struct.Struct(">q")
DIGEST = struct.Struct(">iq")
_unpack_int = INT.unpack_from
MOST_DEEP = 4
"""How deep multis may be nested. ZooKeeper writes none inside another."""

CONTAINER = -(1 << 63)
"""The owner of a container znode.

For a znode with a time to live, the owner has 0xff in its first byte and the milliseconds in the
rest.
"""
TTL_MARK = -(1 << 56)
MOST_TTL = (1 << 40) - 1

# ZooDefs.OpCode
CREATE = 1
DELETE = 2
SET = 5
SET_ACL = 7
CHECK = 13
MULTI = 14
CREATE2 = 15
RECONFIG = 16
CREATE_CONTAINER = 19
DELETE_CONTAINER = 20
CREATE_TTL = 21
CREATE_SESSION = -10
CLOSE_SESSION = -11
ERROR = -1
NAMES = {
    CREATE: "create", DELETE: "delete", SET: "set", SET_ACL: "acl", CHECK: "check", MULTI: "multi", CREATE2: "create",
    RECONFIG: "reconfig", CREATE_CONTAINER: "create", DELETE_CONTAINER: "delete", CREATE_TTL: "create",
    CREATE_SESSION: "session", CLOSE_SESSION: "close", ERROR: "error",
}  # fmt: skip


class Change(msgspec.Struct, frozen=True, gc=False):
    """What one operation does to one znode.

    `kind`: create, set, delete or acl
    `data`: None if the client gave none
    `version`: for `set`, of the data afterwards; for `acl`, of the ACL afterwards; for `create`,
        the parent's cversion afterwards (−1 if unknown)
    `acl`: in the on-disk format
    `owner`: the session of an ephemeral znode, `CONTAINER`, or a time to live; otherwise 0
    """

    kind: str
    path: bytes
    data: bytes | None = None
    version: int = 0
    acl: bytes = b""
    owner: int = 0

    @property
    def ephemeral(self) -> bool:
        return is_ephemeral(self.owner)


class Transaction(msgspec.Struct, frozen=True, gc=False):
    """One transaction.

    `time`: ms since 1970, by the leader's clock
    `closed`: the ephemeral znodes that the end of a session removed, if the log names them
    `digest`: (version of the algorithm, digest) of the whole tree afterwards; from 3.6
    """

    session: int
    cxid: int
    zxid: int
    time: int
    type: int
    changes: tuple[Change, ...] = ()
    closed: tuple[bytes, ...] = ()
    digest: tuple[int, int] | None = None

    @property
    def head(self) -> tuple[int, int, int, int, int]:
        """Identifies a transaction. Two servers never create the same one independently."""
        return self.session, self.cxid, self.zxid, self.time, self.type


def zxid_of(body: bytes) -> int:
    found: int = LONG.unpack_from(body, 12)[0]
    return found


def head_of(body: bytes) -> tuple[int, int, int, int, int]:
    """(session, cxid, zxid, time, type). Raises `DamagedData`."""
    try:
        found: tuple[int, int, int, int, int] = HEADER.unpack_from(body)
    except struct.error:
        raise DamagedData("a transaction with an incomplete header") from None
    return found


def is_ephemeral(owner: int) -> bool:
    """Whether the znode ends with its session. Containers and znodes with a time to live do not."""
    return owner not in (0, CONTAINER) and not is_ttl(owner)


def is_ttl(owner: int) -> bool:
    """Whether the owner is a time to live. The sessions of server 255 begin with the same byte, but then have a time."""
    return owner & ~MOST_TTL == TTL_MARK


def ttl_ms(owner: int) -> int:
    return owner & MOST_TTL


def transaction(body: bytes) -> Transaction:
    """Parse the bytes between the length and the end mark.

    Raises `DamagedData` for damaged bytes or an unknown type.
    """
    session, cxid, zxid, time, kind = head_of(body)
    try:
        changes, closed, at = _record(body, HEADER.size, len(body), kind, session, 0)
        digest = DIGEST.unpack_from(body, at) if len(body) - at >= DIGEST.size else None
    except (struct.error, IndexError, UnicodeDecodeError):
        raise DamagedData(f"a {NAMES.get(kind, kind)} that is incomplete", HEADER.size) from None
    return Transaction(session, cxid, zxid, time, kind, changes, closed, digest)


Parsed = tuple[tuple[Change, ...], tuple[bytes, ...], int]


def _record(b: bytes, at: int, end: int, kind: int, session: int, depth: int) -> Parsed:
    """(changes, ephemeral znodes of a session that ended, position after the record). The frequent kinds come first."""
    if kind in (CREATE, CREATE2, CREATE_CONTAINER, CREATE_TTL):
        path, at = _text(b, at, end)
        data, at = _buffer(b, at, end)
        acl, at = _acl(b, at, end)
        if kind in (CREATE, CREATE2):
            owner = session if b[at] else 0
            # 3.3 wrote no cversion
            parent, at = (_int(b, at + 1, end), at + 5) if at + 5 <= end else (-1, at + 1)
        else:
            parent = _int(b, at, end)
            owner = CONTAINER
            at = at + 4
            if kind == CREATE_TTL:
                owner = TTL_MARK | (LONG.unpack_from(b, at)[0] & MOST_TTL)
                at = at + 8
        return (Change("create", path, data, parent, acl, owner),), (), at
    if kind in (SET, RECONFIG):
        path, at = _text(b, at, end)
        data, at = _buffer(b, at, end)
        return (Change("set", path, data, _int(b, at, end)),), (), at + 4
    if kind in (CREATE_SESSION, ERROR):
        return (), (), min(at + 4, end)  # the timeout of the session, or the error code
    if kind == CLOSE_SESSION:
        return _close(b, at, end)
    if kind in (DELETE, DELETE_CONTAINER):
        path, at = _text(b, at, end)
        return (Change("delete", path),), (), at
    if kind == MULTI:
        return _multi(b, at, end, session, depth)
    if kind == SET_ACL:
        path, at = _text(b, at, end)
        acl, at = _acl(b, at, end)
        return (Change("acl", path, None, _int(b, at, end), acl),), (), at + 4
    if kind == CHECK:
        _, at = _text(b, at, end)
        return (), (), at + 4
    raise DamagedData(f"a transaction of an unknown type, {kind}", at)


def _close(b: bytes, at: int, end: int) -> Parsed:
    # before 3.6 the record is empty; a newer server that is set to write no paths leaves only a
    # digest here
    if end - at < 4:
        return (), (), at
    began = at
    paths = []
    count = _int(b, at, end)
    at += 4
    try:
        for _ in range(max(count, 0)):
            path, at = _text(b, at, end)
            paths.append(path)
    except (DamagedData, struct.error):
        return (), (), began
    return (), tuple(paths), at


def _multi(b: bytes, at: int, end: int, session: int, depth: int) -> Parsed:
    """A multi succeeds or fails as a whole: if it contains an error, it changed nothing."""
    if depth >= MOST_DEEP:
        raise DamagedData("too many nested multi operations", at)
    count = _int(b, at, end)
    at += 4
    changes: list[Change] = []
    closed: list[bytes] = []
    failed = False
    for _ in range(max(count, 0)):
        kind = _int(b, at, end)
        size = _int(b, at + 4, end)
        at += 8
        if size < 0 or at + size > end:
            raise DamagedData("an incomplete operation of a multi", at)
        if kind == ERROR:
            failed = True
        elif not failed:
            more, ended, _ = _record(b, at, at + size, kind, session, depth + 1)
            changes += more
            closed += ended
        at += size
    return (() if failed else tuple(changes)), (() if failed else tuple(closed)), at


def _int(b: bytes, at: int, end: int) -> int:
    if at + 4 > end:
        raise DamagedData("it is incomplete", at)
    found: int = INT.unpack_from(b, at)[0]
    return found


def _buffer(b: bytes, at: int, end: int) -> tuple[bytes | None, int]:
    # called for every field of every transaction, so it compares with the end only once
    size = _unpack_int(b, at)[0]
    at += 4
    if size == -1 and at <= end:
        return None, at
    if size < 0 or at + size > end:
        raise DamagedData(f"a length of {size} bytes, but only {end - at} are left", at - 4)
    return b[at : at + size], at + size


def _text(b: bytes, at: int, end: int) -> tuple[bytes, int]:
    found, at = _buffer(b, at, end)
    return found or b"", at


def _acl(b: bytes, at: int, end: int) -> tuple[bytes, int]:
    """The ACL in the on-disk format. Its parts are skipped, not parsed."""
    if b.startswith(OPEN, at):
        return OPEN, at + len(OPEN)
    began = at
    count = _int(b, at, end)
    at += 4
    for _ in range(max(count, 0)):
        _, at = _buffer(b, at + 4, end)
        _, at = _buffer(b, at, end)
    return b[began:at], at
