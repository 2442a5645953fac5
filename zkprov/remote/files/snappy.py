"""Uncompresses snapshots in the format of snappy-java (`snapshot.*.snappy`).

It is pure Python instead of a dependency, because hosts have only the standard library.
"""

import io
import struct

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, BinaryIO, Iterator, Tuple

MAGIC = b"\x82SNAPPY\x00"
HEADER = len(MAGIC) + 8
INT = struct.Struct(">i")
MOST = 64 << 20
"""Largest accepted block, in uncompressed bytes. snappy-java makes blocks of 32 kB."""

# The two low bits of a tag say what follows: literal bytes, or a copy of earlier bytes whose
# distance takes 1, 2 or 4 bytes.
_LITERAL = 0
_COPY_1 = 1
_COPY_2 = 2


class DamagedBlock(ValueError):
    def __init__(self, what: str, offset: int = 0) -> None:
        super().__init__(what)
        self.offset = offset


class SnappyFile(io.RawIOBase):
    """The uncompressed bytes as a stream."""

    def __init__(self, stream: "BinaryIO") -> None:
        self._blocks = filter(None, blocks(stream))
        self._rest = memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: "Any") -> int:
        block = self._rest or memoryview(next(self._blocks, b""))
        size = min(len(block), len(buffer))
        buffer[:size] = block[:size]
        self._rest = block[size:]
        return size


def blocks(stream: "BinaryIO") -> "Iterator[bytes]":
    """The uncompressed bytes, block by block. Raises `DamagedBlock`, with the offset within the file."""
    if stream.read(HEADER)[: len(MAGIC)] != MAGIC:
        raise DamagedBlock("not a file of snappy-java")
    at = HEADER
    for head in iter(lambda: stream.read(4), b""):
        size = INT.unpack(head)[0] if len(head) == 4 else -1
        if not 0 <= size <= MOST:
            raise DamagedBlock("a Snappy block without a size", at)
        block = stream.read(size)
        if len(block) < size:
            raise DamagedBlock("ends within a Snappy block", at)
        try:
            yield plain(block)
        except IndexError:
            raise DamagedBlock("a damaged Snappy block", at) from None
        at += 4 + size


def plain(block: bytes) -> bytes:
    """Uncompress one raw block. Raises `DamagedBlock` or IndexError for damaged bytes."""
    size, at = _varint(block)
    if size > MOST:
        raise DamagedBlock(f"a Snappy block of {size} bytes")
    out = bytearray()
    end = len(block)
    while at < end:
        tag = block[at]
        at += 1
        kind = tag & 3
        if kind == _LITERAL:
            length = tag >> 2
            if length >= 60:  # the length is in the next 1 to 4 bytes
                length_bytes = length - 59
                length = int.from_bytes(block[at : at + length_bytes], "little")
                at += length_bytes
            length += 1
            out += block[at : at + length]
            at += length
            continue

        if kind == _COPY_1:
            length = (tag >> 2 & 7) + 4
            distance = (tag >> 5) << 8 | block[at]
            at += 1
        else:
            width = 2 if kind == _COPY_2 else 4
            length = (tag >> 2) + 1
            distance = int.from_bytes(block[at : at + width], "little")
            at += width
        if not 0 < distance <= len(out) or len(out) > size:
            raise DamagedBlock("a Snappy block with a reference to before its beginning")
        begin = len(out) - distance
        if distance >= length:
            out += out[begin : begin + length]
        else:
            # the copy overlaps its own output, so the piece repeats
            piece = bytes(out[begin:])
            out += (piece * (length // distance + 1))[:length]
    if len(out) != size:
        raise DamagedBlock("a Snappy block with a wrong size")
    return bytes(out)


def _varint(block: bytes) -> "Tuple[int, int]":
    """The number at the beginning of a block, and the position after it."""
    value = 0
    for at in range(5):
        byte = block[at]
        value |= (byte & 0x7F) << (7 * at)
        if byte < 0x80:
            return value, at + 1
    raise DamagedBlock("a Snappy block without a size")
