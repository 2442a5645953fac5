#!/usr/bin/python
"""Saves the configuration and the epochs, and with `data` the snapshots and logs. The server is not affected.

The folder counts as a backup once it is sealed.
"""

from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.backup.actions import backup_problem, copy, drop, seal, unusable_data
from ansible.module_utils.zkprov.files.safe_files import follow_no_links_in
from ansible.module_utils.zkprov_failure import failing_on_problem

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Backup


def main() -> None:
    required = ("dir", "name", "config_dir", "data_dir", "data_log_dir")
    module = AnsibleModule(
        argument_spec={
            **{name: {"type": "str", "required": True} for name in required},
            "zoo_cfg": {"type": "str", "default": ""},
            "has_config": {"type": "bool", "default": True},
            "mounted_folders": {"type": "list", "elements": "str", "default": []},
            "data": {"type": "bool", "default": True},
            "seal": {"type": "bool", "default": True},
            "keep": {"type": "int", "default": 5},
            "about": {"type": "dict", "default": {}},
        },
        supports_check_mode=True,
    )
    params: Backup = module.params
    params["host"] = str(params["about"].get("host", ""))
    follow_no_links_in(params["mounted_folders"])
    with failing_on_problem(module, lambda error: backup_problem(error, params)):
        saved = copy(params, module.check_mode)
        if params["seal"] and not module.check_mode:
            if "damage" in saved:
                drop(params)
                raise unusable_data(saved["damage"])
            seal(params)
    changed = saved.pop("changed")
    module.exit_json(changed=changed, zkprov_result=saved)


if __name__ == "__main__":
    main()
