"""The sockets that listen on a server's host, and which of them are the server's own."""

import contextlib
import os

from ..process.proc import ProcessStatus, list_pids, open_by, owner_of, proc_path
from ..process.tcp_peers import INODE, LOCAL, UID, listening_rows, readable, split_endpoint
from .greeting import MARK

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Set


def listeners_beside(pid: int, opened: "Optional[Set[str]]") -> "List[Dict[str, Any]]":
    """`address`, `port` and `own` of each listening socket in the network of the server `pid`. Raises OSError if it has ended.

    `opened`: from `open_by`. Without it, the sockets of the server's user count as its own.
    """
    rows = lasting_rows(pid)
    user = owner_of(pid).st_uid
    of_user = {row[INODE] for row in rows if int(row[UID]) == user}
    if opened is None:
        own = of_user
    else:
        if any("socket:[%s]" % inode not in opened for inode in of_user):
            # a server that has just become the leader has opened its quorum port meanwhile
            opened = opened | (open_by(pid) or set())
        own = {row[INODE] for row in rows if "socket:[%s]" % row[INODE] in opened}

    listeners = []
    for row in rows:
        address, port = split_endpoint(row[LOCAL])
        listeners.append({"address": readable(address), "port": port, "own": row[INODE] in own})
    return listeners


def named_listeners(pid: int) -> "List[Dict[str, Any]]":
    """Like `listeners_beside`, with the `program` of each if we may see it. `pid`: 0 if no server runs."""
    viewer = pid or os.getpid()
    listeners = listeners_beside(viewer, open_by(viewer))
    endpoints = {"socket:[%s]" % row[INODE]: split_endpoint(row[LOCAL]) for row in lasting_rows(viewer)}
    programs = {}
    for holder in list_pids():
        for opened in endpoints.keys() & (open_by(holder) or set()):
            address, port = endpoints.pop(opened)
            programs[readable(address), port] = program_of(holder)
    return [dict(one, program=programs.get((one["address"], one["port"]), "")) for one in listeners]


def program_of(pid: int) -> str:
    """Only its name and number, because its arguments may have secrets. Empty if it has ended."""
    with contextlib.suppress(OSError):
        return "%s (pid %d)" % ("".join(filter(str.isprintable, ProcessStatus(pid).name)), pid)
    return ""


def lasting_rows(pid: int) -> "List[List[str]]":
    """The listening sockets, without those with which a zkprov tests links at this moment."""
    # if a listener of zkprov is there before and after, its mark is there in between
    earlier = {row[INODE] for row in listening_rows(pid)}
    with open(proc_path(pid, "net/unix"), errors="replace") as table:
        names = {line.rpartition("@")[2].strip() for line in table}
    rows = listening_rows(pid)
    return [row for row in rows if row[INODE] in earlier and MARK % split_endpoint(row[LOCAL])[1] not in names]
