"""Prints where this host itself can connect to a port of its server. It connects to nothing.

`zkprov.connect.tunnels.Listener` describes the answer.
"""

import os
import socket

from ..files.zoo_cfg import zoo_cfg_in_use
from ..links.ports import listeners_beside
from ..process.proc import open_by
from ..process.server_owner import server_users
from ..process.server_processes import servers_on

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..requests.reads import Port

WILDCARDS = {"0.0.0.0", "::"}  # noqa: S104 - nothing listens here


def answer(request: "Port") -> "dict[str, Any]":
    """At another address than the server's, the same port may be that of another server. There, its process must have it."""
    port = request["port"]
    addresses = {one["address"] for one in listeners_beside(os.getpid(), set()) if one["port"] == port}
    if not addresses:
        return {"is_free": True}
    if addresses & WILDCARDS:
        return {"address": "127.0.0.1"}
    return {
        "address": min(addresses & addresses_of(request["host"]) or addresses & held_by_server(request), default="")
    }


def addresses_of(name: str) -> "set[str]":
    try:
        return {str(place[0]) for _, _, _, _, place in socket.getaddrinfo(name, None)}
    except (OSError, UnicodeError):
        return set()


def held_by_server(request: "Port") -> "set[str]":
    """The addresses at which the server's process listens on the port; none if we may not see that."""
    try:
        zoo_cfg = zoo_cfg_in_use(request)
        server = next(servers_on(zoo_cfg, server_users(zoo_cfg, request["user"], request["folders"])), None)
        listeners = listeners_beside(server.pid, open_by(server.pid) or set()) if server else []
    except OSError:
        return set()
    return {one["address"] for one in listeners if one["own"] and one["port"] == request["port"]}
