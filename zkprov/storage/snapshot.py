"""Reads a snapshot: sessions, ACLs and every znode with its stat, verified by the checksums at its end."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable, Iterator
from typing import BinaryIO, NamedTuple

from zkprov.storage import snappy
from zkprov.storage.damage import DamagedData

FILE = struct.Struct(">4siq")
INT = struct.Struct(">i")
LONG = struct.Struct(">q")
STAT = 68
"""Bytes of a znode after its data.

They are the number of its ACL, then czxid, mzxid, ctime, mtime, version, cversion, aversion, owner,
pzxid.
"""
CHUNK = 1 << 20
MOST = 256 << 20
"""Largest accepted item, in bytes. ZooKeeper accepts none as large."""


class Node(NamedTuple):
    """One znode. `acl`: number of its ACL in this snapshot. `stat`: its 60 bytes as stored."""

    path: bytes
    data: bytes | None
    acl: int
    stat: bytes


class Source:
    """The bytes of a snapshot in order, and their Adler-32 checksum so far."""

    def __init__(self, chunk: Callable[[], bytes]) -> None:
        self._chunk = chunk
        self.buffer = b""
        self.at = 0
        self.base = 0
        self._sum = 1
        self._summed = 0

    def need(self, count: int) -> int:
        """Position in `buffer` of the next `count` bytes. Raises `DamagedData` if there are fewer."""
        if self.at + count > len(self.buffer):
            if not 0 <= count <= MOST:
                raise DamagedData(f"a length of {count} bytes", self.base + self.at)
            self._summed_up()
            parts = [self.buffer[self.at :]]
            have = len(self.buffer) - self.at
            self.base += self.at
            while have < count:
                more = self._chunk()
                if not more:
                    raise DamagedData("cut off", self.base)
                parts.append(more)
                have += len(more)
            self.buffer = b"".join(parts)
            self.at = 0
            self._summed = 0
        return self.at

    def _summed_up(self) -> None:
        self._sum = zlib.adler32(memoryview(self.buffer)[self._summed : self.at], self._sum)
        self._summed = self.at

    def checksum(self) -> int:
        """Adler-32 of all bytes taken so far."""
        self._summed_up()
        return self._sum

    def take(self, count: int) -> bytes:
        at = self.need(count)
        self.at = at + count
        return self.buffer[at : at + count]

    def number(self) -> int:
        found: int = INT.unpack(self.take(4))[0]
        return found

    def long(self) -> int:
        found: int = LONG.unpack(self.take(8))[0]
        return found

    def piece(self) -> bytes | None:
        """A buffer or text, which follows its length; None for null."""
        size = self.number()
        if size == -1:
            return None
        if size < 0:
            raise DamagedData(f"a length of {size} bytes", self.base + self.at - 4)
        return self.take(size)

    def ended(self) -> bool:
        try:
            self.need(1)
        except DamagedData:
            return True
        return False


class Snapshot:
    """A snapshot. Read it once, in this order: `sessions`, `acls`, `nodes()`.

    Only the end of `nodes()` shows whether the snapshot is complete. Each part raises `DamagedData`, with
    the offset within the uncompressed bytes.
    """

    def __init__(self, chunk: Callable[[], bytes]) -> None:
        self._source = source = Source(chunk)
        head = source.take(FILE.size)
        if head[:4] != b"ZKSN":
            raise DamagedData("this is not a ZooKeeper snapshot")
        self.sessions = tuple((source.long(), source.number()) for _ in range(self._count("sessions")))
        """(session, timeout in ms)."""
        self.acls: dict[int, bytes] = {}
        for _ in range(self._count("ACLs")):
            number = source.long()
            self.acls[number] = self._acl()
        self.digest: tuple[int, int, int] | None = None
        """(zxid, version, digest) of the tree, if the release writes it.

        `last_zxid` is written from 3.9 on.
        """
        self.last_zxid: int | None = None

    def _count(self, what: str) -> int:
        found = self._source.number()
        if not 0 <= found <= 100_000_000:
            raise DamagedData(f"{found} {what}", self._source.base + self._source.at)
        return found

    def _acl(self) -> bytes:
        source = self._source
        count = source.number()
        parts = [INT.pack(count)]
        for _ in range(max(count, 0)):
            parts.append(source.take(4))
            for _ in range(2):
                size = source.take(4)
                parts += [size, source.take(max(INT.unpack(size)[0], 0))]
        return b"".join(parts)

    def nodes(self) -> Iterator[Node]:
        """Every znode, first the root with an empty path. Verifies the checksums at the end."""
        source = self._source
        unpack = INT.unpack_from
        long = LONG.unpack_from
        need = source.need
        while True:
            at = need(4)
            size = unpack(source.buffer, at)[0]
            at = need(size + 8 if size > 0 else 8)
            buffer = source.buffer
            at += 4
            path = buffer[at : at + size] if size > 0 else b""
            if path == b"/":
                source.at = at + size
                break
            at += max(size, 0)
            length = unpack(buffer, at)[0]
            whole = 4 + max(size, 0) + 4 + max(length, 0) + STAT
            at = need(whole) + 8 + max(size, 0)
            buffer = source.buffer
            data = None if length < 0 else buffer[at : at + length]
            at += max(length, 0)
            source.at = at + STAT
            yield Node(path, data, long(buffer, at)[0], buffer[at + 8 : at + STAT])
        self._seals()

    def _seals(self) -> None:
        source = self._source
        self._seal()
        if not source.ended():
            zxid = source.long()
            version = source.number()
            if version < 2:
                text = source.piece()
                self.digest = (zxid, version, int(text, 16) if text else 0)
            else:
                self.digest = (zxid, version, source.long())
            self._seal()
        if not source.ended():
            self.last_zxid = source.long()
            self._seal()

    def _seal(self) -> None:
        source = self._source
        ours = source.checksum()
        at = source.base + source.at
        stored = source.long()
        mark = source.piece()
        if stored != ours or mark != b"/":
            raise DamagedData(f"its checksum is {ours:#x}, not {stored:#x}", at)


def plain_chunks(stream: BinaryIO, name: str) -> Callable[[], bytes]:
    """A function that returns the next uncompressed bytes, empty at the end. It may raise `DamagedData`."""
    if name.endswith(".snappy"):
        found = snappy.blocks(stream)
        return lambda: next(found, b"")
    if name.endswith(".gz"):
        return _Gunzip(stream)
    return lambda: stream.read(CHUNK)


class _Gunzip:
    def __init__(self, stream: BinaryIO) -> None:
        self._stream = stream
        self._zip = zlib.decompressobj(31)
        self._rest = b""

    def __call__(self) -> bytes:
        try:
            while True:
                raw = self._zip.unconsumed_tail or self._rest or self._stream.read(CHUNK)
                self._rest = b""
                if not raw:
                    return b""
                found = self._zip.decompress(raw, CHUNK)
                if self._zip.eof:
                    self._rest, self._zip = self._zip.unused_data, zlib.decompressobj(31)
                if found:
                    return found
        except zlib.error as error:
            raise DamagedData(f"not a valid gzip file: {error}") from None
