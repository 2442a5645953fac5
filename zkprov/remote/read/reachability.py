"""Prints how this host resolves names, and whether it can connect to other hosts. A refused connection has reached its host.

Arguments: `names`, `connect` ([host, port] pairs), `timeout_s`.
"""

import errno
import json
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


def resolved(name: str) -> "dict[str, Any]":
    try:
        found = socket.getaddrinfo(name, None, 0, socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        return {"error": str(getattr(error, "strerror", None) or error)[:200]}
    return {"addresses": sorted({str(a[4][0]) for a in found})[:16]}


def connected(pairs: "list[tuple[str, int]]", timeout_s: float) -> "dict[str, str]":
    """`host port` → result. All connections are tried at the same time."""

    def attempt(pair: "tuple[str, int]") -> "tuple[str, str]":
        key = "%s %d" % pair
        try:
            family, kind, proto, _, address = socket.getaddrinfo(pair[0], pair[1], 0, socket.SOCK_STREAM)[0]
            with socket.socket(family, kind, proto) as tried:
                tried.settimeout(timeout_s)
                code = tried.connect_ex(address)
        except (OSError, UnicodeError) as error:
            return key, str(getattr(error, "strerror", None) or error)[:200]
        said = {0: "open", errno.ECONNREFUSED: "refused", errno.EAGAIN: "no answer"}
        return key, said.get(code) or os.strerror(code).lower()

    with ThreadPoolExecutor(len(pairs) or 1) as pool:
        return dict(pool.map(attempt, map(tuple, pairs)))


def main(a: "dict[str, Any]") -> "dict[str, Any]":
    return {
        "names": {name: resolved(name) for name in a["names"]},
        "ports": connected(a["connect"], a["timeout_s"]),
        "now": time.time(),
    }


print(json.dumps(main(globals()["ARGUMENTS"])))
