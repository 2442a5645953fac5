"""The command line of the Java process that runs this host's server."""

import os
import shlex
from typing import List, Optional, Tuple

from ..files.safe_files import open_file
from .server_owner import belongs_to, server_users
from .server_processes import is_zoo_cfg, server_commands

OURS = "Written by zkprov"
"""Marks a unit that zkprov wrote."""


def command_of_server(zoo_cfg: str, user: str, folders: List[str]) -> Optional[Tuple[int, List[str]]]:
    """The start of the server in ticks since the boot, and Java's arguments; None if no server is seen on this zoo.cfg."""
    users = server_users(zoo_cfg, user, folders)
    for pid, started, words, argument in server_commands():
        try:
            if is_zoo_cfg(pid, argument, zoo_cfg) and belongs_to(pid, users):
                return started, [os.fsdecode(word) for word in words[1:]]
        except OSError:
            continue
    return None


def expanded(word: str) -> List[str]:
    """The word, or the flags in the file that it names, such as `@/etc/zookeeper/jvm_flags`."""
    if not word.startswith("@/"):
        return [word]
    try:
        with open_file(word[1:]) as file:
            return shlex.split(file.read(100000).decode("utf-8", "replace"), comments=True)
    except (OSError, ValueError):
        return []
