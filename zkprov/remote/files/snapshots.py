"""Verifies the file of a snapshot."""

import gzip
import os
import struct
import sys
import zlib

from .data_format import CHUNK, SNAPSHOT_END

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import BinaryIO

SEAL_BYTES = 8 + len(SNAPSHOT_END)


def has_right_seal(file: "BinaryIO", name: str, most_bytes: int = sys.maxsize) -> "bool | None":
    """Whether a snapshot ends with the Adler-32 of all earlier bytes; None if it is too large, or compressed with snappy."""
    if name.endswith(".snappy") or os.fstat(file.fileno()).st_size > most_bytes:
        return None
    checksum = zlib.adler32(b"")
    tail = b""
    plain = gzip.GzipFile(fileobj=file) if name.endswith(".gz") else file
    try:
        for chunk in iter(lambda: plain.read(CHUNK), b""):
            if plain.tell() > most_bytes:
                return None
            content = tail + chunk
            checksum = zlib.adler32(content[:-SEAL_BYTES], checksum)
            tail = content[-SEAL_BYTES:]
    except (EOFError, zlib.error, OSError):
        return False
    return tail == struct.pack(">q", checksum) + SNAPSHOT_END
