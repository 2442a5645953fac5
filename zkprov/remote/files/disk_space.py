"""The disk space of a server's folders, and failed writes that its log reports."""

import os
import time

from .safe_files import list_folder, open_file, status_of

TAIL = 64 * 1024
"""Bytes at the end of a log that are read."""
DISK_FULL = (b"No space left on device", b"Disk quota exceeded", b"File too large")
# The first line that a server logs. Lines before it are from an earlier server.
BEGINS = b"environment:zookeeper.version="
# Only failed writes of data and epochs matter. Libraries may also fail to write to a full /tmp.
DATA_WRITERS = (b"server.persistence", b"SyncThread", b"AtomicFile")
MOST_LOGS = 4
MOST_ERRORS = 32
OVER_S = 60.0
"""A failure is over if the log continues for this long after it."""


def disk_space_at(path: str) -> "tuple[int, int] | None":
    """(bytes free for unprivileged users, size in bytes) of the disk where the path is, or would be. None if unknown."""
    at = os.path.abspath(path)
    while True:
        try:
            disk = os.statvfs(at.encode("utf-8", "surrogateescape"))
        except (OSError, ValueError):
            if at == os.path.dirname(at):
                return None
            at = os.path.dirname(at)
            continue
        return disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize


def folder_to_measure(data_dir: str) -> str:
    """A dataDir or dataLogDir; or its `version-2`, if a mount or a link puts that on another disk."""
    versioned = os.path.join(data_dir, "version-2")
    try:
        devices = {os.stat(path.encode("utf-8", "surrogateescape")).st_dev for path in (data_dir, versioned)}
    except (OSError, ValueError):
        return data_dir
    return versioned if len(devices) > 1 else data_dir


def config_space_at(folder: str) -> "dict[str, object] | None":
    """The fields of `DiskSpace` for the folder of zoo.cfg. None for a read-only disk, which has no free space by design."""
    disk = _writable_disk(folder)
    if disk is None or not disk.f_blocks:
        return None
    return {"path": folder, "free": disk.f_bavail * disk.f_frsize, "size": disk.f_blocks * disk.f_frsize}


def without_inodes(paths: "list[str]") -> "list[str]":
    """Those on whose disks no file can be created. File systems without a limit, such as btrfs, count no inodes."""
    disks = {path: _writable_disk(path) for path in paths}
    return [path for path, disk in disks.items() if disk and disk.f_files and not disk.f_favail]


def _writable_disk(path: str) -> "os.statvfs_result | None":
    try:
        disk = os.statvfs(path.encode("utf-8", "surrogateescape"))
    except (OSError, ValueError):
        return None
    return None if disk.f_flag & os.ST_RDONLY else disk


def newest_logs(folder: str) -> "list[tuple[float, str]]":
    """When each of the last logs was written, and its path, newest first. Empty if the folder cannot be read."""
    try:
        logs = [os.path.join(folder, name) for name in list_folder(folder) if name.endswith((".log", ".out"))]
        dated = [(status_of(path, follow=False).st_mtime, path) for path in logs]
    except (OSError, ValueError):
        return []
    return sorted(dated, reverse=True)[:MOST_LOGS]


def last_failed_write(folder: str, now: float) -> "tuple[str, str, float] | None":
    """The last failed write of the server that started last: the line in its log, the log, and its age in seconds (-1: unknown)."""
    for _, path in newest_logs(folder):
        try:
            with open_file(path) as file:
                file.seek(0, os.SEEK_END)
                file.seek(max(0, file.tell() - TAIL))
                failed_write = failed_write_in(file.read(TAIL), now)
        except OSError:
            continue
        if failed_write is not None:
            line, age_s = failed_write
            return line, path, age_s
    return None


def failed_write_in(text: bytes, now: float) -> "tuple[str, float] | None":
    """The line about the last failed write in the end of a log, and its age in seconds. None if writes succeed again."""
    text = text[max(0, text.rfind(BEGINS)) :]
    log_age_s = age_of_last_line(text, now)
    end = len(text)
    for _ in range(MOST_ERRORS):
        at = max(text.rfind(words, 0, end) for words in DISK_FULL)
        if at < 0:
            return None
        around = text[max(0, at - 500) : at + 3000]
        if any(words in around for words in DATA_WRITERS):
            failure_age_s = age_of_last_line(text[:at], now)
            # if the log continues for longer, the server can write again; on a full disk, the log ends there
            if failure_age_s - log_age_s > OVER_S:
                return None
            return line_around(text, at), failure_age_s
        end = at
    return None


def line_around(text: bytes, at: int) -> str:
    """The beginning of the line that has the position `at`."""
    begin = text.rfind(b"\n", 0, at) + 1
    line = text[begin:].partition(b"\n")[0]
    return line[:200].decode("utf-8", "replace").strip()


def age_of_last_line(before: bytes, now: float) -> float:
    """Age in seconds of the last line that begins with a time, as log4j and logback write it by the host's clock; -1 if there is none."""
    for line in reversed(before[-4000:].split(b"\n")):
        try:
            day, clock = line[:19].decode("ascii").split(" ")
            parts = [int(part) for part in day.split("-") + clock.split(":")]
            if len(parts) == 6:
                year, month, date, hour, minute, second = parts
                return max(0.0, now - time.mktime((year, month, date, hour, minute, second, 0, 0, -1)))
        except (ValueError, OverflowError):
            continue
    return -1.0
