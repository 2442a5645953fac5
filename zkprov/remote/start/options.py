"""Compares the options of the next start with those of the running server."""

import os
import re

from ..process.java_command import expanded
from ..process.server_processes import java_started_at, started_at

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import List, Optional

    from ..process.server_processes import ServerCommand


START_UNCERTAIN_S = 1.0
LIMITING = re.compile(r"(?:-Xm[xs]|-XX:(?:MaxHeapSize|InitialHeapSize|MaxRAM\w*)=|-Djute\.maxbuffer=)[\w.]+")
FOR_THE_JVM = re.compile(r"-XX:[+-]?\w+(=[\w.,%+-]*)?|-X(?!log|run|debug|prof|share)[\w.,=-]*")
HAS_EFFECTS = re.compile(
    r"-XX:[+-]?(?:On|Flags|AOT|CRaC|Perf|Pause|Manage|\w*(?:File|Path|Archive|Record|Dump|Log|Touch|Pages|Shared|Attach))"
)
"""Options that write files, run commands, open sockets, wait, or take memory."""


def start_time(server: "ServerCommand") -> float:
    """A file that was changed after this time, in seconds since 1970, may not be the one that the server has read.

    It is the start of the process, not of Java, because systemd reads the unit before that.
    """
    return started_at(server.started) + START_UNCERTAIN_S


def running_options(server: "ServerCommand") -> "Optional[List[str]]":
    """None if a file with options is gone, or was written after the start of Java."""
    words = [os.fsdecode(word) for word in server.words[1:]]
    started = java_started_at(server.pid, server.started) + START_UNCERTAIN_S
    files = [word[1:] for word in words if word.startswith("@/")]
    if any(not os.path.isfile(path) or os.path.getmtime(path) > started for path in files):
        return None
    return [option for word in words for option in expanded(word)]


def runs_program(pid: int, path: str) -> bool:
    """Whether the process runs this very file; True if we may not see that. An update of Java replaces the file."""
    try:
        return os.path.samefile("/proc/%d/exe" % pid, path)
    except PermissionError:
        return True


def limiting_options(options: "List[str]") -> "List[str]":
    """Those that decide the heap and the largest znode. No other option leaves the host."""
    return list(filter(LIMITING.fullmatch, options))


def testable(options: "List[str]") -> "List[str]":
    """The options that Java can be asked about. A switch with effects is turned off, and Java must still know its name."""
    words = []
    for option in filter(FOR_THE_JVM.fullmatch, options):
        if not HAS_EFFECTS.match(option):
            words.append(option)
        elif option.startswith("-XX:+"):
            words.append(option.replace("+", "-", 1))
    return words
