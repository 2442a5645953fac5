"""ZooKeeper servers among the processes of this host.

Any user can start a process with the command line of a server. `server_owner.belongs_to` says whether such a process counts.
"""

import os
import time

from ..files.start_paths import start_folder
from .proc import (
    ProcessStatus,
    command_line_of,
    differs_from_own,
    list_pids,
    proc_path,
    services_of,
    threads_of,
    working_folder_of,
)
from .server_owner import belongs_to

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Iterator, List, Set


MAIN_CLASS = b"org.apache.zookeeper.server.quorum.QuorumPeerMain"
CLOCK_BOOTTIME = 7


class ServerCommand:
    """A running process with the command line of a server.

    `started`: in clock ticks since the boot. `words`: the command line before the main class.
    `argument`: the path of zoo.cfg, as it was typed.
    """

    __slots__ = ("argument", "pid", "started", "words")

    def __init__(self, pid: int, started: int, words: "List[bytes]", argument: bytes) -> None:
        self.pid = pid
        self.started = started
        self.words = words
        self.argument = argument

    def runs_on(self, zoo_cfg: str) -> bool:
        return is_zoo_cfg(self.pid, self.argument, zoo_cfg)

    def sees_as_its_own(self, zoo_cfg: str) -> bool:
        """Whether a mount leads from its own zoo.cfg to this one."""
        try:
            its_own = os.fsdecode(full_path(self.pid, self.argument))
            return os.path.samefile(proc_path(self.pid, "root" + its_own), zoo_cfg)
        except OSError:
            return False


def is_contained(pid: int) -> bool:
    """Whether a process is in a container of Docker or podman. False if we may not see that."""
    root = proc_path(pid, "root/")
    has_own_root = differs_from_own(pid, "root/")
    return has_own_root and any(os.path.lexists(root + mark) for mark in (".dockerenv", "run/.containerenv"))


def list_server_commands() -> "List[ServerCommand]":
    return list(filter(None, map(read_server_command, list_pids())))


def read_server_command(pid: int) -> "ServerCommand | None":
    """None if the process is not a running server, or has ended."""
    try:
        words = command_line_of(pid)
        if MAIN_CLASS not in words[:-1]:
            return None
        status = ProcessStatus(pid)
    except OSError:
        return None
    if status.has_ended:
        return None
    at = words.index(MAIN_CLASS)
    return ServerCommand(pid=pid, started=status.started, words=words[:at], argument=words[at + 1])


def servers_on(zoo_cfg: str, users: "Set[int] | None") -> "Iterator[ServerCommand]":
    """The servers that run on this zoo.cfg, and belong to one of `users` (see `server_users`)."""
    for command in list_server_commands():
        try:
            is_server = command.runs_on(zoo_cfg) and belongs_to(command.pid, users)
        except OSError:
            # it has ended
            continue
        if is_server:
            yield command


def started_at(ticks: int) -> float:
    """The start of a process in seconds since 1970. `ticks`: the same in clock ticks since the boot."""
    age_s = time.clock_gettime(CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")
    return time.time() - age_s


def java_started_at(pid: int, ticks: int) -> float:
    """The start of Java in a process that began at `ticks`, in seconds since 1970.

    A script may write zoo.cfg, and then become Java by `exec`. Java starts a second thread before it reads any file.
    """
    try:
        ticks = ProcessStatus(threads_of(pid)[1]).started
    except (OSError, IndexError):
        pass
    return started_at(ticks)


def is_zoo_cfg(pid: int, argument: bytes, zoo_cfg: str) -> bool:
    """Whether the argument of a process is this zoo.cfg, perhaps as a relative path or by a link."""
    path = zoo_cfg.encode("utf-8", "surrogateescape")
    try:
        if argument == path or os.path.samefile(os.path.join(os.fsencode(working_folder_of(pid)), argument), path):
            return True
    except OSError:
        return False
    # another program may have replaced the link to the moved file
    return runs_on_moved_file(pid, argument, zoo_cfg)


def runs_on_moved_file(pid: int, argument: bytes, zoo_cfg: str) -> bool:
    """Whether the argument of a process is the file to which an adoption has moved this zoo.cfg."""
    if not argument.endswith(b".config/zoo.cfg"):
        return False
    try:
        unit = unit_of(pid)[: -len(".service")]
        return os.readlink(start_folder(unit) + "/zoo.cfg") == zoo_cfg
    except OSError:
        return False


def full_path(pid: int, argument: bytes) -> bytes:
    """The full path of a file that a process was started with; the argument itself if it cannot be determined."""
    try:
        return os.path.normpath(os.path.join(os.fsencode(working_folder_of(pid)), argument))
    except OSError:
        return argument


def unit_of(pid: int) -> str:
    """The systemd service of a process, by its control group; empty if it has none."""
    try:
        names = services_of(pid)
    except OSError:
        return ""
    # the last one, because a user's services are below that of their manager: user@0.service/app.slice/zk.service
    return names[-1] if names else ""
