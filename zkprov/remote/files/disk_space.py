"""The disk space of a server's folders, and failed writes that its log reports."""

import os
import time

from .safe_files import list_folder, open_file, status_of

TAIL = 64 * 1024
"""Bytes at the end of a log that are read."""
NO_ROOM = (b"No space left on device", b"Disk quota exceeded", b"File too large")
# The first line that a server logs. Lines before it are from an earlier server.
BEGINS = b"environment:zookeeper.version="
# Only failed writes of data and epochs matter. Libraries may also fail to write to a full /tmp.
ITS_DATA = (b"server.persistence", b"SyncThread", b"AtomicFile")
FILES = 4
OVER_S = 60.0


def room_at(path: "str") -> "tuple[int, int] | None":
    """(bytes free for unprivileged users, size in bytes) of the disk where the path is, or would be. None if unknown."""
    at = os.path.abspath(path)
    while True:
        try:
            found = os.statvfs(at.encode("utf-8", "surrogateescape"))
        except (OSError, ValueError):
            if at == os.path.dirname(at):
                return None
            at = os.path.dirname(at)
            continue
        return found.f_bavail * found.f_frsize, found.f_blocks * found.f_frsize


def unwritten(folder: "str", now: "float") -> "tuple[str, str, float] | None":
    """The last failed write of the server that started last: the line in its log, the log, and its age in seconds (-1: unknown)."""
    try:
        logs = [folder + "/" + name for name in list_folder(folder) if name.endswith((".log", ".out"))]
        found = sorted(((status_of(path, follow=False).st_mtime, path) for path in logs), reverse=True)[:FILES]
    except (OSError, ValueError):
        return None
    for _, path in found:
        try:
            with open_file(path) as file:
                file.seek(0, 2)
                file.seek(max(0, file.tell() - TAIL))
                said = failure(file.read(TAIL), now)
        except OSError:
            continue
        if said is not None:
            return said[0], path, said[1]
    return None


def failure(text: "bytes", now: "float") -> "tuple[str, float] | None":
    text = text[max(0, text.rfind(BEGINS)) :]
    end = len(text)
    last = age(text, now)
    for _ in range(32):
        at = max(text.rfind(words, 0, end) for words in NO_ROOM)
        if at < 0:
            return None
        around = text[max(0, at - 500) : at + 3000]
        if any(words in around for words in ITS_DATA):
            begin = text.rfind(b"\n", 0, at) + 1
            stop = text.find(b"\n", at)
            line = text[begin : stop if stop > 0 else len(text)][:200].decode("utf-8", "replace").strip()
            ago = age(text[:at], now)
            # if the log continues for longer, the server can write again; on a full disk, the log ends there
            return None if ago - last > OVER_S else (line, ago)
        end = at
    return None


def age(before: "bytes", now: "float") -> "float":
    """Age in seconds of the last line that begins with a time, as log4j and logback write it by the host's clock; -1 if there is none."""
    for line in reversed(before[-4000:].split(b"\n")):
        try:
            day, clock = line[:19].decode("ascii").split(" ")
            parts = [int(x) for x in day.split("-")] + [int(x) for x in clock.split(":")]
            if len(parts) == 6:
                year, month, date, hour, minute, second = parts
                return max(0.0, now - time.mktime((year, month, date, hour, minute, second, 0, 0, -1)))
        except (ValueError, OverflowError):
            continue
    return -1.0
