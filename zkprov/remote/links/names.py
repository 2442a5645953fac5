"""Resolves a name as the server's JVM does."""

import os
import socket

from ..process.server_processes import full_path, read_server_command

HOSTS_FILE_FLAG = "-Djdk.net.hosts.file="
"""With this flag, Java resolves names only through that file, and asks no name server."""


def hosts_file_of(pid: int, planned_flags: "list[str]") -> str:
    """The path in `HOSTS_FILE_FLAG`, or nothing. `planned_flags` count if no server runs."""
    command = read_server_command(pid)
    flags = [os.fsdecode(word) for word in command.words] if command else planned_flags
    paths = [flag[len(HOSTS_FILE_FLAG) :] for flag in flags if flag.startswith(HOSTS_FILE_FLAG)]
    return os.fsdecode(full_path(pid, os.fsencode(paths[-1]))) if paths else ""


def address_of(host: str, port: int, hosts_file: str = "") -> "tuple[int, tuple[str, int]]":
    """The family and the address that Java takes for a name: IPv4 if it has one. Raises OSError and UnicodeError."""
    if hosts_file:
        candidates = []
        # a host that the file does not name must be an address
        for address in addresses_in(hosts_file, host) or [host]:
            candidates += socket.getaddrinfo(address, port, 0, socket.SOCK_STREAM, 0, socket.AI_NUMERICHOST)
    else:
        candidates = socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM)
    family, _, _, _, chosen = min(candidates, key=lambda candidate: candidate[0] != socket.AF_INET)
    return family, chosen  # type: ignore[return-value]


def addresses_in(hosts_file: str, name: str) -> "list[str]":
    """A file that cannot be read has no names, as in Java."""
    try:
        with open(hosts_file, encoding="utf-8", errors="replace") as file:
            rows = [line.partition("#")[0].lower().split() for line in file]
    except OSError:
        return []
    return [row[0] for row in rows if name.lower() in row[1:]]
