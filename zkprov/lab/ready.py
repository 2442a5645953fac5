"""Waits until a lab's servers serve. It gives up if a process has ended, or if time runs out."""

from __future__ import annotations

import contextlib
import socket
import ssl
from collections.abc import Callable, Mapping, Sequence

from zkprov.hosts.local.host import LocalHost
from zkprov.lab.certificates import context_for
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import Remedy
from zkprov.remote.read.server_error import first_cause
from zkprov.system.waiting import Deadline, attempts

_EVERY_S = 0.05
STARTED_WITHIN_S = 300.0
"""How far back the log of a server is read."""


def await_one_leader(hosts: Sequence[InventoryHost], timeout_s: float, *, remedy: Remedy) -> None:
    """`remedy`: what to do if that takes too long."""

    def have_one_leader(modes: Mapping[str, str]) -> bool:
        reported = list(modes.values())
        return all(reported) and reported.count("leader") == 1

    late = f"the servers are not ready after {timeout_s:.0f} s; they still run"
    await_modes(hosts, have_one_leader, timeout_s, late=late, remedy=remedy)


def await_modes(
    hosts: Sequence[InventoryHost],
    accept: Callable[[Mapping[str, str]], bool],
    timeout_s: float,
    *,
    late: str,
    remedy: Remedy = "",
) -> None:
    """Wait until `accept` is true for the modes by host name.

    Raises `NotHealthyError` if a server ends, or after `timeout_s`. `late`: says that time ran out.
    `remedy`: what to do then.
    """
    for _ in attempts(Deadline(timeout_s), every_s=_EVERY_S):
        modes = {host.name: mode(host.client.port, context_for(host)) for host in hosts}
        if accept(modes):
            return
        for host in hosts:
            if not modes[host.name]:
                check_runs(host)
    states = [f"{name} {reported or 'does not serve clients'}" for name, reported in modes.items()]
    raise NotHealthyError(f"{late}: {', '.join(states)}", remedy=remedy or f"see {hosts[0].log_dir}")


def mode(port: int, tls: ssl.SSLContext | None = None) -> str:
    """The server's `Mode`, or an empty string if it does not serve. The whitelist cannot forbid `srvr`."""
    for line in _ask(port, b"srvr", 4096, tls).decode(errors="replace").splitlines():
        if line.startswith("Mode: "):
            reported = line.removeprefix("Mode: ").strip()
            return "" if reported == "read-only" else reported
    return ""


def _ask(port: int, request: bytes, enough: int, tls: ssl.SSLContext | None) -> bytes:
    try:
        with contextlib.ExitStack() as opened:
            plain = opened.enter_context(socket.create_connection(("127.0.0.1", port), timeout=1.0))
            connection = opened.enter_context(tls.wrap_socket(plain, server_hostname="127.0.0.1")) if tls else plain
            connection.sendall(request)
            answer = b""
            while len(answer) < enough and (more := connection.recv(enough)):
                answer += more
            return answer
    except OSError:
        return b""


def check_runs(host: InventoryHost) -> None:
    """Raises `NotHealthyError` with the cause in its log if the server has ended."""
    if not LocalHost(host).service.is_active():
        cause = first_cause(host.log_dir, unit="", within_s=STARTED_WITHIN_S)
        problem = "the server ended: " + cause.get("said", "its log names no cause")
        raise NotHealthyError(problem, place=host.name, remedy=f"see {host.log_dir}")
