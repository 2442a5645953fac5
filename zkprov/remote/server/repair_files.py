"""Reads and writes what the repair of an overwritten zoo.cfg needs: dynamic configurations, and single logged transactions."""

import os
import re
import zlib

from ..files.data_format import SMALLEST_RECORD, LogReader
from ..files.history import list_data_files
from ..files.records import write
from ..files.safe_files import list_folder, may_read, open_file, status_of
from .server_files import check_files, check_plain_file

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, Iterable, Iterator, List, Optional, Tuple


DYNAMIC_FILE = re.compile(r"(.+)\.dynamic\.([0-9a-f]{1,16})")
LONGEST_DYNAMIC_FILE = 1000000


def newest_dynamic_file(zoo_cfg: str, folders: "Iterable[str]") -> "Dict[str, str]":
    """`path` and `text` of the configuration with the highest version that ZooKeeper left in `folders`; empty if there is none.

    Files with another name than that of zoo.cfg belong to another server. A moved zoo.cfg is always named `zoo.cfg`.
    """
    prefixes = (os.path.basename(zoo_cfg), "zoo.cfg")
    versions = []  # type: List[Tuple[int, str]]
    for folder in folders:
        try:
            names = list_folder(folder)
        except OSError:
            continue
        for name in names:
            match = DYNAMIC_FILE.fullmatch(name)
            if match and match.group(1) in prefixes:
                versions.append((int(match.group(2), 16), os.path.join(folder, name)))

    for _version, path in sorted(versions, reverse=True):
        try:
            # the server's user can create files here, and must not make root read others
            if may_read(path, status_of(zoo_cfg), entered=os.path.dirname(path)):
                with open_file(path) as file:
                    return {"path": path, "text": file.read(LONGEST_DYNAMIC_FILE).decode("latin-1")}
        except OSError:
            continue
    return {}


def write_dynamic_file(zoo_cfg: str, version: int, text: str) -> str:
    """Writes a configuration next to zoo.cfg, with ZooKeeper's name for it and the owner of zoo.cfg. Returns its path."""
    path = f"{zoo_cfg}.dynamic.{version:x}"
    check_files([path])
    write(path, text.encode("latin-1"), 0o644, check_plain_file(zoo_cfg))
    return path


def logged_transaction(folder: str, zxid: "Optional[int]") -> "List[int]":
    """Zxid and checksum of a transaction in the logs of a folder `version-2`; empty if it is not there.

    `zxid`: None for the last one
    """
    for log in reversed(list_data_files(folder, b"log.")):
        if zxid is not None and log.zxid > zxid:
            continue
        transaction = []  # type: List[int]
        for logged, checksum in transactions_in(log.path):
            if zxid is not None and logged > zxid:
                break
            if zxid in (None, logged):
                transaction = [logged, checksum]
        # the newest log may have no transaction yet
        if transaction or zxid is not None:
            return transaction
    return []


def transactions_in(path: bytes) -> "Iterator[Tuple[int, int]]":
    """Zxid and checksum of each intact transaction in a log.

    Only its header counts, which has its session and its time. Servers of other releases, or without digests, log the rest
    differently.
    """
    with open_file(path) as file:
        for _, zxid, body in LogReader(file, skipped=lambda _: None):
            yield zxid, zlib.crc32(body[:SMALLEST_RECORD])
