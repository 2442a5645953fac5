"""Stops the server of a host: at once, or as soon as it has handed over leadership. A restart starts it again.

Clients wait for the end of the server, so this is a small program that begins quickly. It also starts the server, because the next program
would begin 0.1 s later.
"""

import os
import time

from ..files.records import own_zoo_cfg
from ..files.safe_files import open_file
from ..files.zoo_cfg import zoo_cfg_in_use
from ..process.fence import check_fence
from ..process.programs import answer_of
from ..process.service import expect_server
from ..process.working_folder import working_folder
from ..waiting import wait_until
from .disabled_marker import check_enabled, enable_after_repair
from .unit_start import start_unit
from .unit_stop import runs, stop_unit

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, List, Tuple

    from ..requests.acts import StopRequest


SPREAD_S = 0.03
"""The leader writes the new configuration to its disk, and then sends the commit to the others, on a busy machine after 0.02 s (measured).
If it ended before that, they would elect a new leader, which takes longer.
"""


def stop(arguments: "StopRequest") -> bool:
    """For `stop_observer`, returns False and stops nothing if the server has not become an observer."""
    control = arguments["control"]
    starts = arguments["act"] == "restart"

    def check_own_fence() -> None:
        check_fence(control, arguments["run"], arguments["attempt"])

    expect_server(arguments["user"], arguments["data_folders"])
    check_own_fence()
    if starts:
        if arguments["run"]:
            enable_after_repair(control, arguments["unit"])
        check_enabled(control)
    zoo_cfg = own_zoo_cfg(control, zoo_cfg_in_use(arguments))
    may_stop = arguments["act"] != "stop_observer"

    def await_handover(running: "List[Tuple[int, int]]") -> bool:
        nonlocal may_stop
        if arguments["act"] == "stop_observer" and not may_stop:
            # the empty line tells zkprov that it can send the reconfig
            print(flush=True)
            folder = working_folder(running[0][0]) if running else ""
            may_stop = await_observer(lambda: dynamic_file(zoo_cfg, folder), running, **arguments["observer"])
            check_own_fence()
        return may_stop

    stop_unit(zoo_cfg, arguments["unit"], arguments["ports"].values(), arguments["patience"], await_handover)
    if starts:
        # the stop may have taken long
        check_own_fence()
        start_unit(arguments, check=False)
    return may_stop


def await_observer(
    file_in_use: "Callable[[], str]", running: "List[Tuple[int, int]]", server: int, version: int, wait_s: float
) -> bool:
    """Waits until a configuration after `version` is in use in which `server` is an observer.

    Once it is committed, ZooKeeper names its file in zoo.cfg. Returns False after `wait_s` seconds, or if the server ends.
    """

    def is_running() -> bool:
        return any(map(runs, running))

    def has_handed_over() -> bool:
        members = file_in_use()
        return version_of(members) > version and is_observer(members, server)

    is_decided = wait_until(lambda: not is_running() or has_handed_over(), wait_s, interval_s=0.002)
    if not is_decided or not is_running():
        return False
    time.sleep(SPREAD_S)
    return is_running()


def lines_of(path: str) -> "List[str]":
    with open_file(path) as file:
        return file.read(1000000).decode("latin-1").splitlines()


def dynamic_file(zoo_cfg: str, folder: str) -> str:
    """The file with the members that zoo.cfg names; empty if there is none. `folder`: the server's working folder."""
    named = [line.partition("=")[2].strip() for line in lines_of(zoo_cfg) if line.startswith("dynamicConfigFile=")]
    return os.path.join(folder, named[-1]) if named else ""


def version_of(members: str) -> int:
    """The version in the name of a dynamic file; 0 if it has none."""
    try:
        return int(members.rpartition(".dynamic.")[2], 16)
    except ValueError:
        return 0


def is_observer(members: str, server: int) -> bool:
    start = "server.%d=" % server
    return any(line.startswith(start) and ":observer" in line for line in lines_of(members))


def answer(arguments: "StopRequest") -> "dict[str, Any]":
    return answer_of(lambda: stop(arguments))


if "ARGUMENTS" in globals():
    reply = answer(globals()["ARGUMENTS"])
    import json  # only now, because it takes as long as the end of a server

    print(json.dumps(reply))
