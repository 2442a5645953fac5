"""Stops the systemd unit of a server, and servers that were started without it."""

import contextlib
import os
import shlex
import signal
import subprocess
import time

from ..files.file_changes import make_folders, remove_file
from ..files.records import write
from ..problem import Problem
from ..process.application import check_no_application
from ..process.proc import ProcessStatus, threads_of
from ..process.programs import run_program
from ..process.server_processes import unit_of
from ..process.service import servers
from ..process.shared_unit import why_not_stopped
from ..process.systemd import systemctl, unit_state
from ..software.unit_files import with_unprintable
from ..waiting import wait_until
from .bound_units import record_bound_units

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Collection, Dict, Iterator, List, Sequence, Tuple


ENDED = ("inactive", "failed")
"""States of a unit without a process."""
EXEC_STOP_S = 30.0
"""The least time for a unit with `ExecStop=`."""
RUNTIME_UNITS = "/run/systemd/system"
"""Systemd forgets what is here at the next boot."""
RELOAD_S = 10.0
KILL_S = 5.0
"""The time that a process gets to end after SIGKILL."""
STOP_DROP_IN = "# Written by zkprov while it stops the server.\n[Service]\nSuccessExitStatus={} SIGKILL\n"


def stop_unit(
    zoo_cfg: str,
    unit: str,
    ports: "Collection[int]",
    timeout_s: float,
    may_stop: "Callable[[List[Tuple[int, int]]], bool]" = lambda _: True,
) -> bool:
    """Stops the unit and any other server on this zoo.cfg, by force after `timeout_s` seconds. Returns whether anything was stopped.

    The unit is not left as failed, because monitoring would report it. `may_stop` gets the running servers. It is called just before
    the stop, and may wait; if it returns False, nothing is stopped.
    """
    running = servers(zoo_cfg)
    state = unit_state(unit)
    was_active = is_started(state)
    if was_active:
        if state.get("ExecStop"):
            # the operator's own command may do more than end the server
            timeout_s = max(timeout_s, EXEC_STOP_S)
        name = unit + ".service"
        own = [(pid, started) for pid, started in running if unit_of(pid) == name]
        check_not_shared(name, own)
        if not own:
            check_no_application(ports, unit)
        record_bound_units(name, state.get("BoundBy", "").split())
        with expected_end(unit, state):
            if not may_stop(running):
                return False
            end_unit(unit, timeout_s, own)
    elif not may_stop(running):
        return False

    # a server that was started manually belongs to no unit
    has_run = was_active or bool(running)
    all_ended = end_servers(zoo_cfg, timeout_s) if has_run else True

    state = unit_state(unit)
    if not all_ended or (was_active and is_started(state)):
        remedy = "see: systemctl status " + shlex.quote(unit + ".service")
        raise Problem("unhealthy", "the server does not exit, even after SIGKILL", remedy)
    if state.get("ActiveState") == "failed":
        systemctl("reset-failed", unit + ".service")
    return has_run


def is_started(state: "Dict[str, str]") -> bool:
    """Whether a unit in this state has a process, or is about to get one."""
    return state.get("ActiveState", "inactive") not in ENDED


def check_not_shared(name: str, own: "List[Tuple[int, int]]") -> None:
    """Raises `Problem` if the unit `name` runs other programs besides its servers `own`."""
    pid = own[0][0] if own else 0
    reason = why_not_stopped(name, pid)
    if reason:
        raise Problem("unhealthy", reason + ", so zkprov does not stop it", "give ZooKeeper a unit of its own")


def end_unit(unit: str, timeout_s: float, own: "List[Tuple[int, int]]") -> None:
    """Stops the unit, and kills it after `timeout_s` seconds. `own`: its servers."""
    name = unit + ".service"
    # otherwise systemd would also stop units that require this one, such as a Kafka broker, and not start them again
    systemctl("stop", "--no-block", "--job-mode=ignore-requirements", name)
    if await_unit_end(unit, timeout_s, own):
        return

    try:
        systemctl("kill", "--signal=SIGKILL", name)
    except Problem:
        # if it has just ended, systemd no longer knows the unit, because it is disabled
        if is_started(unit_state(unit)):
            raise
    await_unit_end(unit, KILL_S, own)


@contextlib.contextmanager
def expected_end(unit: str, state: "Dict[str, str]", exit_codes: "Sequence[str]" = ("143",)) -> "Iterator[None]":
    """Until the end of `with`, systemd takes an end by SIGKILL, and Java's exit code after SIGTERM, for a normal end of the unit.

    Otherwise it would report `Failed with result 'signal'` or `'exit-code'`, and start the units of `OnFailure=`.
    `exit_codes`: those with which the unit's own program reports these ends.
    """
    normal_ends = with_unprintable(unit, state).get("SuccessExitStatus")
    if normal_ends is None or {*exit_codes, "KILL"} <= set(normal_ends.replace("SIG", "").split()):
        yield
        return
    folder = os.path.join(RUNTIME_UNITS, unit + ".service.d")
    place = os.path.join(folder, "zkprov-stop.conf")
    # if this fails, the unit is reset after its end
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        make_folders(folder, 0o755)
        write(place, STOP_DROP_IN.format(" ".join(exit_codes)).encode(), 0o644)
        run_program(["systemctl", "daemon-reload"], RELOAD_S)
    try:
        yield
    finally:
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            remove_file(place)
            run_program(["systemctl", "daemon-reload"], RELOAD_S)
            os.rmdir(folder)


def await_unit_end(unit: str, wait_s: float, own: "List[Tuple[int, int]]") -> bool:
    """Waits up to `wait_s` seconds for the unit to end. Returns whether it has.

    `own`: its servers. While one of them runs, systemd is not asked, because that takes longer than to look at a process.
    """
    deadline = time.monotonic() + wait_s
    if not wait_until(lambda: not any(map(runs, own)), wait_s, interval_s=0.005):
        return False
    return wait_until(lambda: not is_started(unit_state(unit)), deadline - time.monotonic(), interval_s=0.02)


def runs(server: "Tuple[int, int]") -> bool:
    """Whether a process from `servers` still runs.

    After a kill, its first thread may be a zombie while others still free the memory and hold the ports.
    """
    pid, started = server
    try:
        status = ProcessStatus(pid)
        if status.started != started:
            # another process has this number now
            return False
        return not status.has_ended or len(threads_of(pid)) > 1
    except OSError:
        return False


def end_servers(zoo_cfg: str, timeout_s: float) -> bool:
    """Ends the servers on this zoo.cfg: SIGTERM, then SIGKILL after `timeout_s` seconds. Returns whether all have ended in time."""
    left = servers(zoo_cfg)
    if timeout_s > 0:
        # a stopped process handles SIGTERM only when it continues
        left = signal_and_wait(left, [signal.SIGTERM, signal.SIGCONT], timeout_s)
    left = signal_and_wait(left, [signal.SIGKILL], KILL_S)
    return not left and not servers(zoo_cfg)


def signal_and_wait(
    running: "List[Tuple[int, int]]", signals: "List[signal.Signals]", wait_s: float
) -> "List[Tuple[int, int]]":
    """Returns the servers that still run after `wait_s` seconds."""
    for pid, _started in running:
        with contextlib.suppress(ProcessLookupError):
            for number in signals:
                os.kill(pid, number)
    wait_until(lambda: not any(map(runs, running)), wait_s, interval_s=0.005)
    return [server for server in running if runs(server)]
