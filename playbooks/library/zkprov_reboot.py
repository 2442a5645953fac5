#!/usr/bin/python
"""Orders a reboot if the run has the fence and the host is still in `boot`. It does not wait for the reboot."""

from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.process.fence import check_fence
from ansible.module_utils.zkprov.server.boot import boot, order
from ansible.module_utils.zkprov_failure import failing_on_problem

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Reboot


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            **{name: {"type": "str", "required": True} for name in ("control", "run", "boot")},
            "attempt": {"type": "int", "required": True},
        },
        supports_check_mode=True,
    )
    params: Reboot = module.params
    with failing_on_problem(module):
        if module.check_mode:
            check_fence(params["control"], params["run"], params["attempt"])
            changed = boot() == params["boot"]
        else:
            changed = order(params["control"], params["run"], params["attempt"], params["boot"])
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
