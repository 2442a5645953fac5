"""Finds an application that has a ZooKeeper server inside its own process, such as NiFi. zkprov does not stop it."""

import contextlib
import os
import re

from ..problem import Problem
from .proc import command_line_of, list_pids, open_by
from .server_processes import unit_of
from .tcp_peers import INODE, LOCAL, listening_rows, split_endpoint

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Collection

ONLY_ZOOKEEPER = re.compile(r"(?i).*\.zookeeper\.(?!jar\Z).*|.*QuorumPeer.*|zookeeper.*\.jar")
"""The main class or jar of a server. HBase and Pulsar have theirs in a package `zookeeper`."""
FILE_OF_SERVER = re.compile(r".*/(zookeeper[^/]*\.jar|version-2/log\.\w+)( \(deleted\))?")
TAKES_VALUE = re.compile(r"-(cp|classpath|p)|--(class-path|.*module-path|add-\w+|\w+-modules?|enable-native-access)")
"""The options of Java whose value may be the next word."""


def application_at(ports: "Collection[int]", unit: str = "") -> str:
    """The name and the unit of the Java program that runs a server at these ports, and is more than that server.

    Empty if there is none, or if we may not see it. `unit`: only a process of this unit counts.
    """
    rows = [row for row in listening_rows(os.getpid()) if split_endpoint(row[LOCAL])[1] in ports]
    port_of = {"socket:[%s]" % row[INODE]: split_endpoint(row[LOCAL])[1] for row in rows}
    for pid in list_pids() if rows else ():
        program = java_program(pid)
        if not program or ONLY_ZOOKEEPER.fullmatch(program) or (unit and unit_of(pid) != unit + ".service"):
            continue
        opened = open_by(pid) or set()
        held = {port_of[name] for name in opened if name in port_of}
        # a program that has only taken the port of a stopped server has no server inside
        if len(held) > 1 or (held and any(map(FILE_OF_SERVER.fullmatch, opened))):
            return "%s (%s)" % (program, unit_of(pid) or "process %d" % pid)
    return ""


def java_program(pid: int) -> str:
    """The main class or jar of a process; empty if it is no Java, or a server by its command line."""
    words = [""]
    with contextlib.suppress(OSError):
        words = [os.fsdecode(word) for word in command_line_of(pid)]
    if os.path.basename(words[0]) != "java" or any(word.endswith(".QuorumPeerMain") for word in words):
        return ""
    for before, word in zip(words, words[1:]):  # noqa: RUF007 - Python 3.6
        if not word.startswith(("-", "@")) and not TAKES_VALUE.fullmatch(before):
            # after a file with options, this may be an argument, which could be a secret or a server's zoo.cfg
            is_name = not any(earlier.startswith("@") for earlier in words) or re.fullmatch(r"(\w+\.)+[A-Z]\w+", word)
            return "".join(filter(str.isprintable, os.path.basename(word))) if is_name or before == "-jar" else ""
    return ""


def check_no_application(ports: "Collection[int]", unit: str = "") -> None:
    """Raises `Problem` if there is an `application_at` these ports."""
    application = application_at(ports, unit)
    if application:
        remedy = "give ZooKeeper a process of its own: see `zkprov help start/adopt embedded-servers`"
        raise Problem("unhealthy", f"the server runs inside {application}, so zkprov does not stop it", remedy)
