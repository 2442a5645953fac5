#!/usr/bin/python
"""Does the work of `zkprov_folders`, `zkprov_release` and `zkprov_unit` in one task, because each task costs about a second.

An empty `release` or `unit_text` leaves that part out. `module_utils/` has links to the three modules.
"""

from typing import TYPE_CHECKING

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.start_paths import with_own_link
from ansible.module_utils.zkprov.software.shared_link import separate
from ansible.module_utils.zkprov_failure import failing_on_problem
from ansible.module_utils.zkprov_folders import set_up_folders
from ansible.module_utils.zkprov_release import ARGUMENT_SPEC, install, place_of
from ansible.module_utils.zkprov_unit import write_unit

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Install


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            **ARGUMENT_SPEC,
            **{name: {"type": "str", "required": True} for name in ("user", "home", "unit_text")},
            "folders": {"type": "list", "elements": "dict", "required": True},
        },
        supports_check_mode=True,
        no_log=True,  # the URL and the unit may have secrets, which must not reach the host's syslog
    )
    params: Install = module.params
    with failing_on_problem(module):
        diffs = [set_up_folders(params, module.check_mode)]
        release = install(module) if params["release"] else {"changed": False}
        if release["changed"]:
            diffs.append({"before": "", "after": f"{place_of(params)}\n"})
        # the action plugin then sends the archive, and runs this module again
        awaits_archive = release.get("wants") and not module.check_mode
        if params["unit_text"] and not awaits_archive:
            if params["install_dir"] + "/current/" in params["unit_text"] and not module.check_mode:
                separate(params["install_dir"], params["unit"])
            text = with_own_link(params["unit_text"], params["install_dir"], params["unit"])
            diffs.append(write_unit(params["unit"], text, module.check_mode))
    diffs = [diff for diff in diffs if diff["after"]]
    module.exit_json(**{**release, "changed": bool(diffs), "diff": diffs})


if __name__ == "__main__":
    main()
