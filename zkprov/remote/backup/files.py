"""The files of a server that a backup needs, and what its snapshots and transaction logs contain.

`p`: the arguments of `backup.py`.
"""

import errno
import io
import os
import re
import stat
import struct
import zlib
from typing import Any, BinaryIO, Dict, Iterator, List, Optional, Tuple

from ..files.file_changes import create_file
from ..files.safe_files import Refused, entries, is_same_place, is_there, may_read, open_file, status_of
from ..files.zoo_cfg import properties, zoo_cfg_in_use
from ..problem import Problem, refusal

# No key stores and no jaas.conf: keys and passwords stay where they are.
CONFIG = re.compile(r"zoo\.cfg(\..*)?|jvm_flags|logback\.xml|log4j\.properties|java\.env|zookeeper-env\.sh")
SNAPSHOT = re.compile(r"snapshot\.([0-9a-f]{1,16})(\.gz|\.snappy)?")
COMPRESSED = (".gz", ".snappy")
LOG = re.compile(r"log\.([0-9a-f]{1,16})")
SEAL = b"\0\0\0\1/"  # the end of a snapshot that was finished
LOG_HEADER = struct.Struct(">4siq")
RECORD = struct.Struct(">qi")
TXN = struct.Struct(">qiq")  # session, cxid, zxid: how each transaction begins
TIME = struct.Struct(">q")  # in ms since 1970, after those
TIME_END = RECORD.size + TXN.size + TIME.size
CHECKSUM = struct.Struct(">q")  # before SEAL: the Adler-32 of all bytes before it
MOST_CONFIG = 1_000_000
LARGEST_RECORD = 256 << 20
LONGEST_NAME = 240
"""Leaves space for a number within the 255 bytes of a file name."""
ZEROS = 16
"""How many zeros a copied log keeps at its end. ZooKeeper writes zeros ahead in a log; one without any was cut off (TRUNC)."""
CHUNK = 1 << 20


def opened(path: str) -> BinaryIO:
    """Like `open_file`, but raises `Problem` instead of `Refused`."""
    try:
        return open_file(path)
    except Refused as error:
        raise refusal(error) from None


def config_files(p: Dict[str, Any]) -> List[Tuple[str, str]]:
    """(source, path in the backup). zoo.cfg comes before the member lists, because those that it names stay while others change."""
    zoo_cfg = zoo_cfg_in_use(p)
    saved = {}  # type: Dict[str, str]
    # the files that the server reads come first, so that they keep their names
    for source in files_in_use(zoo_cfg):
        name = "zoo.cfg" if source == zoo_cfg else os.path.basename(source)
        saved[free_name(name, saved)] = source
    for source in neighbours(p["config_dir"], zoo_cfg):
        name = os.path.basename(source)
        is_saved = is_same_place(source, saved.get(portable_name(name), ""))
        if not is_saved and is_small(source):
            saved[free_name(name, saved)] = source
    named = [(source, "config/" + name) for name, source in saved.items()]
    myid = os.path.join(p["data_dir"], "myid")
    return named + ([(myid, "data/myid")] if is_there(myid) else [])


def files_in_use(zoo_cfg: str) -> List[str]:
    """zoo.cfg and the dynamic file that it names, if they exist. Raises `Problem` if one of them cannot be saved."""
    found = [zoo_cfg] if is_plain(zoo_cfg) else []
    pointed = dynamic_file(zoo_cfg) if found else ""
    if pointed and is_there(pointed):
        if not may_read(pointed, status_of(zoo_cfg)):
            text = f"{zoo_cfg} names {pointed}, which the owner of zoo.cfg cannot read"
            raise Problem("unhealthy", text, "correct dynamicConfigFile there")
        if is_plain(pointed):
            found.append(pointed)
    for path in found:
        if not is_small(path):
            text = f"{path} has more than {MOST_CONFIG} bytes, too many for a configuration"
            raise Problem("unhealthy", text, "check the file on the host")
    return found


def neighbours(folder: str, zoo_cfg: str) -> List[str]:
    """The paths of the other files that belong to the configuration. They need not exist."""
    names = [name for name in sorted(entries(folder)) if CONFIG.fullmatch(name)]
    if is_same_place(zoo_cfg, os.path.join(folder, "zoo.cfg")):
        return [os.path.join(folder, name) for name in names]
    others = [os.path.join(folder, name) for name in names if not name.startswith("zoo.cfg")]
    return [*others, zoo_cfg + ".dynamic.next"]


def portable_name(name: str) -> str:
    """The name in printable ASCII, which every locale and JSON can hold. Other bytes are written as %XX."""
    raw = name.encode("utf-8", "surrogateescape")
    return "".join(chr(byte) if 32 <= byte < 127 else f"%{byte:02X}" for byte in raw)[:LONGEST_NAME]


def free_name(name: str, taken: Dict[str, str]) -> str:
    """The name of a file in the backup. It ends with a number if another file has the same name."""
    wanted = portable_name(name)
    found = wanted
    number = 1
    while found in taken:
        number += 1
        found = f"{wanted}.{number}"
    return found


def is_plain(path: str) -> bool:
    """Whether the path leads to a plain file."""
    try:
        return stat.S_ISREG(status_of(path).st_mode)
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            return False
        raise


def is_small(path: str) -> bool:
    try:
        return is_plain(path) and size_in_bytes(path) <= MOST_CONFIG
    except FileNotFoundError:
        # ZooKeeper has just renamed it
        return False


def dynamic_file(zoo_cfg: str) -> str:
    """The dynamic file that zoo.cfg names; empty if there is none."""
    with opened(zoo_cfg) as file:
        path = properties(file.read(MOST_CONFIG).decode("latin-1")).get("dynamicConfigFile", "")
    return os.path.join(os.path.dirname(zoo_cfg), path) if path and "\0" not in path else ""


def epochs(p: Dict[str, Any]) -> List[Tuple[str, str]]:
    """(source, path in the backup), the accepted epoch last. A server does not start if its epoch is older than its data."""
    folder = os.path.join(p["data_dir"], "version-2")
    there = [n for n in ("currentEpoch", "acceptedEpoch") if is_there(os.path.join(folder, n))]
    return [(os.path.join(folder, n), "data/version-2/" + n) for n in there]


def data_files(p: Dict[str, Any]) -> Tuple[List[str], List[str]]:
    """The newest complete snapshot, and every log with transactions since then, oldest first.

    Whether a compressed snapshot is complete is unknown. So the one before it is saved too, for ZooKeeper to fall back to.
    """
    folder = os.path.join(p["data_dir"], "version-2")
    snapshots = []  # type: List[Tuple[int, str]]
    for zxid, path in reversed(with_zxids(SNAPSHOT, folder)):
        compressed = path.endswith(COMPRESSED)
        if compressed or finished(path):
            snapshots.append((zxid, path))
            if not compressed or len(snapshots) == 2:
                break
    if not snapshots:
        text = f"no complete snapshot in {folder}"
        raise Problem(
            "unhealthy",
            text,
            "check the server, or back up the data of another one: zkprov backup create --data-of SERVER",
        )
    logs = with_zxids(LOG, os.path.join(p["data_log_dir"], "version-2"))
    first = max((z for z, _ in logs if z <= snapshots[-1][0]), default=0)
    return [path for _, path in snapshots], [path for z, path in logs if z >= first]


def with_zxids(pattern: "re.Pattern[str]", folder: str) -> List[Tuple[int, str]]:
    """(zxid in the name, path) of the files that match, oldest first."""
    return sorted(
        (zxid_of(pattern, name), os.path.join(folder, name)) for name in entries(folder) if pattern.fullmatch(name)
    )


def finished(snapshot: str) -> bool:
    with opened(snapshot) as file:
        size = file.seek(0, os.SEEK_END)
        file.seek(max(0, size - len(SEAL)))
        return size > len(SEAL) and file.read(len(SEAL) + 1) == SEAL


def check_snapshot(snapshot: str) -> None:
    """Raises ValueError if the checksum at the end of an uncompressed snapshot is wrong. ZooKeeper would not load it."""
    checksum = zlib.adler32(b"")
    with opened(snapshot) as file:
        left = os.fstat(file.fileno()).st_size - CHECKSUM.size - len(SEAL)
        for start in range(0, left, CHUNK):
            checksum = zlib.adler32(file.read(min(CHUNK, left - start)), checksum)
        if file.read(CHUNK) != CHECKSUM.pack(checksum) + SEAL:
            raise ValueError("its checksum is wrong")


def filled(path: str) -> int:
    """Size without the zeros that ZooKeeper writes ahead. A transaction ends with a B."""
    with opened(path) as file:
        end = file.seek(0, os.SEEK_END)
        while end > 0:
            begin = max(0, end - CHUNK)
            file.seek(begin)
            kept = file.read(end - begin).rstrip(b"\0")
            if kept:
                return begin + len(kept)
            end = begin
    return 0


def saved_size(path: str) -> int:
    """Bytes of a log that a backup saves: those in use, and a few of the zeros after them."""
    return min(size_in_bytes(path), filled(path) + ZEROS)


def size_in_bytes(path: str) -> int:
    return status_of(path).st_size


def older_files(p: Dict[str, Any], snapshots: List[str], logs: List[str]) -> Tuple[List[str], List[str]]:
    """Older snapshots and logs, if a leader sent the newest snapshot. Otherwise none.

    The server may have taken over another history. Then only these files have the writes that it acknowledged before.
    """
    at = zxid_of(SNAPSHOT, snapshots[-1]) if snapshots else 0
    try:
        own = max((z for log in logs[:1] for z, _ in records(log) if z <= at), default=0)
    except ValueError:
        own = 0
    if own == at or not logs or zxid_of(LOG, logs[0]) > at:
        return [], []
    known = with_zxids(SNAPSHOT, os.path.join(p["data_dir"], "version-2"))
    known_logs = with_zxids(LOG, os.path.join(p["data_log_dir"], "version-2"))
    first = zxid_of(LOG, logs[0])
    return [path for z, path in known if z < at], [path for z, path in known_logs if z < first]


def zxid_of(pattern: "re.Pattern[str]", path: str) -> int:
    match = pattern.fullmatch(os.path.basename(path))
    return int(match.group(1), 16) if match else 0


def last_zxid(log: str) -> int:
    """The zxid of the last complete transaction in a log; 0 if it has none. Raises ValueError if one before its end is damaged."""
    return max((zxid for zxid, _ in records(log)), default=0)


def reached(p: Dict[str, Any]) -> Dict[str, Any]:
    """How recent the data on a server's disk is, whether it runs or not.

    `accepted`, `current`: epochs, None if unknown. `zxid`: of the last complete transaction, otherwise of the newest complete `snapshot`.
    `last_ms`: time of that transaction by the leader's clock, 0 for a snapshot. `damaged`: what could not be read.
    """
    found = {"accepted": None, "current": None, "zxid": 0, "snapshot": 0, "last_ms": 0, "damaged": ""}  # type: Dict[str, Any]
    for path, saved in epochs(p):
        with opened(path) as file:
            text = file.read(64).decode("ascii", "replace").strip()
        found["current" if saved.endswith("currentEpoch") else "accepted"] = int(text) if text.isdigit() else None
    try:
        snapshots, logs = data_files(p)
    except Problem as problem:
        return {**found, "damaged": problem.text}
    found["zxid"] = found["snapshot"] = zxid_of(SNAPSHOT, snapshots[0])
    for log in reversed(logs):
        last = b""
        try:
            for zxid, record in records(log):
                if zxid > found["zxid"]:
                    found["zxid"], last = zxid, record
        except ValueError as error:
            found["damaged"] = f"{log}: {error}"
        if last:
            found["last_ms"] = TIME.unpack_from(last, RECORD.size + TXN.size)[0] if len(last) > TIME_END else 0
            break
    return found


def copy_without_repeated(
    source: str, target: str, reached: int, owner: Optional[Tuple[int, int]] = None
) -> Tuple[int, int]:
    """Copies a log without the transactions up to `reached`, which were copied before. Returns the last zxid, and how many were left out.

    An incomplete transaction at the end is not copied. Raises ValueError like `last_zxid`.
    """
    left_out = 0
    with open_file(source) as file, create_file(target, owner) as out:
        out.write(file.read(LOG_HEADER.size))
        for zxid, record in records(source):
            if zxid > reached:
                out.write(record)
                reached = zxid
            else:
                left_out += 1
    return reached, left_out


def records(log: str) -> Iterator[Tuple[int, bytes]]:
    """(zxid, bytes in the log) of each complete transaction. Raises ValueError if one before the end is damaged."""
    with opened(log) as file:
        size = os.fstat(file.fileno()).st_size
        if size < LOG_HEADER.size:
            return
        if LOG_HEADER.unpack(file.read(LOG_HEADER.size))[0] != b"ZKLG":
            raise ValueError("not a ZooKeeper transaction log")
        while True:
            at = file.tell()
            head = file.read(RECORD.size)
            if len(head) < RECORD.size:
                return
            crc, length = RECORD.unpack(head)
            if length <= 0 and not (crc or length):
                return
            if length < TXN.size or at + RECORD.size + length + 1 > size:
                return
            if length > LARGEST_RECORD:
                raise ValueError(f"a transaction of {length} bytes at byte {at}")
            body = file.read(length)
            if file.read(1) != b"B" or zlib.adler32(body) & 0xFFFFFFFF != crc:
                raise ValueError(f"damaged at byte {at}")
            yield TXN.unpack(body[: TXN.size])[2], head + body + b"B"


# --- to which ensemble the data belongs

LASTING = ("/zkprov/ensemble", "/cluster/id")
CREATE = 1
CREATE2 = 15
DELETE = 2
MULTI = 14


class JuteReader:
    """Reads jute, the format of ZooKeeper's records. Raises ValueError for an incomplete one."""

    def __init__(self, file: BinaryIO) -> None:
        self.file = file

    def take(self, size: int) -> bytes:
        if size > LARGEST_RECORD:
            raise ValueError(f"a record of {size} bytes")
        found = self.file.read(size) if size > 0 else b""
        if size > 0 and len(found) < size:
            raise ValueError("it ends in the middle of a record")
        return found

    def number(self, form: str) -> int:
        return int(struct.unpack(">" + form, self.take(struct.calcsize(form)))[0])

    def text(self) -> str:
        return self.take(self.number("i")).decode("utf-8", "replace")

    def acls(self) -> None:
        for _ in range(self.number("i")):
            self.number("i")
            self.text()
            self.text()


def identifies_history(path: str) -> bool:
    """Whether the creation of this znode can identify a history: it is in `LASTING`, or a child of the root."""
    return path in LASTING or (path.count("/") == 1 and path not in ("/", "/zookeeper"))


def read_history(p: Dict[str, Any]) -> Dict[str, Any]:
    """The znode that identifies the history on a disk, with its czxid and ctime as a session would read them, and the last zxid.

    Reads the newest complete snapshot and the logs after it. Raises ValueError if that is impossible.
    """
    snapshots, logs = data_files(p)
    known = {}  # type: Dict[str, Tuple[int, int]]
    if snapshots[0].endswith(COMPRESSED):
        raise ValueError("its snapshots are compressed")
    with opened(snapshots[0]) as file:
        read_snapshot(JuteReader(file), known)
    last = zxid_of(SNAPSHOT, snapshots[0])
    for log in logs:
        for zxid, record in records(log):
            last = max(last, zxid)
            read_transaction(io.BytesIO(record[RECORD.size :]), known)
    path = next((path for path in (*LASTING, *sorted(known)) if path in known), "")
    czxid, ctime_ms = known.get(path, (0, 0))
    return {"path": path, "czxid": czxid, "ctime_ms": ctime_ms, "zxid": last}


def read_snapshot(read: JuteReader, known: Dict[str, Tuple[int, int]]) -> None:
    """Adds the znodes that can identify a history to `known`: path → (czxid, ctime in ms)."""
    if read.take(4) != b"ZKSN":
        raise ValueError("not a ZooKeeper snapshot")
    read.take(12)
    read.take(12 * read.number("i"))
    for _ in range(read.number("i")):
        read.number("q")
        read.acls()
    while True:
        path = read.text()
        if path == "/":
            return
        read.take(read.number("i"))
        read.number("q")
        czxid, _, ctime, _ = (read.number("q") for _ in range(4))
        read.take(12)
        owner = read.number("q")
        read.number("q")
        if owner == 0 and identifies_history(path):
            known[path] = (czxid, ctime)


def read_transaction(file: BinaryIO, known: Dict[str, Tuple[int, int]]) -> None:
    """Updates `known` (see `read_snapshot`) with what one transaction creates or deletes."""
    read = JuteReader(file)
    read.take(12)
    zxid = read.number("q")
    when = read.number("q")
    kind = read.number("i")
    changes = [(kind, read)]
    if kind == MULTI:
        changes = []
        for _ in range(read.number("i")):
            kind = read.number("i")
            changes.append((kind, JuteReader(io.BytesIO(read.take(read.number("i"))))))
    for kind, change in changes:
        if kind == DELETE:
            known.pop(change.text(), None)
        elif kind in (CREATE, CREATE2):
            path = change.text()
            change.take(change.number("i"))
            change.acls()
            ephemeral = change.take(1) != b"\0"
            if identifies_history(path) and not ephemeral:
                known.setdefault(path, (zxid, when))
