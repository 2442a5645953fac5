"""Uncompresses snapshots in the format of snappy-java (`snapshot.*.snappy`).

It is pure Python instead of a dependency, because few servers write such snapshots.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import BinaryIO

from zkprov.storage.damage import DamagedData

MAGIC = b"\x82SNAPPY\x00"
HEADER = len(MAGIC) + 8
INT = struct.Struct(">i")
MOST = 64 << 20
"""Largest accepted block, in uncompressed bytes. snappy-java makes blocks of 32 kB."""


def blocks(stream: BinaryIO) -> Iterator[bytes]:
    """The uncompressed bytes, block by block. Raises `DamagedData`, with the offset within the file."""
    if stream.read(HEADER)[: len(MAGIC)] != MAGIC:
        raise DamagedData("not a file of snappy-java")
    at = HEADER
    while head := stream.read(4):
        size = INT.unpack(head)[0] if len(head) == 4 else -1
        if not 0 <= size <= MOST:
            raise DamagedData("a Snappy block without a size", at)
        block = stream.read(size)
        if len(block) < size:
            raise DamagedData("ends within a Snappy block", at)
        try:
            yield plain(block)
        except IndexError:
            raise DamagedData("a damaged Snappy block", at) from None
        at += 4 + size


def plain(block: bytes) -> bytes:
    """Uncompress one raw block. Raises `DamagedData` or IndexError for damaged bytes."""
    size, at = _varint(block)
    if size > MOST:
        raise DamagedData(f"a Snappy block of {size} bytes")
    out = bytearray()
    end = len(block)
    while at < end:
        tag = block[at]
        at += 1
        if tag & 3 == 0:
            length = tag >> 2
            if length >= 60:
                more = length - 59
                length = int.from_bytes(block[at : at + more], "little")
                at += more
            length += 1
            out += block[at : at + length]
            at += length
            continue
        if tag & 3 == 1:
            length = (tag >> 2 & 7) + 4
            back = (tag >> 5) << 8 | block[at]
            at += 1
        else:
            width = 2 if tag & 3 == 2 else 4
            length = (tag >> 2) + 1
            back = int.from_bytes(block[at : at + width], "little")
            at += width
        if not 0 < back <= len(out) or len(out) > size:
            raise DamagedData("a Snappy block with a reference to before its beginning")
        begin = len(out) - back
        if back >= length:
            out += out[begin : begin + length]
        else:
            piece = bytes(out[begin:])
            out += (piece * (length // back + 1))[:length]
    if len(out) != size:
        raise DamagedData("a Snappy block with a wrong size")
    return bytes(out)


def _varint(block: bytes) -> tuple[int, int]:
    value = 0
    for at in range(5):
        byte = block[at]
        value |= (byte & 0x7F) << (7 * at)
        if byte < 0x80:
            return value, at + 1
    raise DamagedData("a Snappy block without a size")
