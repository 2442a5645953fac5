"""Reads jute, the format of the records in ZooKeeper's snapshots and transactions."""

import io
import struct

from .data_format import LARGEST_RECORD

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Container, List, Tuple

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


class Transaction:
    """`changes`: the type and the fields of each operation. A `MULTI` has several, or none if one of them has failed.

    `kinds`: if given, operations of other types are left out, which saves most of the time
    """

    def __init__(self, body: bytes, kinds: "Container[int] | None" = None) -> None:
        if len(body) < HEADER.size:
            raise ValueError(INCOMPLETE)
        self.session, self.time_ms, self.kind = HEADER.unpack_from(body)
        self.changes = []  # type: List[Tuple[int, Fields]]
        for kind, begin, end in parts_of(body) if self.kind == MULTI else [(self.kind, HEADER.size, len(body))]:
            if kinds is None or kind in kinds:
                self.changes.append((kind, Fields(io.BytesIO(body[begin:end]))))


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
