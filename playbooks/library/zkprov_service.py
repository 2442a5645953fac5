#!/usr/bin/python
# ruff: noqa: PTH110, PTH113
"""Starts, stops or retires the server: systemd's unit, or whatever process runs on its zoo.cfg."""

import os
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.zoo_cfg import zoo_cfg_in_use
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.command_user import ServerFiles
from ansible.module_utils.zkprov.process.host_state import (
    at_rest,
    check_fence,
    content_of_folder,
    disk_problem,
    expect_server,
    set_aside,
)
from ansible.module_utils.zkprov.server.host_actions import disable
from ansible.module_utils.zkprov.server.operator_commands import OperatorCommands
from ansible.module_utils.zkprov.server.unit_start import check_enabled, start_unit
from ansible.module_utils.zkprov.server.unit_stop import stop_unit


def started(p: "dict[str, Any]", check: bool) -> bool:
    check_enabled(p["control"])
    if p["start_command"]:
        if runs_by_command(p):
            return False
        if not check:
            commands(p).start(p["start_command"])
        return True
    return bool(start_unit(p, check))


def stopped(p: "dict[str, Any]", check: bool) -> bool:
    if p["stop_command"]:
        if not runs_by_command(p):
            return False
        if not check:
            commands(p).stop(p["stop_command"], p["timeout"])
        return True
    if check:
        return not at_rest(zoo_cfg_in_use(p), p["unit"])
    return bool(stop_unit(zoo_cfg_in_use(p), p["unit"], p["timeout"]))


def retired(p: "dict[str, Any]", check: bool) -> bool:
    """Disabled before it is stopped: whatever happens in between, it is not started again."""
    files = [p["zoo_cfg"], p["zoo_cfg"] + ".dynamic.next"] if os.path.isfile(p["zoo_cfg"]) else []
    folders = list(dict.fromkeys(files + p["folders"]))
    outer = [f for f in folders if not any(f.startswith(other + "/") for other in folders)]
    if check:
        return stopped(p, True) or not os.path.exists(f"{p['control']}/disabled") or any(map(to_move, outer))
    changed = disable(p["control"], p["unit"])
    changed |= stopped(p, False)
    there = [f for f in outer if to_move(f)]
    set_aside(there, p["label"])
    return changed or bool(there)


def to_move(folder: str) -> bool:
    """A mount point stays."""
    mounted = os.path.ismount(folder) and not os.path.isfile(folder)
    return bool(content_of_folder(folder)) if mounted else os.path.lexists(folder)


def runs_by_command(p: "dict[str, Any]") -> bool:
    return not p["is_active_command"] or bool(commands(p).succeeds(p["is_active_command"]))


def commands(p: "dict[str, Any]") -> Any:
    return OperatorCommands(ServerFiles(zoo_cfg_in_use(p), p["user"], p["data_folders"]))


def main() -> None:
    texts = ("start_command", "stop_command", "is_active_command", "run", "label", "address", "user", "zoo_cfg")
    module = AnsibleModule(
        argument_spec={
            "state": {"type": "str", "required": True, "choices": ["started", "stopped", "retired"]},
            **{word: {"type": "str", "required": True} for word in ("unit", "config_dir", "control")},
            **{word: {"type": "str", "default": ""} for word in texts},
            "attempt": {"type": "int", "default": 0},
            "timeout": {"type": "float", "default": 30.0},
            "folders": {"type": "list", "elements": "str", "default": []},
            "data_folders": {"type": "list", "elements": "str", "default": []},
            "ports": {"type": "dict"},
        },
        supports_check_mode=True,
        no_log=True,  # a command may have a secret, which must not reach the host's syslog
    )
    p = module.params
    expect_server(p["user"], ())
    acts = {"started": started, "stopped": stopped, "retired": retired}
    try:
        try:
            # by hand a server may be stopped whoever has the host
            if p["run"] or p["state"] == "retired":
                check_fence(p["control"], p["run"], p["attempt"])
            changed = acts[p["state"]](p, module.check_mode)
        except OSError as error:
            raise disk_problem(error) from None
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
