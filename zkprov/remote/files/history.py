"""How recent the data on a server's disk is, determined fast: from its epochs, and the names and times of its snapshots and logs."""

import os
import struct

from .safe_files import list_folder, open_file, status_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


MOST_FILES = 200
MOST_BYTES = 64 * 1024 * 1024
# A record: checksum (8), length (4), then the header: session (8), cxid (4), zxid (8), time (8), type (4); at the end one byte 'B'.
HEAD = 16
RECORD = struct.Struct(">qiqiqqi")
SNAPSHOT_END = b"\0\0\0\1/"


def history_at(data: "str", logs: "str", read_log: "bool") -> "dict[str, Any]":
    """The content of two folders `version-2`.

    `accepted`, `current`: epochs. `damaged`: the files of epochs that have no number. `snapshots`, `logs`: the zxids in their names,
    rising, at most `MOST_FILES`. `oldest`, `newest`: times of these files, in seconds since 1970. `last`: the zxid of the last transaction,
    if `read_log`; a log that is in use may be large. `snapshot_bytes`: see `newest_snapshot_bytes`.
    `started_empty`: an epoch is -1, which a server writes if it starts without data and may not vote.
    """
    found = {}  # type: dict[str, Any]
    for key, file in (("accepted", "acceptedEpoch"), ("current", "currentEpoch")):
        text = epoch_in(data + "/" + file)
        if text is not None and text.isdigit() and len(text) < 19:
            found[key] = int(text)
        elif text == b"-1":
            found["started_empty"] = True
        elif text is not None:
            found.setdefault("damaged", []).append(file)
    times = []  # type: list[float]
    zxids = {b"snapshot.": [], b"log.": []}  # type: dict[bytes, list[tuple[int, bytes]]]
    for folder, kind in ((data, b"snapshot."), (logs, b"log.")):
        for name, zxid, written in named(folder, kind):
            times.append(written)
            zxids[kind].append((zxid, name))
    if times:
        found["oldest"], found["newest"] = min(times), max(times)
    for kind, key in ((b"snapshot.", "snapshots"), (b"log.", "logs")):
        found[key] = [zxid for zxid, _ in sorted(zxids[kind])[-MOST_FILES:]]
    size = newest_snapshot_bytes([name for _, name in sorted(zxids[b"snapshot."])])
    if size is not None:
        found["snapshot_bytes"] = size
    if read_log and zxids[b"log."]:
        last = last_zxid(max(zxids[b"log."])[1])
        if last is not None:
            found["last"] = last
    return found


def newest_snapshot_bytes(paths: "list[bytes]") -> "int | None":
    """The size of the newest complete snapshot among the last two of `paths`; None if there is none.

    The last one may still be written. A compressed one never counts as complete.
    """
    for path in reversed(paths[-2:]):
        try:
            with open_file(path) as file:
                file.seek(-len(SNAPSHOT_END), os.SEEK_END)
                if file.read(len(SNAPSHOT_END)) == SNAPSHOT_END:
                    return file.tell()
        except (OSError, ValueError):
            continue
    return None


def epoch_in(path: "str") -> "bytes | None":
    """The text of the file; None if it is missing or cannot be read."""
    try:
        with open_file(path) as file:
            return file.read(64).strip()
    except (OSError, ValueError):
        return None


def named(folder: "str", kind: "bytes") -> "list[tuple[bytes, int, float]]":
    """(path, zxid, time) of each file of that kind."""
    found = []
    try:
        for name in map(os.fsencode, list_folder(folder)):
            # in the name of a compressed snapshot, the method follows the zxid
            zxid = name[len(kind) :].split(b".")[0]
            if name.startswith(kind) and 0 < len(zxid) <= 16 and not zxid.strip(b"0123456789abcdefABCDEF"):
                path = folder.encode("utf-8", "surrogateescape") + b"/" + name
                found.append((path, int(zxid, 16), status_of(path, follow=False).st_mtime))
    except (OSError, ValueError):
        pass
    return found


def last_zxid(path: "bytes") -> "int | None":
    """The zxid of a log's last complete transaction; None if it has none, or is larger than `MOST_BYTES`."""
    last = None
    try:
        with open_file(path) as file:
            if file.read(4) != b"ZKLG":
                return None
            at = HEAD
            while at < MOST_BYTES:
                file.seek(at)
                piece = file.read(RECORD.size)
                if len(piece) < RECORD.size:
                    return last
                _, length, _, _, zxid, _, _ = RECORD.unpack(piece)
                # preallocated, and not written yet
                if length <= 0:
                    return last
                file.seek(at + 12 + length)
                if file.read(1) != b"B":
                    return last
                last = zxid
                at = at + 12 + length + 1
    except (OSError, ValueError):
        pass
    return None
