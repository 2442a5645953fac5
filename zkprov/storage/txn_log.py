"""Reads a transaction log as a stream of complete transactions.

Reports damage and uses the intact rest.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable, Iterator
from typing import BinaryIO

from zkprov.storage.damage import Flaw

FILE = struct.Struct(">4siq")
RECORD = struct.Struct(">qi")
LEAST = 32
"""Bytes of the smallest transaction, which has only a header."""
MOST = 64 << 20
"""Largest accepted transaction, in bytes.

ZooKeeper's own limit for a request (`jute.maxbuffer`) is 1 MB by default.
"""


def records(stream: BinaryIO, place: str, size: int, flawed: Callable[[Flaw], None]) -> Iterator[tuple[int, bytes]]:
    """(offset, body) of each complete transaction in a log of `size` bytes, verified by its checksum.

    `flawed` is called for each damaged part. A transaction that is damaged in place is skipped, and
    reading continues if its end can be found. Zeros that ZooKeeper allocated in advance are the end
    of the file, not damage.
    """
    head = stream.read(FILE.size)
    if not head.strip(b"\0"):
        return  # created, but nothing is written yet
    if len(head) < FILE.size or head[:4] != b"ZKLG":
        flawed(Flaw(place, 0, "this is not a ZooKeeper transaction log"))
        return
    at = FILE.size
    read = stream.read
    unpack = RECORD.unpack
    adler = zlib.adler32
    most = min(size, MOST)
    while True:
        head = read(12)
        if len(head) < 12:
            if head.strip(b"\0"):
                flawed(Flaw(place, at, "ends within a transaction, which is lost"))
            return
        crc, length = unpack(head)
        if length <= 0 and not crc:
            return
        if length < LEAST or length > most:
            flawed(Flaw(place, at, f"a length of {length} bytes, which is impossible: the rest of the file is lost"))
            return
        body = read(length + 1)
        if len(body) <= length:
            flawed(Flaw(place, at, f"ends within a transaction of {length} bytes, which is lost"))
            return
        if body[length] != 0x42:
            if not body[-16:].strip(b"\0"):  # not even the last bytes were written
                flawed(Flaw(place, at, "only partly written: this transaction and all later ones are lost"))
                return
            flawed(Flaw(place, at, "a transaction does not end where it should: the rest of the file is lost"))
            return
        body = body[:length]
        if adler(body) != crc:
            flawed(Flaw(place, at, f"a transaction of {length} bytes has a wrong checksum, and is left out"))
        else:
            yield at, body
        at += length + 13
