"""Prints how this host resolves names, and whether it can connect to other hosts. A refused connection has reached its host."""

import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from ..links.connect import connect

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..requests.reads import Reachability

RECVERR = {socket.AF_INET: (socket.IPPROTO_IP, 11), socket.AF_INET6: (socket.IPPROTO_IPV6, 25)}
"""Linux's IP_RECVERR and IPV6_RECVERR, for which Python has no names."""


def resolve_name(name: str) -> "dict[str, Any]":
    try:
        candidates = socket.getaddrinfo(name, None, 0, socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        return {"error": str(getattr(error, "strerror", None) or error)[:200]}
    addresses = {str(address[0]) for _, _, _, _, address in candidates}
    return {"addresses": sorted(addresses)[:16]}


def connect_unless_rejected(connection: socket.socket, address: "Any") -> None:
    """Both refuse a connection: a closed port with a reset, and a firewall with ICMP. The error queue has only the ICMP."""
    connection.setsockopt(*RECVERR[connection.family], 1)
    try:
        connection.connect(address)
    except ConnectionRefusedError as refusal:
        connection.setblocking(False)
        try:
            connection.recv(1, socket.MSG_ERRQUEUE)
        except OSError:
            raise refusal from None
        raise OSError("a firewall rejects it") from None


def try_connections(pairs: "list[tuple[str, int]]", timeout_s: float) -> "dict[str, str]":
    """`host port` → result. All connections are tried at the same time."""

    def attempt(pair: "tuple[str, int]") -> "tuple[str, str]":
        return "%s %d" % pair, connect(*pair, timeout_s, dial=connect_unless_rejected)

    with ThreadPoolExecutor(len(pairs) or 1) as pool:
        return dict(pool.map(attempt, map(tuple, pairs)))


def active_firewall() -> str:
    """`ufw`, `firewalld`, or empty. This needs no root."""
    if os.path.lexists("/run/systemd/units/invocation:firewalld.service") or os.path.exists("/run/firewalld.pid"):
        return "firewalld"
    try:
        with open("/etc/ufw/ufw.conf", "rb") as file:
            return "ufw" if b"ENABLED=yes" in file.read(100_000).split() else ""
    except OSError:
        return ""


def main(request: "Reachability") -> "dict[str, Any]":
    return {
        "names": {name: resolve_name(name) for name in request["names"]},
        "ports": try_connections(request["connect"], request["timeout_s"]),
        "now": time.time(),
        "firewall": active_firewall(),
        "is_root": os.geteuid() == 0,
    }
