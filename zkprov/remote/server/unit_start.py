"""Starts the systemd unit of a server, if its ports are free."""

import errno
import os
import shlex

from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem
from ..process.programs import run_program
from ..process.service import has_ended_unnoticed, servers
from ..process.systemd import systemctl, unit_state
from .bound_units import start_bound_units
from .disabled_marker import check_enabled

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..requests.parts import Startable


def start_unit(arguments: "Startable", check: bool) -> bool:
    """Enables and starts the unit, and does not wait until the server serves. Returns whether anything changed, or would with `check`."""
    check_enabled(arguments["control"])
    unit = arguments["unit"] + ".service"
    state = unit_state(arguments["unit"])
    if not state:
        raise Problem(
            "unhealthy", "no systemd here", "set zkprov_start_command, zkprov_stop_command and zkprov_is_active_command"
        )
    if state.get("LoadState") != "loaded":
        raise Problem("unhealthy", f"no unit {unit}", "install first, or correct zkprov_unit")

    changed = False
    if state.get("UnitFileState") == "disabled":
        changed = True
        if not check:
            systemctl("enable", "--quiet", unit)
    is_down = state.get("ActiveState") != "active" or has_ended_unnoticed(state)
    if is_down and not servers(zoo_cfg_in_use(arguments)):
        changed = True
        if not check:
            launch(arguments, state)
    return changed


def launch(arguments: "Startable", state: "dict[str, str]") -> None:
    zoo_cfg = zoo_cfg_in_use(arguments)
    if not os.path.isfile(zoo_cfg):
        raise Problem("unhealthy", f"no {zoo_cfg}", "configure the host first")
    check_ports_free(arguments)
    if has_ended_unnoticed(state):
        # systemd does not start an active unit
        systemctl("stop", "--job-mode=ignore-requirements", arguments["unit"] + ".service")
    launch_unit(arguments["unit"], state)


def launch_unit(name: str, state: "dict[str, str]") -> None:
    """Starts a unit that does not run. `name`: without `.service`."""
    unit = name + ".service"
    if state.get("NeedDaemonReload") == "yes":
        systemctl("daemon-reload")
    # systemd would refuse a unit that was started often (StartLimitBurst), also if each start was requested
    run_program(["systemctl", "reset-failed", unit], 90.0)
    systemctl("start", unit)

    state = unit_state(name)
    if state.get("ActiveState") not in ("active", "activating"):
        text = f"{unit} does not start: {state.get('ActiveState')}, {state.get('Result')}"
        raise Problem("unhealthy", text, f"see: journalctl -u {shlex.quote(unit)}")
    start_bound_units(unit)


def check_ports_free(arguments: "Startable") -> None:
    """Raises `Problem` if a port is taken.

    A server without its election port still follows and gets its vote, but ends seconds later (measured with 3.9.5).
    """
    for variable, port in (arguments["ports"] or {}).items():
        if not is_free(arguments["address"], int(port)):
            remedy = f"free it, or correct {variable} in the inventory"
            raise Problem("unhealthy", f"port {port} ({variable}) is taken", remedy)


def is_free(host: str, port: int) -> bool:
    """Whether no other socket listens there. Any other error counts as free."""
    import socket  # a program that stops the server first begins sooner without it

    try:
        family, kind, _, _, address = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0]
        with socket.socket(family, kind) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(address)
    except OSError as error:
        return error.errno != errno.EADDRINUSE
    return True
