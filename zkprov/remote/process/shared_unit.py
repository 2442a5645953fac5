"""Whether a systemd unit runs other programs besides a ZooKeeper server. zkprov does not change such a unit."""

from .proc import ProcessStatus, list_pids
from .server_processes import unit_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, FrozenSet, List, Optional, Set, Tuple

    Processes = Dict[int, Tuple[str, int]]
    """pid → the name of the program, and the pid of its parent."""


GENERAL_UNITS = frozenset(
    ["rc-local", "rc.local", "cron", "crond", "cronie", "anacron", "atd", "ssh", "sshd", "user", "cloud-final"]
)
"""Units whose purpose is to start any program."""
SUPERVISORS = frozenset(["supervisor", "supervisord", "monit", "runit", "runsvdir", "s6-svscan", "svscan", "circusd"])
"""Names of their units and of their processes."""
LOG_WRITERS = frozenset(["logger", "systemd-cat", "rotatelogs", "cronolog", "multilog", "svlogd", "(sd-pam)"])
FILTERS = frozenset(["tee", "cat", "tail", "ts", "awk", "gawk", "mawk", "sed", "grep", "gzip"])
"""Like `LOG_WRITERS`, programs that a start script runs for the server."""
SHELL_NAMES = frozenset(["sh", "bash", "dash"])


def why_shared(unit: str, server: int) -> str:
    """What else the unit runs, as a sentence; empty if it runs only the server.

    `unit`: with or without `.service`. `server`: its pid; 0 if it is down.
    """
    return describe_other_programs(unit, server, counted=None)


def why_not_stopped(unit: str, server: int) -> str:
    """Like `why_shared`, but a small program beside the server does not count, because it returns when the unit starts.

    Another Java does count: it may be a Kafka broker.
    """
    return describe_other_programs(unit, server, counted=SUPERVISORS | {"java"})


def describe_other_programs(unit: str, server: int, counted: "Optional[FrozenSet[str]]") -> str:
    """`counted`: the names of the programs that count; None for all."""
    name = unit if unit.endswith(".service") else unit + ".service"
    stem = name[: -len(".service")]
    if is_general_unit(stem):
        return name + " also starts other programs"
    others = other_programs(processes_of_unit(name), server) if server else []
    others = [other for other in others if counted is None or other in counted]
    return "{} also runs {}".format(name, ", ".join(others[:3])) if others else ""


def is_general_unit(unit: str) -> bool:
    """Whether its name says that it starts any program. `unit`: without `.service`."""
    return unit.partition("@")[0] in GENERAL_UNITS | SUPERVISORS


def other_programs(processes: "Processes", server: int) -> "List[str]":
    """The names of the programs among `processes` that are not there for the server."""
    if server not in processes:
        return []
    scripts = ancestors_among(processes, server)
    names_of_scripts = SHELL_NAMES | ({processes[pid][0] for pid in scripts} - {"java"})
    # a subshell has the name of its script
    shells = {pid for pid, (name, _) in processes.items() if name in names_of_scripts - SUPERVISORS}
    others = set()
    for pid, (name, parent) in processes.items():
        is_helper = name in LOG_WRITERS | FILTERS or (name == "sleep" and parent in shells)
        if pid != server and pid not in shells and not is_helper:
            others.add(name)
    return sorted(others)


def ancestors_among(processes: "Processes", pid: int) -> "Set[int]":
    ancestors = set()  # type: Set[int]
    parent = processes[pid][1]
    while parent in processes and parent not in ancestors:
        ancestors.add(parent)
        parent = processes[parent][1]
    return ancestors


def processes_of_unit(name: str) -> "Processes":
    processes = {}
    for pid in list_pids():
        if unit_of(pid) != name:
            continue
        try:
            status = ProcessStatus(pid)
        except OSError:
            # it has ended
            continue
        if not status.has_ended:
            processes[pid] = (status.name, status.parent)
    return processes
