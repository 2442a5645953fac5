#!/usr/bin/python
"""Writes the files of a new server, which zkprov has rendered and checked: see `zkprov/remote/server/new_server.py`."""

from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.server.new_server import write_new_files
from ansible.module_utils.zkprov_failure import check_no_container, failing_on_problem

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Files


def main() -> None:
    required = ("config_dir", "data_dir", "data_log_dir", "log_dir", "control", "unit", "user")
    module = AnsibleModule(
        argument_spec={
            **{name: {"type": "str", "required": True} for name in required},
            "zoo_cfg": {"type": "str", "default": ""},
            "container": {"type": "str", "default": ""},
            "run": {"type": "str", "default": ""},
            "attempt": {"type": "int", "default": 0},
            "files": {"type": "dict", "required": True, "no_log": True},
        },
        supports_check_mode=True,
    )
    params: Files = module.params
    with failing_on_problem(module):
        check_no_container(params["container"])
        try:
            result = write_new_files(params, module.check_mode)
        except KeyError:
            raise Problem("unhealthy", f"no user {params['user']}", "install first") from None
    module.exit_json(**result)


if __name__ == "__main__":
    main()
