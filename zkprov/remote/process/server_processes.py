"""ZooKeeper servers among the processes of this host.

Any user can start a process with the command line of a server. `server_owner.belongs_to` says whether such a process counts.
"""

import os

from ..files.start_paths import start_folder
from ..secrets.disclosure import names_password, public_flag

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import List, Tuple


MAIN_CLASS = b"org.apache.zookeeper.server.quorum.QuorumPeerMain"


def server_commands() -> "List[Tuple[int, int, List[bytes], bytes]]":
    """Each running process with a server's command line: pid, start, the words before the main class, and zoo.cfg as it was typed."""
    found = []
    for name in os.listdir("/proc"):
        if name.isdigit():
            try:
                with open("/proc/%s/cmdline" % name, "rb") as file:
                    words = file.read(1_000_000).split(b"\0")
                if MAIN_CLASS in words[:-1]:
                    at = words.index(MAIN_CLASS)
                    state, started = process_state(int(name))
                    if state not in (b"Z", b"X"):
                        found.append((int(name), started, words[:at], words[at + 1]))
            except OSError:
                continue
    return found


def process_state(pid: int) -> "Tuple[bytes, int]":
    """State, and start in clock ticks since boot. Raises OSError if there is no such process."""
    with open("/proc/%d/stat" % pid, "rb") as file:
        # the name of the program comes first, and may contain anything
        fields = file.read().rpartition(b")")[2].split()
    return fields[0], int(fields[19])


def bytes_read(pid: int) -> "int | None":
    """How much a process has read from files and connections; None if this user may not see that."""
    try:
        with open("/proc/%d/io" % pid, "rb") as file:
            name, _, value = file.readline().partition(b":")
        return int(value) if name == b"rchar" else None
    except (OSError, ValueError):
        return None


def is_zoo_cfg(pid: int, argument: bytes, zoo_cfg: str) -> bool:
    """Whether the argument of a process is this zoo.cfg, perhaps as a relative path or by a link."""
    path = zoo_cfg.encode("utf-8", "surrogateescape")
    try:
        if argument == path or os.path.samefile(os.path.join(os.readlink(b"/proc/%d/cwd" % pid), argument), path):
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
        return os.readlink(start_folder(unit_of(pid)[: -len(".service")]) + "/zoo.cfg") == zoo_cfg
    except OSError:
        return False


def full_path(pid: "int", argument: "bytes") -> "bytes":
    """The full path of a file that a process was started with; the argument itself if it cannot be determined."""
    try:
        return os.path.normpath(os.path.join(os.readlink(b"/proc/%d/cwd" % pid), argument))
    except OSError:
        return argument


def unit_of(pid: "int") -> "str":
    """The systemd service of a process, by its control group; empty if it has none."""
    try:
        with open("/proc/%d/cgroup" % pid, "rb") as file:
            groups = file.read(100_000).decode("utf-8", "replace").split("\n")
    except OSError:
        return ""
    names = [name for group in groups for name in group.split("/") if name.endswith(".service")]
    # the last one, because a user's services are below that of their manager: user@0.service/app.slice/zk.service
    return names[-1] if names else ""


def flags(words: "list[bytes]") -> "list[str]":
    """The JVM flags for ZooKeeper, and the names of files (`@…`) that have more flags.

    Flags with a password are left out, and only harmless values leave the host.
    """
    heard = [word for word in words if word.startswith((b"-Dzookeeper.", b"-Djava.security.auth.login.config=", b"@"))]
    texts = [word.decode("utf-8", "replace") for word in heard]
    return [public_flag(text) for text in texts if text.startswith("@") or not names_password(text.partition("=")[0])]
