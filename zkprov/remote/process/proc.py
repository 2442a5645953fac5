"""Reads the facts of a process from `/proc/PID`.

Unless it says otherwise, a function raises OSError if the process has ended, or if this user may not see the fact.
"""

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Sequence, Set, Tuple

MOST_BYTES = 1_000_000


class ProcessStatus:
    """`name`: that of its program. `state`: a letter, as in `ps`. `started`: in clock ticks since the boot."""

    __slots__ = ("name", "parent", "started", "state")

    def __init__(self, pid: int) -> None:
        # the name comes first, and may contain anything
        before, _, after = _read(pid, "stat").decode("utf-8", "replace").rpartition(")")
        fields = after.split()
        self.name = before.partition("(")[2]
        self.state = fields[0]
        self.parent = int(fields[1])
        self.started = int(fields[19])

    @property
    def has_ended(self) -> bool:
        """Whether it has ended, although it is still listed."""
        return self.state in ("Z", "X")


def proc_path(pid: int, entry: str = "") -> str:
    return "/proc/%d/%s" % (pid, entry)


def _read(pid: int, entry: str) -> bytes:
    with open(proc_path(pid, entry), "rb") as file:
        return file.read(MOST_BYTES)


def list_pids() -> "List[int]":
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


def hides_processes() -> bool:
    """Whether this user cannot read every command line, because `/proc` is mounted with `hidepid`."""
    return not os.access(proc_path(1, "cmdline"), os.R_OK)


def command_line_of(pid: int) -> "List[bytes]":
    """Its words, followed by an empty one."""
    return _read(pid, "cmdline").split(b"\0")


def environment_of(pid: int) -> bytes:
    return _read(pid, "environ")


def variables_in(environment: str) -> "Dict[str, str]":
    """Name → value, from the decoded result of `environment_of`."""
    pairs = (entry.partition("=") for entry in environment.split("\0"))
    return {name: value for name, _, value in pairs}


def owner_of(pid: int) -> os.stat_result:
    """Returns the user and the group that it runs as, in `st_uid` and `st_gid`. Every user may see them."""
    return os.stat(proc_path(pid))


def account_of_process(pid: int) -> "Tuple[int, List[int]]":
    """Its user and its groups, with the primary group first."""
    lines = [line.partition(b":") for line in _read(pid, "status").split(b"\n")]
    status = {key: value.split() for key, _, value in lines}
    # the second id is the effective one
    groups = [status[b"Gid"][1], *status[b"Groups"]]
    return int(status[b"Uid"][1]), [int(gid) for gid in groups]


def executable_of(pid: int) -> str:
    """The path of its program. It ends with " (deleted)" if an update has replaced the file."""
    return os.readlink(proc_path(pid, "exe"))


def working_folder_of(pid: int) -> str:
    return os.readlink(proc_path(pid, "cwd"))


def threads_of(pid: int) -> "List[int]":
    """Its threads, in the order of their creation."""
    return [int(name) for name in os.listdir(proc_path(pid, "task"))]


def descriptors_of(pid: int) -> "List[str]":
    """The paths of its descriptors in `/proc`."""
    folder = proc_path(pid, "fd/")
    return [folder + number for number in os.listdir(folder)]


def targets_of(descriptors: "Sequence[str]") -> "List[str]":
    """The paths and the sockets (`socket:[INODE]`) to which these descriptors lead."""
    targets = []
    for descriptor in descriptors:
        try:
            targets.append(os.readlink(descriptor))
        except FileNotFoundError:
            # it was closed meanwhile
            continue
    return targets


def open_by(pid: int) -> "Optional[Set[str]]":
    """The paths and the sockets that it has open; None if they are unknown."""
    try:
        return set(targets_of(descriptors_of(pid)))
    except OSError:
        return None


def shares_with_us(pid: int, entry: str) -> bool:
    """Whether it has the same namespace or folder as this program. `entry`: such as `ns/net` or `root/`."""
    return os.path.samefile(proc_path(pid, entry), "/proc/self/" + entry)


def differs_from_own(pid: int, entry: str) -> bool:
    """Whether the process is known to have another `entry` of /proc than this program."""
    try:
        return not shares_with_us(pid, entry)
    except OSError:
        return False


def services_of(pid: int) -> "List[str]":
    """The systemd services in the paths of its control groups, from the outermost to the innermost."""
    groups = _read(pid, "cgroup").decode("utf-8", "replace").split("\n")
    return [name for group in groups for name in group.split("/") if name.endswith(".service")]


def bytes_read(pid: int) -> "Optional[int]":
    """How much it has read from files and connections; None if that is unknown."""
    try:
        name, value = _read(pid, "io").split()[:2]
        return int(value) if name == b"rchar:" else None
    except (OSError, ValueError):
        return None
