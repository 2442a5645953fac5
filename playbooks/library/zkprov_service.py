#!/usr/bin/python
"""Starts or stops the server: its systemd unit, or any process that runs on its zoo.cfg.

The function for each state returns whether anything has changed, or would change with `check`.
"""

from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.zoo_cfg import zoo_cfg_in_use
from ansible.module_utils.zkprov.process.command_user import ServerFiles
from ansible.module_utils.zkprov.process.fence import check_fence
from ansible.module_utils.zkprov.process.service import at_rest, expect_server
from ansible.module_utils.zkprov.server.disabled_marker import check_enabled
from ansible.module_utils.zkprov.server.operator_commands import OperatorCommands
from ansible.module_utils.zkprov.server.unit_start import start_unit
from ansible.module_utils.zkprov.server.unit_stop import stop_unit
from ansible.module_utils.zkprov_failure import check_no_container, failing_on_problem

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Service


def start(params: "Service", check: bool) -> bool:
    check_enabled(params["control"])
    if params["start_command"]:
        if runs_by_command(params):
            return False
        if not check:
            commands(params).start(params["start_command"])
        return True
    return start_unit(params, check)


def stop(params: "Service", check: bool) -> bool:
    ports = [int(port) for port in params["ports"].values()]
    if params["stop_command"]:
        if not runs_by_command(params):
            return False
        if not check:
            commands(params).stop(params["stop_command"], ports, params["timeout"])
        return True
    if check:
        return not at_rest(zoo_cfg_in_use(params), params["unit"])
    return stop_unit(zoo_cfg_in_use(params), params["unit"], ports, params["timeout"])


def runs_by_command(params: "Service") -> bool:
    return not params["is_active_command"] or commands(params).is_active(params["is_active_command"])


def commands(params: "Service") -> OperatorCommands:
    return OperatorCommands(ServerFiles(zoo_cfg_in_use(params), params["user"], params["data_folders"]))


def main() -> None:
    optional = ("start_command", "stop_command", "is_active_command", "run", "address", "user", "zoo_cfg")
    module = AnsibleModule(
        argument_spec={
            "state": {"type": "str", "required": True, "choices": ["started", "stopped"]},
            **{name: {"type": "str", "required": True} for name in ("unit", "config_dir", "control")},
            **{name: {"type": "str", "default": ""} for name in optional},
            "container": {"type": "str", "default": ""},
            "attempt": {"type": "int", "default": 0},
            "timeout": {"type": "float", "default": 30.0},
            "data_folders": {"type": "list", "elements": "str", "default": []},
            "ports": {"type": "dict", "default": {}},
        },
        supports_check_mode=True,
        no_log=True,  # a command may have a secret, which must not reach the host's syslog
    )
    params: Service = module.params
    expect_server(params["user"], ())
    acts = {"started": start, "stopped": stop}
    with failing_on_problem(module):
        check_no_container(params["container"])
        # an operator may start and stop a server manually, even if a run has the fence
        if params["run"]:
            check_fence(params["control"], params["run"], params["attempt"])
        changed = acts[params["state"]](params, module.check_mode)
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
