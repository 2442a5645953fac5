"""Stops the server of a host: at once, or as soon as it has handed over leadership. Starts it again if `starts` is set.

Clients wait for the end of the server, so this is a small program that begins quickly. It also starts the server, because the next program
would begin 0.1 s later.
"""

import os
import time

from ..files.safe_files import open_file
from ..files.zoo_cfg import zoo_cfg_in_use
from ..process.host_state import answer_of, check_fence, expect_server, own_zoo_cfg
from .unit_start import check_enabled, start_unit
from .unit_stop import runs, stop_unit

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, List, Tuple


SPREAD_S = 0.03
"""The leader writes the new configuration to its disk, and then sends the commit to the others, on a busy machine after 0.02 s (measured).
If it ended before that, they would elect a new leader, which takes longer.
"""


def stop(a: "dict[str, Any]") -> bool:
    """With `observer` (arguments of `await_observer`), returns False and stops nothing if the server has not become one."""
    expect_server(a["user"], a["data_folders"])
    check_fence(a["control"], a["run"], a["attempt"])
    if a["starts"]:
        check_enabled(a["control"])
    zoo_cfg = own_zoo_cfg(a["control"], zoo_cfg_in_use(a))
    may_stop = "observer" not in a

    def wait(running: "List[Tuple[int, int]]") -> bool:
        nonlocal may_stop
        if not may_stop:
            print(flush=True)
            may_stop = await_observer(zoo_cfg, running, **a["observer"])
            check_fence(a["control"], a["run"], a["attempt"])
        return may_stop

    stop_unit(zoo_cfg, a["unit"], a["patience"], wait)
    if a["starts"]:
        # the stop may have taken long
        check_fence(a["control"], a["run"], a["attempt"])
        start_unit(a, False)
    return may_stop


def await_observer(zoo_cfg: str, running: "List[Tuple[int, int]]", server: int, version: int, wait_s: float) -> bool:
    """Waits until a configuration after `version` is in use in which `server` is an observer.

    Once it is committed, ZooKeeper names its file in zoo.cfg. Returns False after `wait_s` seconds, or if the server ends.
    """
    deadline = time.monotonic() + wait_s
    while time.monotonic() < deadline and any(map(runs, running)):
        members = dynamic_file(zoo_cfg)
        if version_of(members) > version and is_observer(members, server):
            time.sleep(SPREAD_S)
            return any(map(runs, running))
        time.sleep(0.002)
    return False


def dynamic_file(zoo_cfg: str) -> str:
    """The file with the members that zoo.cfg names; empty if there is none."""
    with open_file(zoo_cfg) as file:
        lines = file.read(1000000).decode("latin-1").splitlines()
    named = [line.partition("=")[2].strip() for line in lines if line.startswith("dynamicConfigFile=")]
    # a server that was started with a relative path names a relative one
    return os.path.join(os.path.dirname(os.path.realpath(zoo_cfg)), named[-1]) if named else ""


def version_of(members: str) -> int:
    """The version in the name of a dynamic file; 0 if it has none."""
    try:
        return int(members.rpartition(".dynamic.")[2], 16)
    except ValueError:
        return 0


def is_observer(members: str, server: int) -> bool:
    with open_file(members) as file:
        lines = file.read(1000000).decode("latin-1").splitlines()
    start = "server.%d=" % server
    return any(line.startswith(start) and ":observer" in line for line in lines)


def answer(a: "dict[str, Any]") -> "dict[str, Any]":
    return answer_of(lambda: stop(a))


if "ARGUMENTS" in globals():
    said = answer(globals()["ARGUMENTS"])
    import json  # only now, because it takes as long as the end of a server

    print(json.dumps(said))
