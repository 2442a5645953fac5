"""What the two ends of a tested link share: their greeting, and the user of the server that they stand for."""

import os
import socket

from ..process.proc import account_of_process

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
        uid, groups = account_of_process(pid)
        if os.geteuid() == 0:
            os.setgroups(groups)
            os.setegid(groups[0])
            os.seteuid(uid)
    except OSError:
        # no server runs
        pass


def error_text(error: Exception) -> str:
    return str(getattr(error, "strerror", None) or error)[:200].lower()
