#!/usr/bin/python
"""Orders a reboot for a run that has the host, in the boot that it was asked for in; it does not wait."""

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.host_state import check_fence, disk_problem
from ansible.module_utils.zkprov.server.boot import boot, order


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            **{word: {"type": "str", "required": True} for word in ("control", "run", "boot")},
            "attempt": {"type": "int", "required": True},
        },
        supports_check_mode=True,
    )
    p = module.params
    try:
        try:
            if module.check_mode:
                check_fence(p["control"], p["run"], p["attempt"])
                changed = boot() == p["boot"]
            else:
                changed = order(p["control"], p["run"], p["attempt"], p["boot"])
        except OSError as error:
            raise disk_problem(error) from None
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
