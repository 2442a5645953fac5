"""What has started a running server: a systemd unit of its own, or `zkServer.sh` with some variables."""

import os
import re
import subprocess

from ..problem import Problem
from .proc import ProcessStatus
from .server_processes import unit_of
from .shared_unit import GENERAL_UNITS, why_shared
from .systemd import runs_systemd, show_unit

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List


SCRIPT_VARIABLES = re.compile(
    r"JAVA_HOME|(SERVER_)?JVMFLAGS|ZK_SERVER_HEAP|JMX[A-Z0-9]+|ZOOPIDFILE"
    r"|ZOO_(LOG_FILE|LOG4J_PROP|DATADIR_AUTOCREATE_DISABLE)"
)
"""The variables that `zkServer.sh` takes from its caller, besides the folders for its configuration and its log."""
SOURCED_FILES = ("java.env", "zookeeper-env.sh")
"""The files in its configuration folder that `zkServer.sh` runs."""
MAIN_PROCESS_S = 8.0


def unit_of_server(pid: int) -> "Dict[str, Any]":
    """The systemd service in whose control group the process is.

    `own`: whether the service runs this server and nothing else
    `shared`: what else it runs, if it is there for this server
    """
    name = unit_of(pid)
    unit = {"name": name, "own": False, "shared": ""}  # type: Dict[str, Any]
    if not name or not runs_systemd():
        return unit

    try:
        properties = show_unit(name, ("MainPID", "LoadState"), MAIN_PROCESS_S)
    except (OSError, Problem, subprocess.TimeoutExpired):
        return unit
    main_pid = int(properties.get("MainPID") or 0)
    # a server that was started manually is often in the group of sshd or Puppet, whose main process is another one
    if properties.get("LoadState") != "loaded" or main_pid not in [0, *lineage_of(pid)]:
        return unit

    shared = why_shared(name, pid)
    unit["own"] = not shared
    template = name[: -len(".service")].partition("@")[0]
    if main_pid and template not in GENERAL_UNITS:
        unit["shared"] = shared
    return unit


def lineage_of(pid: int) -> "List[int]":
    """The process, and those above it."""
    lineage = []  # type: List[int]
    while pid > 0 and pid not in lineage:
        lineage.append(pid)
        try:
            pid = ProcessStatus(pid).parent
        except OSError:
            break
    return lineage


def script_beside(classpath: "List[str]") -> str:
    """The `zkServer.sh` of the release that has these jars; empty if there is none."""
    for entry in classpath:
        above = os.path.dirname(entry)
        for home in (above, os.path.dirname(above)):
            if entry.endswith((".jar", "*")) and os.path.isfile(home + "/bin/zkServer.sh"):
                return home + "/bin/zkServer.sh"
    return ""


def script_config_dir(classpath: "List[str]") -> str:
    """The folder in which `zkServer.sh` has looked for java.env. It adds that folder to the classpath."""
    return next((entry for entry in classpath if os.path.isdir(entry) and not entry.endswith("/classes")), "")


def callers_variables(variables: "Dict[str, str]", sourced: str) -> "Dict[str, str]":
    """The variables that the caller of `zkServer.sh` has set, from the server's environment.

    `sourced`: the text of `SOURCED_FILES`. A variable that they set is left to them, so that an edit there counts.
    """
    relevant = {name: value for name, value in variables.items() if SCRIPT_VARIABLES.fullmatch(name)}
    # the script puts the heap before SERVER_JVMFLAGS, and those before JVMFLAGS
    server_flags = relevant.get("SERVER_JVMFLAGS", "")
    if relevant.get("JVMFLAGS", "").startswith(server_flags):
        relevant["JVMFLAGS"] = relevant.get("JVMFLAGS", "")[len(server_flags) :]
    relevant["SERVER_JVMFLAGS"] = re.sub(r"\A-Xmx\d+m ", "", server_flags)
    return {
        name: value.strip() for name, value in relevant.items() if value.strip() and not sets_variable(sourced, name)
    }


def sets_variable(script: str, name: str) -> bool:
    return re.search(r"(?m)^[^#\n]*\b%s=" % name, script) is not None
