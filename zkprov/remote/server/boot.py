"""Identifies the current boot of a host, and reboots it once for each run and server, even if the order is repeated.

The file `reboot` in the control folder has the last order: run, server, and the boot in which it was given.
"""

import contextlib
import os
import subprocess
from typing import TYPE_CHECKING, Any, Dict, List, Optional, Sequence, Tuple

from ..files.records import text_in, write
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem, access_problem, result_of
from ..process.fence import check_fence, control_locked
from ..process.proc import ProcessStatus
from ..process.programs import run_program
from ..process.server_processes import list_server_commands

if TYPE_CHECKING:
    from ..requests.acts import BootRequest

DELAY_S = 1
"""Time for the answer to reach zkprov before the reboot."""
RECENT_ADDRESSES = "/proc/net/xt_recent"
"""Has a file while a rule of the firewall counts connections, as `ufw limit` does."""


def boot() -> str:
    """Identifies the boot: the kernel's boot id, the start of process 1 in clock ticks, and its namespace. Containers share the boot id."""
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            boot_id = file.read().strip()
        began = ProcessStatus(1).started
        space = os.readlink("/proc/self/ns/pid")
    except (OSError, ValueError, IndexError) as error:
        raise Problem(
            "unhealthy", f"cannot determine when this host booted: {error}", "let zkprov become root there"
        ) from None
    return f"{boot_id} {began} {space}"


def system_state() -> str:
    """systemd's state of the whole machine, such as `running`; empty without systemd."""
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        return run_program(["systemctl", "is-system-running"], 20.0).stdout.decode(errors="replace").strip()
    return ""


def other_servers(zoo_cfg: str, own_pids: Sequence[int] = ()) -> List[str]:
    """zoo.cfg of each other server on this host. Those of all users count, because a reboot ends them too.

    `own_pids`: the servers in the container of this host's server, where zoo.cfg has another path
    """
    others = [server for server in list_server_commands() if server.pid not in own_pids]
    paths = {server.argument for server in others if not server.runs_on(zoo_cfg)}
    return sorted(map(os.fsdecode, paths))


def last_order(control: str) -> "Optional[Tuple[str, int, str]]":
    """(run, server, boot) of the last order to reboot."""
    words = text_in(os.path.join(control, "reboot")).split(" ", 2)
    if len(words) != 3 or not words[1].isdigit():
        return None
    run, server, boot_then = words
    return run, int(server), boot_then


def note(control: str, run: str, attempt: int, server: int) -> bool:
    """Records that the run is about to order a reboot. Returns False if the host has rebooted since an earlier record."""
    with control_locked(control):
        check_fence(control, run, attempt)
        before = last_order(control)
        now = boot()
        if before is not None:
            run_then, server_then, boot_then = before
            if run_then == run and server_then == server:
                return boot_then == now
        write(os.path.join(control, "reboot"), f"{run} {server} {now}".encode())
        return True


def order(control: str, run: str, attempt: int, only_in: str) -> bool:
    """Orders the reboot, if the host is still in the boot `only_in`. Returns whether it was ordered. Raises `Problem` without the fence."""
    with control_locked(control):
        check_fence(control, run, attempt)
        if boot() != only_in:
            return False
        reboot_soon()
        return True


def reboot_soon() -> None:
    """Reboots after `DELAY_S`. With systemd it starts a unit for that, because processes started over SSH may end with their session."""
    delayed_reboot = [
        "systemd-run",
        "--quiet",
        f"--on-active={DELAY_S}",
        "--timer-property=AccuracySec=100ms",
        "systemctl",
        "reboot",
    ]
    with contextlib.suppress(FileNotFoundError):
        done = run_program(delayed_reboot, 20.0)
        if done.returncode == 0:
            return
        lines = done.stderr.decode(errors="replace").strip().splitlines()
        reason = lines[-1][:200] if lines else done.returncode
        raise Problem("unhealthy", f"cannot reboot: systemd-run: {reason}", "reboot it manually to see why")

    # the host has no systemd
    subprocess.Popen(
        ["sh", "-c", f"sleep {DELAY_S}; shutdown -r now || reboot"],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )


def answer(arguments: "BootRequest") -> Dict[str, Any]:
    control = arguments["control"]

    def act() -> Any:
        if arguments["act"] == "note":
            return note(control, arguments["run"], arguments["attempt"], arguments["server"])
        return {
            "boot": boot(),
            "state": system_state(),
            "others": other_servers(zoo_cfg_in_use(arguments), arguments.get("own_pids", ())),
            "ordered": last_order(control),
            "limits_connections": os.path.isdir(RECENT_ADDRESSES) and bool(os.listdir(RECENT_ADDRESSES)),
        }

    return result_of(act, lambda error: access_problem(error, control))
