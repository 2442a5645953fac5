"""Prints what this host knows about its server that does not serve. It changes nothing.

`zkprov.model.host.server_state` describes the answer.
"""

import contextlib
import socket
import time
from typing import TYPE_CHECKING, Any, Dict, List, Optional, Set

from ..container.runtime import inspect_container
from ..container.server import server_in
from ..files.safe_files import follow_no_links_in
from ..files.zoo_cfg import zoo_cfg_in_use
from ..links.ports import named_listeners
from ..process.proc import ProcessStatus, bytes_read, threads_of
from ..process.server_owner import server_users
from ..process.server_processes import CLOCK_BOOTTIME, ServerCommand, servers_on, started_at
from ..read.server_error import answer as logged_failure
from ..read.service_state import state_of_container, state_of_unit
from .data import read_data

if TYPE_CHECKING:
    from ..requests.reads import Logs, State

LOOKS = 5
LOOK_S = 0.1
MUCH_READING = 500000
"""Bytes during all looks. A server that waits reads far less."""
ANSWER_S = 2.0
EARLIER_START_S = 120.0
"""A server that is started again and again may not have reached its error yet. The start before it has."""
LOG_TIME_S = 1.0
LOOPBACK_FOR = {"0.0.0.0": "127.0.0.1", "::": "127.0.0.1"}  # noqa: S104 - nothing listens here


def answer(request: "State") -> Dict[str, Any]:
    state = {}  # type: Dict[str, Any]
    if request["container"]:
        inspected = inspect_container(request["container"]) or {}
        server = server_in(inspected)
        service = state_of_container(inspected)
        if server is None or service["is_restarting"]:
            follow_no_links_in(request["folders"])
            snapshots, logs = (folder + "/version-2" for folder in request["folders"])
            state["data"], _, _ = read_data(snapshots, logs, pid=0)
    else:
        zoo_cfg = zoo_cfg_in_use(request)
        server = next(servers_on(zoo_cfg, server_users(zoo_cfg, request["user"], request["folders"])), None)
        service = state_of_unit(request["unit"]) if request["unit"] else {}
        with contextlib.suppress(OSError):
            state["listeners"] = named_listeners(server.pid if server else 0)

    process = watch_process(server) if server else None
    if process and not process["is_suspended"]:
        process.update(ask_server(state.get("listeners", []), request["client_port"]))

    starts = 2 if service.get("is_restarting") else 1
    of_logs: "Logs" = request
    logged = logged_failure({**of_logs, "within_s": since_start_s(process, service), "starts": starts})
    return dict(state, process=process, service=service, logged=logged or None)


def since_start_s(process: Optional[Dict[str, Any]], service: Dict[str, Any]) -> float:
    """How far back the log can have the cause."""
    started_s = process["age_s"] if process else service.get("started_s")
    if started_s is None:
        return time.clock_gettime(CLOCK_BOOTTIME)
    return float(started_s) + (EARLIER_START_S if service.get("is_restarting") else LOG_TIME_S)


def watch_process(server: ServerCommand) -> Optional[Dict[str, Any]]:
    """The fields of `ProcessState`; None if the process ends meanwhile."""
    pid = server.pid
    read_before = bytes_read(pid) or 0
    try:
        blocked = blocked_threads(pid)
        for _ in range(LOOKS):
            time.sleep(LOOK_S)
            blocked &= blocked_threads(pid)
        state = ProcessStatus(pid).state
    except OSError:
        return None
    return {
        "pid": pid,
        "age_s": max(0.0, time.time() - started_at(server.started)),
        "is_suspended": state in ("T", "t"),
        "waits_for_disk": bool(blocked),
        "is_reading": (bytes_read(pid) or 0) - read_before >= MUCH_READING,
    }


def blocked_threads(pid: int) -> Set[int]:
    blocked = set()
    for thread in threads_of(pid):
        with contextlib.suppress(OSError):
            if ProcessStatus(thread).state == "D":
                blocked.add(thread)
    return blocked


def ask_server(listeners: List[Dict[str, Any]], port: int) -> Dict[str, Any]:
    """`answers` and `serves_at`. It asks only the server's own socket at its client port."""
    for address in (listener["address"] for listener in listeners if listener["own"] and listener["port"] == port):
        place = (LOOPBACK_FOR.get(address, address), port)
        with contextlib.suppress(OSError), socket.create_connection(place, ANSWER_S) as connection:
            connection.sendall(b"srvr")
            reply = connection.recv(100)
            where = "port %d" % port if address in LOOPBACK_FOR else "%s port %d" % place
            return {"answers": bool(reply), "serves_at": where if reply.startswith(b"Zookeeper version") else ""}
    return {}
