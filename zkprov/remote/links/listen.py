"""Listens for a moment where a server would listen, because a closed port and a firewall can both refuse a connection.

It ends when all `expected` greetings have come, or after `seconds`, also if zkprov has died. It gives the ports up at once if
anything else arrives, which may be a follower of the server that has just been elected. It sends nothing to such a caller.
"""

import contextlib
import errno
import json
import select
import socket
import threading
import time

from .greeting import (
    GREETING_BYTES,
    MAGIC,
    MARK,
    become_user_of,
    error_text,
    greeting,
    read_greeting,
)
from .names import address_of, hosts_file_of
from .network import NotEntered, enter_network_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

    from ..requests.reads import Listen


TICK_S = 0.005
EVERYWHERE = ""


class Listener:
    def __init__(self, request: "Listen") -> None:
        self.request = request
        self.greeted = []  # type: list[None]
        self.is_wanted_by_server = False

    def serve(self, sockets: "list[socket.socket]") -> str:
        deadline = time.monotonic() + self.request["seconds"]
        while len(self.greeted) < self.request["expected"] and time.monotonic() < deadline:
            if self.is_wanted_by_server:
                return "given up"
            for ready in select.select(sockets, [], [], TICK_S)[0]:
                with contextlib.suppress(OSError):
                    threading.Thread(target=self.answer, args=(ready.accept()[0],), daemon=True).start()
        return "listened"

    def answer(self, connection: socket.socket) -> None:
        with connection, contextlib.suppress(OSError):
            connection.settimeout(self.request["seconds"])
            received = read_greeting(connection)
            if not MAGIC.startswith(received[: len(MAGIC)]):
                self.is_wanted_by_server = True
            elif len(received) == GREETING_BYTES:
                connection.sendall(greeting(self.request["reply"]))
                # the caller closes first, so that this port keeps no socket in TIME_WAIT
                connection.recv(1)
                if received == greeting(self.request["test"]):
                    self.greeted.append(None)


def open_port(host: str, port: int, hosts_file: str, opened: contextlib.ExitStack) -> socket.socket:
    """Raises OSError and UnicodeError."""
    with contextlib.suppress(OSError):
        opened.enter_context(socket.socket(socket.AF_UNIX)).bind("\0" + MARK % port)
    if host == EVERYWHERE:
        with contextlib.suppress(OSError), socket.socket(socket.AF_INET6):
            host = "::"
    family, address = address_of(host or "0.0.0.0", port, hosts_file)  # noqa: S104 - as the server does
    listening = opened.enter_context(socket.socket(family))
    listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if family == socket.AF_INET6:
        listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    listening.bind(address)
    listening.listen(socket.SOMAXCONN)
    listening.setblocking(False)
    return listening


def listen(request: "Listen", say_ready: "Callable[[], None]", as_server: bool = False) -> "dict[str, Any]":
    """`state`: a value of `zkprov.model.host.links.ListenerState`. `detail`: the address, or the error.

    `as_server`: whether this process takes the network and the user of the server
    """
    hosts_file = hosts_file_of(request["pid"], request["planned_flags"])
    if as_server:
        try:
            hosts_file = enter_network_of(request["pid"], hosts_file)
        except NotEntered as problem:
            return {"state": "failed", "detail": str(problem)}
        become_user_of(request["pid"])
    with contextlib.ExitStack() as opened:
        sockets = []
        missing = ""
        for host, port in request["places"]:
            try:
                sockets.append(open_port(host, port, hosts_file, opened))
            except (OSError, UnicodeError) as error:
                why = "{}:{}: {}".format(host or "*", port, error_text(error))
                code = getattr(error, "errno", 0)
                if not isinstance(error, socket.gaierror) and code != errno.EADDRNOTAVAIL:
                    return {"state": "in use" if code == errno.EADDRINUSE else "failed", "detail": why}
                missing = why
        # a server with several addresses needs only one of them
        if not sockets:
            return {"state": "no such address", "detail": missing}
        say_ready()
        return {"state": Listener(request).serve(sockets), "detail": sockets[0].getsockname()[0]}


if "ARGUMENTS" in globals():
    print(json.dumps(listen(globals()["ARGUMENTS"], lambda: print(flush=True), as_server=True)))
