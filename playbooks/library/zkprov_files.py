#!/usr/bin/python
"""Lays a new server's files, which zkprov rendered and judged: all or none, durable, and only where no server has been."""

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.host_state import disk_problem
from ansible.module_utils.zkprov.server.new_server import write_new_files


def main() -> None:
    words = ("config_dir", "data_dir", "data_log_dir", "log_dir", "control", "unit", "user")
    module = AnsibleModule(
        argument_spec={
            **{word: {"type": "str", "required": True} for word in words},
            "zoo_cfg": {"type": "str", "default": ""},
            "run": {"type": "str", "default": ""},
            "attempt": {"type": "int", "default": 0},
            "files": {"type": "dict", "required": True, "no_log": True},
        },
        supports_check_mode=True,
    )
    try:
        try:
            result = write_new_files(module.params, module.check_mode)
        except OSError as error:
            raise disk_problem(error) from None
        except KeyError:
            raise Problem("unhealthy", f"no user {module.params['user']}", "install first") from None
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    module.exit_json(**result)


if __name__ == "__main__":
    main()
