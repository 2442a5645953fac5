"""Identifies the current boot of a host, and reboots it once for each run and server, even if the order is repeated.

The file `reboot` in the control folder has the last order: run, server, and the boot in which it was given.
"""

import contextlib
import json
import os
import subprocess
from typing import Any, Dict, List, Optional, Tuple

from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem, access_problem, result_of
from ..process.host_state import check_fence, control_locked, run_program, text_in, write
from ..process.server_processes import is_zoo_cfg, process_state, server_commands

DELAY_S = 1
"""Time for the answer to reach zkprov before the reboot."""


def boot() -> str:
    """Identifies the boot: the kernel's boot id, the start of process 1 in clock ticks, and its namespace. Containers share the boot id."""
    try:
        with open("/proc/sys/kernel/random/boot_id") as file:
            ident = file.read().strip()
        began = process_state(1)[1]
        space = os.readlink("/proc/self/ns/pid")
    except (OSError, ValueError, IndexError) as error:
        raise Problem(
            "unhealthy", f"cannot determine when this host booted: {error}", "let zkprov become root there"
        ) from None
    return f"{ident} {began} {space}"


def state() -> str:
    """systemd's state of the whole machine, such as `running`; empty without systemd."""
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        return run_program(["systemctl", "is-system-running"], 20.0).stdout.decode(errors="replace").strip()
    return ""


def others(zoo_cfg: str) -> List[str]:
    """zoo.cfg of each other server on this host. Those of all users count, because a reboot ends them too."""
    others = {argument for pid, _, _, argument in server_commands() if not is_zoo_cfg(pid, argument, zoo_cfg)}
    return sorted(map(os.fsdecode, others))


def ordered(control: str) -> "Optional[Tuple[str, int, str]]":
    """(run, server, boot) of the last order to reboot."""
    words = text_in(os.path.join(control, "reboot")).split(" ", 2)
    return (words[0], int(words[1]), words[2]) if len(words) == 3 and words[1].isdigit() else None


def note(control: str, run: str, attempt: int, server: int) -> bool:
    """Records that the run is about to order a reboot. Returns False if the host has rebooted since an earlier record."""
    with control_locked(control):
        check_fence(control, run, attempt)
        before = ordered(control)
        now = boot()
        if before is not None and before[:2] == (run, server):
            return before[2] == now
        write(os.path.join(control, "reboot"), f"{run} {server} {now}".encode())
        return True


def order(control: str, run: str, attempt: int, only_in: str) -> bool:
    """Orders the reboot, if the host is still in the boot `only_in`. Returns whether it was ordered. Raises `Problem` without the fence."""
    with control_locked(control):
        check_fence(control, run, attempt)
        if boot() != only_in:
            return False
        go_down()
        return True


def go_down() -> None:
    """Reboots after `DELAY_S`. With systemd it starts a unit for that, because processes started over SSH may end with their session."""
    later = [
        "systemd-run",
        "--quiet",
        f"--on-active={DELAY_S}",
        "--timer-property=AccuracySec=100ms",
        "systemctl",
        "reboot",
    ]
    with contextlib.suppress(FileNotFoundError):
        done = run_program(later, 20.0)
        if done.returncode == 0:
            return
        said = done.stderr.decode(errors="replace").strip().splitlines()
        text = f"systemd-run: {said[-1][:200] if said else done.returncode}"
        raise Problem("unhealthy", f"cannot reboot: {text}", "reboot it manually to see why")
    nothing = subprocess.DEVNULL
    subprocess.Popen(
        ["sh", "-c", f"sleep {DELAY_S}; shutdown -r now || reboot"],
        stdin=nothing,
        stdout=nothing,
        stderr=nothing,
        start_new_session=True,
    )


def answer(a: Dict[str, Any]) -> Dict[str, Any]:
    control = a["control"]

    def act() -> Any:
        if a["act"] == "note":
            return note(control, a["run"], a["attempt"], a["server"])
        return {"boot": boot(), "state": state(), "others": others(zoo_cfg_in_use(a)), "ordered": ordered(control)}

    return result_of(act, lambda error: access_problem(error, control))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
