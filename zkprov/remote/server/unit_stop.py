"""Stops the systemd unit of a server, and servers that were started without it."""

import contextlib
import os
import shlex
import signal
import subprocess
import time

from ..files.file_changes import remove_file
from ..problem import Problem
from ..process.host_state import run_program, servers, systemctl, unit_state, write
from ..process.server_processes import process_state, unit_of
from ..process.shared_unit import why_not_stopped
from .bound_units import record_bound_units

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Dict, Iterator, List, Tuple


ENDED = ("inactive", "failed")
"""States of a unit without a process."""
EXEC_STOP_S = 30.0
RUNTIME_UNITS = "/run/systemd/system"
"""Systemd forgets what is here at the next boot."""
RELOAD_S = 10.0


def stop_unit(
    zoo_cfg: str, unit: str, timeout_s: float, may_stop: "Callable[[List[Tuple[int, int]]], bool]" = lambda _: True
) -> bool:
    """Stops the unit and any other server on this zoo.cfg, by force after `timeout_s` seconds. Returns whether anything was stopped.

    The unit is not left as failed, because monitoring would report it. `may_stop` gets the running servers. It is called just before
    the stop, and may wait; if it returns False, nothing is stopped.
    """
    name = unit + ".service"
    running = servers(zoo_cfg)
    state = unit_state(unit)
    active = state.get("ActiveState", "inactive") not in ENDED
    if not active and not may_stop(running):
        return False
    if active:
        own = [server for server in running if unit_of(server[0]) == name]
        shared = why_not_stopped(name, own[0][0] if own else 0)
        if shared:
            raise Problem("unhealthy", shared + ", so zkprov does not stop it", "give ZooKeeper a unit of its own")
        if state.get("ExecStop"):
            # the operator's own command may do more than end the server
            timeout_s = max(timeout_s, EXEC_STOP_S)
        record_bound_units(name, state.get("BoundBy", "").split())
        with expected_end(unit, state):
            if not may_stop(running):
                return False
            # otherwise systemd would also stop units that require this one, such as a Kafka broker, and not start them again
            systemctl("stop", "--no-block", "--job-mode=ignore-requirements", name)
            if not unit_ended(unit, timeout_s, own):
                try:
                    systemctl("kill", "--signal=SIGKILL", name)
                except Problem:
                    # if it has just ended, systemd no longer knows the unit, because it is disabled
                    if not unit_ended(unit, 0, []):
                        raise
                unit_ended(unit, 5.0, own)
    # a server that was started manually belongs to no unit
    ended = end(zoo_cfg, timeout_s) if active or running else True
    state = unit_state(unit)
    if not ended or (active and state.get("ActiveState", "inactive") not in ENDED):
        raise Problem(
            "unhealthy", "the server does not exit, even after SIGKILL", f"see: systemctl status {shlex.quote(name)}"
        )
    if state.get("ActiveState") == "failed":
        systemctl("reset-failed", name)
    return active or bool(running)


@contextlib.contextmanager
def expected_end(unit: str, state: "Dict[str, str]") -> "Iterator[None]":
    """Until the end of `with`, systemd takes an end by SIGKILL, and Java's exit code after SIGTERM, for a normal end of the unit.

    Otherwise it would report `Failed with result 'signal'` or `'exit-code'`, and start the units of `OnFailure=`.
    """
    normal = state.get("SuccessExitStatus")
    if normal is None or {"143", "KILL"} <= set(normal.split()):
        yield
        return
    folder = os.path.join(RUNTIME_UNITS, unit + ".service.d")
    place = os.path.join(folder, "zkprov-stop.conf")
    # if this fails, the unit is reset after its end
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        os.makedirs(folder, mode=0o755, exist_ok=True)
        write(
            place, b"# Written by zkprov while it stops the server.\n[Service]\nSuccessExitStatus=143 SIGKILL\n", 0o644
        )
        run_program(["systemctl", "daemon-reload"], RELOAD_S)
    try:
        yield
    finally:
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            remove_file(place)
            run_program(["systemctl", "daemon-reload"], RELOAD_S)
            os.rmdir(folder)


def unit_ended(unit: str, wait_s: float, own: "List[Tuple[int, int]]") -> bool:
    """Waits up to `wait_s` seconds for the unit to end. Returns whether it has.

    `own`: its servers. While one of them runs, systemd is not asked, because that takes longer than to look at a process.
    """
    deadline = time.monotonic() + wait_s
    while True:
        left = any(map(runs, own))
        if not left and unit_state(unit).get("ActiveState") in (*ENDED, None):
            return True
        if time.monotonic() > deadline:
            return False
        time.sleep(0.005 if left else 0.02)


def runs(server: "Tuple[int, int]") -> bool:
    """Whether a process from `servers` still runs.

    After a kill, its first thread may be a zombie while others still free the memory and hold the ports.
    """
    pid, started = server
    try:
        state, since = process_state(pid)
        return since == started and (state not in (b"Z", b"X") or len(os.listdir("/proc/%d/task" % pid)) > 1)
    except OSError:
        return False


def end(zoo_cfg: str, timeout_s: float) -> bool:
    """Ends the servers on this zoo.cfg: SIGTERM, then SIGKILL after `timeout_s` seconds. Returns whether all have ended 5 s later."""
    left = servers(zoo_cfg)
    for number, wait_s in ((signal.SIGTERM, timeout_s), (signal.SIGKILL, 5.0)):
        if not left or (number == signal.SIGTERM and timeout_s <= 0):
            continue
        for pid, _ in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
                if number == signal.SIGTERM:
                    # a stopped process handles SIGTERM only when it continues
                    os.kill(pid, signal.SIGCONT)
        deadline = time.monotonic() + wait_s
        while any(map(runs, left)) and time.monotonic() < deadline:
            time.sleep(0.005)
        left = [server for server in left if runs(server)]
    return not left and not servers(zoo_cfg)
