"""Recognises the known reasons why a server fails, in an entry of its log, and finds the files that the entry does not name."""

import os
import re
from typing import List, Tuple

from ..files.data_format import LOG_HEADER_BYTES
from ..files.history import has_log_header
from ..files.safe_files import list_folder, open_file

FAILURE_KINDS = [
    ("threads", r"OutOfMemoryError: unable to create (?:new )?native thread"),
    ("memory", r"OutOfMemoryError|insufficient memory for the Java|killed by the OOM killer"),
    ("disk-space", r"No space left on device|Disk quota exceeded|File too large"),
    ("open-files", r"Too many open files"),
    ("key-store", r"KeyManagerException|TrustManagerException"),
    ("access", r"Permission denied|AccessDeniedException|Read-only file system|Cannot write to \w+ directory"),
    ("port", r"BindException.{0,500}Address already in use"),
    ("address", r"BindException.{0,500}Cannot assign requested address"),
    ("too-large", r"Unreasonable length"),
    ("log-header", r"has invalid magic number|(?s:EOFException.{0,5000}\.inStreamCreated\()"),
    ("log", r"CRC check failed|Committed proposal cached out of order"),
    ("snapshot", r"Not able to find valid snapshots"),
    ("no-snapshot", r"No snapshot found, but there are log entries"),
    ("later-epoch", r"Leaders epoch, \w+ is less than accepted epoch"),
    ("epoch", r"Found .{0,100} in .{0,500}Epoch|The (?:current|accepted) epoch, .{0,100} is (?:older|less) than"),
]
"""Kind → its words in an entry with the stack trace. The first that matches counts."""
EXHAUSTED = ("threads", "memory", "disk-space", "open-files")
"""Kinds that cause all kinds of other errors after them."""
LOG_CHUNK_BYTES = 1024 * 1024


def failure_kind(entry: str) -> str:
    """The kind of failure in the entry of a log; empty if it is not a known one."""
    return next((kind for kind, words in FAILURE_KINDS if re.search(words, entry)), "")


def logs_without_header(folder: str) -> Tuple[List[str], bool]:
    """The paths of the transaction logs in `folder` that lack a header, and whether they can be left out.

    They can if they are the newest ones, and too short or all zeros: a crash leaves such files. Any other one has lost
    transactions.
    """
    try:
        names = [name for name in list_folder(folder) if re.fullmatch(r"log\.[0-9a-f]+", name)]
        paths = [os.path.join(folder, name) for name in sorted(names, key=lambda name: int(name[4:], 16))]
        bad = [path for path in paths if not has_log_header(path)]
        are_newest = bool(bad) and bad == paths[-len(bad) :]
        return bad, are_newest and all(is_blank_log(path) for path in bad)
    except OSError:
        return [], False


def is_blank_log(path: str) -> bool:
    """Whether the file is shorter than a header, or has only zeros up to its end."""
    with open_file(path) as file:
        chunk = file.read(LOG_CHUNK_BYTES)
        if len(chunk) < LOG_HEADER_BYTES:
            return True
        while chunk:
            if chunk.count(0) < len(chunk):
                return False
            chunk = file.read(LOG_CHUNK_BYTES)
    return True
