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
"""What precedes a transaction: its checksum and its length."""
END_MARK = 0x42
"""The byte that follows a transaction."""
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
    yield from _records_after_header(stream, place, min(size, MOST), flawed)


def _records_after_header(
    stream: BinaryIO, place: str, max_length: int, flawed: Callable[[Flaw], None]
) -> Iterator[tuple[int, bytes]]:
    # looked up once, for speed: a log has millions of transactions
    read = stream.read
    unpack = RECORD.unpack
    head_size = RECORD.size
    adler32 = zlib.adler32

    at = FILE.size
    while True:
        head = read(head_size)
        if len(head) < head_size:
            if head.strip(b"\0"):
                flawed(Flaw(place, at, "ends within a transaction, which is lost"))
            return

        crc, length = unpack(head)
        if length <= 0 and not crc:
            return  # the zeros that were allocated in advance
        if length < LEAST or length > max_length:
            flawed(Flaw(place, at, f"a length of {length} bytes, which is impossible: the rest of the file is lost"))
            return

        body = read(length + 1)
        if len(body) <= length or body[length] != END_MARK:
            flawed(Flaw(place, at, _describe_bad_end(body, length)))
            return

        body = body[:length]
        if adler32(body) != crc:
            flawed(Flaw(place, at, f"a transaction of {length} bytes has a wrong checksum, and is left out"))
        else:
            yield at, body
        at += head_size + length + 1


def _describe_bad_end(body: bytes, length: int) -> str:
    """What is wrong with a transaction of `length` bytes that is not followed by the end mark."""
    if len(body) <= length:
        return f"ends within a transaction of {length} bytes, which is lost"
    if not body[-16:].strip(b"\0"):  # not even the last bytes were written
        return "only partly written: this transaction and all later ones are lost"
    return "a transaction does not end where it should: the rest of the file is lost"
