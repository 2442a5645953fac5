#!/usr/bin/python
# ruff: noqa: PTH110, PTH123
"""Reads what a host has of the things that a server needs, and changes nothing.

With `require`, the module fails if anything is missing, and its one error names all of it.
"""

import hashlib
import os
import pwd
from typing import TYPE_CHECKING, Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.start_paths import as_in_template
from ansible.module_utils.zkprov.process.fence import holder
from ansible.module_utils.zkprov.process.java import heap_of, memory_kb
from ansible.module_utils.zkprov.process.service import at_rest, expect_server
from ansible.module_utils.zkprov.process.systemd import systemd_version
from ansible.module_utils.zkprov.server.data_folders import holds_data
from ansible.module_utils.zkprov.software.operator_unit import keeps_operator_unit
from ansible.module_utils.zkprov.software.requirements import problem_with, read_requirements
from ansible.module_utils.zkprov_failure import check_no_container, failing_on_problem
from ansible.module_utils.zkprov_owned import differs

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Look


def sha1_of_unit(unit: str, install_dir: str) -> str:
    """The hash of its file `as_in_template`, if that belongs to root and has the mode 0644; otherwise empty."""
    try:
        with open(f"/etc/systemd/system/{unit}.service", "rb") as file:
            status = os.fstat(file.fileno())
            ours = (status.st_uid, status.st_gid, status.st_mode & 0o7777) == (0, 0, 0o644)
            # zkprov writes no larger file, so the hash of its beginning is enough to tell the difference
            text = as_in_template(file.read(1_000_000), install_dir, unit)
            return hashlib.sha1(text).hexdigest() if ours else ""  # noqa: S324
    except OSError:
        return ""


def folder_changes(params: "Look", foreign: bool) -> "list[dict[str, str]]":
    """The folders whose owner or mode must change.

    With a `foreign` unit, the existing folders are the operator's. Only that of zoo.cfg is closed to others, because it gets a secret.
    """
    differences = [differs(wanted, params["user"]) for wanted in params["folders"]]
    changes = [change for change in differences if change]
    if not foreign:
        return changes
    ours = [change for change in changes if change["path"] == params["config_dir"] or change["before"] == "not there"]
    return [change for change in ours if change["path"] != params["install_dir"]]


def read_host(params: "Look") -> "dict[str, Any]":
    expect_server(params["user"], (params["data_dir"], params["data_log_dir"]))
    foreign = not params["replaces_unit"] and keeps_operator_unit(params)
    try:
        has_user = bool(pwd.getpwnam(params["user"]))
    except KeyError:
        has_user = False
    return {
        **read_requirements(params),
        "heap": params["heap"] or heap_of(memory_kb()),
        "user": has_user,
        "systemd_version": systemd_version(),
        "foreign_unit": foreign,
        "unit_sha1": sha1_of_unit(params["unit"], params["install_dir"]),
        "folders": folder_changes(params, foreign),
        "at_rest": at_rest(f"{params['config_dir']}/zoo.cfg", params["unit"]),
        "data": [
            folder for folder in dict.fromkeys((params["data_dir"], params["data_log_dir"])) if holds_data(folder)
        ],
        "disabled": os.path.exists(f"{params['control']}/disabled"),
        "fenced_by": holder(params["control"])[0],
    }


def main() -> None:
    required = (
        "config_dir",
        "data_dir",
        "data_log_dir",
        "log_dir",
        "install_dir",
        "control",
        "java",
        "unit",
        "user",
        "release",
    )
    optional = ("heap", "classpath", "archive", "start_command", "container", "zoo_cfg")
    module = AnsibleModule(
        argument_spec={
            **{name: {"type": "str", "required": True} for name in required},
            **{name: {"type": "str", "default": ""} for name in optional},
            "folders": {"type": "list", "elements": "dict", "default": []},
            "require": {"type": "bool", "default": False},
            "java_comes": {"type": "bool", "default": False},
            "replaces_unit": {"type": "bool", "default": False},
            "least_java": {"type": "int", "default": 11},
        },
        supports_check_mode=True,
        no_log=True,  # the URL of the archive may have a token, which must not reach the host's syslog
    )
    params: Look = module.params
    with failing_on_problem(module):
        check_no_container(params["container"])
        seen = read_host(params)
    problem = problem_with(params, seen) if params["require"] else None
    if problem:
        module.fail_json(**problem.as_failure(), **seen)
    module.exit_json(changed=False, zkprov_result={"java": seen["java"]["path"], "current": seen["current"]}, **seen)


if __name__ == "__main__":
    main()
