"""The TCP ports on which this host listens, and the connections between its server and other servers."""

import sys
from itertools import takewhile

from .proc import descriptors_of, proc_path, targets_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Iterator

DEFAULT_PORTS = (2888, 3888)
"""The default ports between servers."""
MOST_PEERS = 256
LISTENS = "0A"
ESTABLISHED = "01"
CONNECTING = "02"
MOST_OPEN_FILES = 300
"""A server with more open files has clients, so it has a leader, and its sockets are not worth their time."""

# Columns of /proc/net/tcp and tcp6.
LOCAL = 1
REMOTE = 2
STATE = 3
UID = 7
INODE = 9


def split_endpoint(field: str) -> "tuple[str, int]":
    """The address, still in hexadecimal, and the port in the column `LOCAL` or `REMOTE`."""
    address, _, port = field.partition(":")
    return address, int(port, 16)


def readable(address: str) -> str:
    """An address from /proc/net/tcp or tcp6 in its usual notation."""
    words = [bytes.fromhex(address[i : i + 8]) for i in range(0, len(address), 8)]
    raw = b"".join(word[::-1] if sys.byteorder == "little" else word for word in words)
    if raw[:12] == b"\0" * 10 + b"\xff\xff":
        raw = raw[12:]
    if len(raw) == 4:
        return ".".join(map(str, raw))
    import socket  # this takes longer than the rest of a survey's program

    return socket.inet_ntop(socket.AF_INET6, raw)


def socket_rows(folder: str) -> "Iterator[list[str]]":
    for name in ("tcp", "tcp6"):
        try:
            with open(folder + "/" + name) as file:
                next(file, None)
                yield from map(str.split, file)
        except OSError:
            continue


def listening_rows(pid: int) -> "list[list[str]]":
    rows = []  # type: list[list[str]]
    for name in ("net/tcp", "net/tcp6"):
        try:
            with open(proc_path(pid, name)) as file:
                next(file, None)
                # the kernel lists them first, and a busy server has thousands of other sockets
                rows += takewhile(lambda fields: fields[STATE] == LISTENS, map(str.split, file))
        except FileNotFoundError:
            continue  # a host may have no IPv6
    return rows


def established(
    own: "list[int]", folder: str = "/proc/net", users: "set[int] | None" = None
) -> "set[tuple[str, int, str, int]]":
    """(address, port, remote address, remote port) of each connection to or from these ports, or the default ones.

    `users`: only sockets of these uids.
    """
    ports = frozenset(own) | frozenset(DEFAULT_PORTS)
    connections = set()  # type: set[tuple[str, int, str, int]]
    for fields in socket_rows(folder):
        if fields[STATE] == ESTABLISHED and (users is None or int(fields[UID]) in users):
            address, port = split_endpoint(fields[LOCAL])
            remote_address, remote_port = split_endpoint(fields[REMOTE])
            if port in ports or remote_port in ports:
                connections.add((readable(address), port, readable(remote_address), remote_port))
    return connections


def connected(own: "list[int]", among: "set[tuple[str, int, str, int]]") -> "list[tuple[str, int]]":
    """(address, port) of the servers that are connected to the server with the ports `own`. The port is 0 if it is a temporary one.

    `among`: the result of `established`. Connections from this host without a port of a server are left out.
    """
    ports = frozenset(own) | frozenset(DEFAULT_PORTS)
    peers = set()
    for _, port, remote_address, remote_port in among:
        if remote_port and remote_port in ports:
            peers.add((remote_address, remote_port))
        elif port in own and remote_address not in ("127.0.0.1", "::1"):
            peers.add((remote_address, 0))
    return sorted(peers)[:MOST_PEERS]


def socket_table(folder: str = "/proc/net") -> "dict[str, list[str]]":
    """`socket:[INODE]` → the columns of each socket up to `STATE`. A server may have thousands of clients."""
    return {"socket:[%s]" % fields[INODE]: fields[: STATE + 1] for fields in socket_rows(folder)}


def sockets_of(pid: int, table: "dict[str, list[str]] | None" = None) -> "dict[str, list[int]] | None":
    """The fields of `Sockets` for a process; None if they are unknown. `table`: a recent `socket_table` of its network."""
    try:
        descriptors = descriptors_of(pid)
        if len(descriptors) > MOST_OPEN_FILES:
            return None
        opened = targets_of(descriptors)
    except OSError:
        return None
    table = table or socket_table(proc_path(pid, "net"))
    rows = [table[name] for name in opened if name in table]
    listening = {split_endpoint(row[LOCAL])[1] for row in rows if row[STATE] == LISTENS}
    outgoing = [row for row in rows if split_endpoint(row[LOCAL])[1] not in listening]

    def remote_ports(state: str) -> "list[int]":
        return sorted({split_endpoint(row[REMOTE])[1] for row in outgoing if row[STATE] == state})

    if not listening:
        return None
    return {
        "listening": sorted(listening),
        "connected": remote_ports(ESTABLISHED),
        "connecting": remote_ports(CONNECTING),
    }
