"""The command line of the Java process that runs this host's server."""

import os
from typing import List, NamedTuple, Optional

from ..files.safe_files import open_file
from .java_options import options_in_file
from .server_owner import server_users
from .server_processes import java_started_at, servers_on

OURS = "Written by zkprov"
"""Marks a unit that zkprov wrote."""


class JavaCommand(NamedTuple):
    """`started`: when Java began, in seconds since 1970. `arguments`: those of Java, before the main class."""

    started: float
    arguments: List[str]


def command_of_server(zoo_cfg: str, user: str, folders: List[str]) -> Optional[JavaCommand]:
    """None if no server is seen on this zoo.cfg."""
    users = server_users(zoo_cfg, user, folders)
    server = next(servers_on(zoo_cfg, users), None)
    if server is None:
        return None
    started = java_started_at(server.pid, server.started)
    return JavaCommand(started, [os.fsdecode(word) for word in server.words[1:]])


def expanded(word: str) -> List[str]:
    """The word, or the flags in the file that it names, such as `@/etc/zookeeper/jvm_flags`."""
    if not word.startswith("@/"):
        return [word]
    try:
        with open_file(word[1:]) as file:
            return options_in_file(file.read(100000).decode("utf-8", "replace"))
    except (OSError, ValueError):
        return []
