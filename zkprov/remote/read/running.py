"""Prints how the running server differs from the variables that decide its start. Of its flags, only the heap leaves the host.

`RunningDifferences` describes the answer.
"""

import glob
import os
import re

from ..files.start_paths import start_folder
from ..files.zoo_cfg import zoo_cfg_in_use
from ..process.java import find_java
from ..process.java_options import lacking_flags, meaning_of, options_in_file, started_options
from ..process.proc import descriptors_of, executable_of, owner_of, proc_path, targets_of
from ..process.server_owner import server_users, user_name_of
from ..process.server_processes import ServerCommand, servers_on

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Sequence

    from ..requests.reads import Running


def compare_flags(wanted: "Sequence[str]", running: "Sequence[str]") -> "Dict[str, Any]":
    """`running`: as from `started_options`."""
    unread = [option[1:] for option in running if option.startswith("@")]
    if unread and wanted:
        return {"unread": unread[0]}
    lacking = lacking_flags(options_in_file("\n".join(wanted)), running)
    heaps = [option for option in running if meaning_of(option)[0] == "-Xmx"]
    return {"flags": lacking, "heap": "".join(heaps[-1:])}


def other_java(server: ServerCommand, java: str) -> str:
    """This function and the next ones return what the server has instead; empty if it has the wanted value."""
    running = executable_of(server.pid).replace(" (deleted)", "")
    path = find_java(java) or java
    # after an update of Java, the link in its command leads elsewhere
    named = find_java(os.fsdecode(server.words[0])) or running
    is_updated = not os.path.exists(running) or named == path
    return "" if os.path.realpath(path) == (os.path.realpath(named) if is_updated else running) else running


def other_user(server: ServerCommand, user: str) -> str:
    name = user_name_of(owner_of(server.pid).st_uid)
    return "" if name == user else name


def other_log_dir(server: ServerCommand, folder: str) -> str:
    if any(word.endswith(os.fsencode("=" + folder)) for word in server.words):
        return ""
    files = [os.path.split(path) for path in open_files(server) if path.endswith((".log", ".out"))]
    logs = {place for place, name in files if "gc" not in name}
    return "" if os.path.realpath(folder) in logs else min(logs, default="")


def other_classpath(server: ServerCommand, classpath: str) -> str:
    wanted = {os.path.realpath(path) for entry in classpath.split(":") for path in glob.glob(entry)}
    jars = {path for path in open_files(server) if re.search(r"/zookeeper(-[0-9][^/]*)?\.jar\Z", path)}
    return "" if jars & wanted else min(jars, default="")


def open_files(server: ServerCommand) -> "List[str]":
    return targets_of(descriptors_of(server.pid))


COMPARISONS = {"java": other_java, "user": other_user, "log_dir": other_log_dir, "classpath": other_classpath}


def server_of(wanted: "Running") -> "Optional[ServerCommand]":
    zoo_cfg = zoo_cfg_in_use(wanted)
    return next(servers_on(zoo_cfg, server_users(zoo_cfg, wanted["user"], wanted["folders"])), None)


def running_differences(wanted: "Running") -> "Dict[str, Any]":
    """Empty if no server is seen."""
    if wanted["container"]:
        from ..container.java import java_in

        flags = java_in(wanted["container"]).flags
        return {} if flags is None else compare_flags(wanted["flags"], flags)

    server = server_of(wanted)
    if server is None:
        return {}
    differences = compare_flags(wanted["flags"], started_options(server))
    values = {}
    for field, value in wanted["values"].items():
        try:
            values[field] = COMPARISONS[field](server, value)
        except OSError:
            differences["unread"] = proc_path(server.pid).rstrip("/")
    adopted = start_folder(wanted["unit"]) + "/current"
    if os.path.islink(adopted) and os.path.dirname(os.readlink(adopted)) != wanted["install_dir"]:
        values["install_dir"] = os.path.dirname(os.readlink(adopted))
    others = {field: value for field, value in values.items() if value}
    return dict(differences, values=others)
