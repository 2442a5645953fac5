"""What the two ends of a tested link share: their greeting, and the user of the server that they stand for."""

import os
import socket

MAGIC = b"\xffzkprov\xff"
"""To ZooKeeper this is an unknown protocol, so a server that gets it by mistake only closes the connection."""
GREETING_BYTES = 20000
"""More than two jumbo frames, so that a link fails which loses only large packets."""
MARK = "zkprov-listens-%d"
"""The name of an abstract Unix socket that exists while zkprov listens at this port."""


def greeting(words: str) -> bytes:
    return (MAGIC + words.encode()).ljust(GREETING_BYTES)


def read_greeting(connection: socket.socket) -> bytes:
    """Less than a greeting if the other end closes first, or sends something else. Raises OSError."""
    received = b""
    while len(received) < GREETING_BYTES and MAGIC.startswith(received[: len(MAGIC)]):
        part = connection.recv(GREETING_BYTES - len(received))
        if not part:
            break
        received += part
    return received


def become_user_of(pid: int) -> None:
    """A firewall may have rules for the server's user. Only for a program that has a process of its own."""
    "".encode("idna")  # that user may be unable to read Python's library
    try:
        owner = os.stat("/proc/%d" % pid)
        if os.geteuid() == 0:
            os.setgroups(groups_of(pid))
            os.setegid(owner.st_gid)
            os.seteuid(owner.st_uid)
    except OSError:
        # no server runs
        pass


def groups_of(pid: int) -> "list[int]":
    with open("/proc/%d/status" % pid, "rb") as status:
        return [int(gid) for line in status if line.startswith(b"Groups:") for gid in line.split()[1:]]


def error_text(error: Exception) -> str:
    return str(getattr(error, "strerror", None) or error)[:200].lower()
