"""Reads jute, the format of the records in ZooKeeper's snapshots and transactions."""

import struct

from .data_format import LARGEST_RECORD

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Iterator, List, Tuple

    Acl = List[Tuple[bytes, bytes]]

HEADER = struct.Struct(">8s12xqi")
"""The session, the time and the type of a transaction."""
LENGTH = struct.Struct(">i")
OPERATION = struct.Struct(">ii")
"""The type and the length of a part of a `MULTI`."""
INCOMPLETE = "it ends in the middle of a record"

# ZooDefs.OpCode
CREATE_TTL = 21
PLAIN_CREATES = (1, 15)
CREATES = (*PLAIN_CREATES, 19, CREATE_TTL)
DELETES = (2, 20)
SET_DATA = 5
SET_ACL = 7
MULTI = 14
ERROR = -1
CREATE_SESSION = -10
CLOSE_SESSION = -11
CHANGES = frozenset((*CREATES, *DELETES, SET_DATA, SET_ACL))


class Fields:
    """Reads fields from a stream. Raises `ValueError` for an incomplete one."""

    def __init__(self, stream: "Any") -> None:
        self._read = stream.read

    def take(self, size: int) -> bytes:
        content: bytes = self._read(size)
        if len(content) < size:
            raise ValueError(INCOMPLETE)
        return content

    def number(self) -> int:
        return int.from_bytes(self.take(4), "big", signed=True)

    def buffer(self) -> bytes:
        """Bytes that follow their length."""
        size = self.number()
        if size > LARGEST_RECORD:
            raise ValueError(f"a record of {size} bytes")
        return self.take(size) if size > 0 else b""

    def acl(self) -> "Acl":
        """The scheme and the identity of each entry."""
        entries = []
        for _ in range(self.number()):
            self.number()  # the permissions
            entries.append((self.buffer(), self.buffer()))
        return entries


def changes_in(body: bytes) -> "Iterator[Tuple[int, bytes, bytes]]":
    """The type, the path and the other fields of each change of a znode in a transaction. A `MULTI` may have several."""
    whole = HEADER.unpack_from(body)[2]
    for kind, begin, end in parts_of(body) if whole == MULTI else [(whole, HEADER.size, len(body))]:
        if kind in CHANGES:
            path_begin = begin + LENGTH.size
            path_end = path_begin + int.from_bytes(body[begin:path_begin], "big")
            if path_end > end:
                raise ValueError(INCOMPLETE)
            yield kind, body[path_begin:path_end], body[path_end:end]


def parts_of(multi: bytes) -> "List[Tuple[int, int, int]]":
    """The type, the beginning and the end of each operation; none if one of them has failed."""
    parts = []
    end = HEADER.size + LENGTH.size
    try:
        for _ in range(LENGTH.unpack_from(multi, HEADER.size)[0]):
            kind, size = OPERATION.unpack_from(multi, end)
            if kind == ERROR:
                return []
            begin = end + OPERATION.size
            end = begin + size
            if not begin <= end <= len(multi):
                raise ValueError(INCOMPLETE)
            parts.append((kind, begin, end))
    except struct.error:
        raise ValueError(INCOMPLETE) from None
    return parts
