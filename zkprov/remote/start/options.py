"""Compares the options of the next start with those of the running server, and asks Java whether it accepts them."""

import os
import re
import subprocess
import time

from ..process.java_command import expanded
from ..process.server_owner import become_user, become_writer
from ..secrets.disclosure import public_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import List, Optional

    from ..process.server_processes import ServerCommand
    from .access import Account


JAVA_S = 10
CLOCK_BOOTTIME = 7
START_UNCERTAIN_S = 1.0
LIMITING = re.compile(r"(?:-Xm[xs]|-XX:(?:MaxHeapSize|InitialHeapSize|MaxRAM\w*)=|-Djute\.maxbuffer=)[\w.]+")
FOR_THE_JVM = re.compile(r"-XX:[+-]?\w+(=[\w.,%+-]*)?|-X(?!log|run|debug|prof|share)[\w.,=-]*")
HAS_EFFECTS = re.compile(
    r"-XX:[+-]?(?:On|Flags|AOT|CRaC|Perf|Pause|Manage|\w*(?:File|Path|Archive|Record|Dump|Log|Touch|Pages|Shared|Attach))"
)
"""Options that write files, run commands, open sockets, wait, or take memory."""
HARMLESS = ["-Xms8m", "-XX:-UsePerfData", "-XX:+SuppressFatalErrorMessage", "-version"]
"""Follows the other options, so that Java takes little memory, and writes no file even if it fails."""


def running_options(server: "ServerCommand") -> "Optional[List[str]]":
    """None if a file with options is gone, or was written after the server's start."""
    words = [os.fsdecode(word) for word in server.words[1:]]
    age_s = time.clock_gettime(CLOCK_BOOTTIME) - server.started / os.sysconf("SC_CLK_TCK")
    started = time.time() - age_s + START_UNCERTAIN_S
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


def why_refused(java: str, options: "List[str]", account: "Account") -> "Optional[str]":
    """What Java says against the options; empty if it accepts them, and None if it cannot be asked.

    The server's user may have chosen this Java, so no other user runs it.
    """
    uid, groups = account
    if os.geteuid() not in (0, uid):
        return None

    def drop_rights() -> None:
        if uid:
            become_user(uid, groups[0])
        else:
            become_writer(java)

    def ask(words: "List[str]") -> "subprocess.CompletedProcess[bytes]":
        return subprocess.run(
            [java, *words, *HARMLESS],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd="/",
            env={},
            timeout=JAVA_S,
            check=False,
            preexec_fn=drop_rights if os.geteuid() == 0 else None,
        )

    try:
        done = ask(options)
        if done.returncode == 0:
            return ""
        if done.returncode < 0 or ask([]).returncode != 0:
            return None
    except (OSError, subprocess.SubprocessError):
        return None
    lines = done.stdout.decode("ascii", "ignore").splitlines()
    causes = [line for line in lines if line and line.isprintable() and not re.search("warning|^Error occurred", line)]
    return public_text(causes[0])[:200] if causes else "exit code %d" % done.returncode
