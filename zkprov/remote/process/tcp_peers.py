"""The TCP ports on which this host listens, and the connections between its server and other servers."""

import sys

USUAL = (2888, 3888)
"""The default ports between servers."""
MOST_PEERS = 256
LISTENS = "0A"
ESTABLISHED = "01"


def readable(address: "str") -> "str":
    words = [bytes.fromhex(address[i : i + 8]) for i in range(0, len(address), 8)]
    raw = b"".join(word[::-1] if sys.byteorder == "little" else word for word in words)
    if raw[:12] == b"\0" * 10 + b"\xff\xff":
        raw = raw[12:]
    if len(raw) == 4:
        return ".".join(map(str, raw))
    import socket  # this takes longer than the rest of a survey's program

    return socket.inet_ntop(socket.AF_INET6, raw)


def sockets(
    state: "str", ports: "frozenset[int]", folder: "str", users: "set[int] | None" = None
) -> "set[tuple[str, int, str, int]]":
    """(address, port, remote address, remote port) of each socket in that state that has one of `ports`; without `ports`, of all.

    `users`: only sockets of these uids.
    """
    found = set()  # type: set[tuple[str, int, str, int]]
    for name in ("tcp", "tcp6"):
        try:
            with open(folder + "/" + name) as file:
                next(file, None)
                for line in file:
                    if " " + state + " " not in line[:120]:
                        continue
                    fields = line.split()
                    if fields[3] != state or (users is not None and int(fields[7]) not in users):
                        continue
                    (here, _, port), (there, _, remote) = (field.partition(":") for field in fields[1:3])
                    if not ports or int(port, 16) in ports or int(remote, 16) in ports:
                        found.add((readable(here), int(port, 16), readable(there), int(remote, 16)))
        except OSError:
            continue
    return found


def established(
    own: "list[int]", folder: "str" = "/proc/net", users: "set[int] | None" = None
) -> "set[tuple[str, int, str, int]]":
    """The connections to or from these ports, or the default ones."""
    return sockets(ESTABLISHED, frozenset(own) | frozenset(USUAL), folder, users)


def connected(own: "list[int]", among: "set[tuple[str, int, str, int]]") -> "list[tuple[str, int]]":
    """(address, port) of the servers that are connected to the server with the ports `own`. The port is 0 if it is a temporary one.

    `among`: the result of `established`. Connections from this host without a port of a server are left out.
    """
    ports = frozenset(own) | frozenset(USUAL)
    found = set()
    for _, port, there, remote in among:
        known = remote if remote in ports else 0
        if (port in own or known) and (known or there not in ("127.0.0.1", "::1")):
            found.add((there, known))
    return sorted(found)[:MOST_PEERS]
