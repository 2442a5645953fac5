#!/usr/bin/python
# ruff: noqa: PTH110, PTH120, PTH123
"""Reads what a host has of the things that a server needs, and changes nothing.

With `require`, the module fails if anything is missing, and its one error names all of it.
"""

import hashlib
import os
import pwd
import shutil
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.fence import holder
from ansible.module_utils.zkprov.process.java import heap_of, java_of, memory_kb
from ansible.module_utils.zkprov.process.operator_unit import keeps_operator_unit
from ansible.module_utils.zkprov.process.service import at_rest, expect_server
from ansible.module_utils.zkprov.process.systemd import systemd_version, unit_state
from ansible.module_utils.zkprov.server.data_folders import holds_data
from ansible.module_utils.zkprov.software.releases import current, is_installed
from ansible.module_utils.zkprov_failure import check_no_container, failing_on_problem
from ansible.module_utils.zkprov_owned import differs

PACKAGE_MANAGERS = ("apt-get", "dnf", "yum")
"""Those with which install.yml installs Java."""


def free_mb(folder: str) -> int:
    while not os.path.exists(folder):
        folder = os.path.dirname(folder)
    return shutil.disk_usage(folder).free // 1_000_000


def sha1_of(path: str) -> str:
    """The hash of a file that belongs to root and has the mode 0644; empty for any other."""
    try:
        with open(path, "rb") as file:
            status = os.fstat(file.fileno())
            ours = (status.st_uid, status.st_gid, status.st_mode & 0o7777) == (0, 0, 0o644)
            # zkprov writes no larger file, so the hash of its beginning is enough to tell the difference
            return hashlib.sha1(file.read(1_000_000)).hexdigest() if ours else ""  # noqa: S324
    except OSError:
        return ""


def folder_changes(params: "dict[str, Any]", foreign: bool) -> "list[dict[str, str]]":
    """The folders whose owner or mode must change.

    With a `foreign` unit, the existing folders are the operator's. Only that of zoo.cfg is closed to others, because it gets a secret.
    """
    differences = [differs(wanted, params["user"]) for wanted in params["folders"]]
    changes = [change for change in differences if change]
    if not foreign:
        return changes
    ours = [change for change in changes if change["path"] == params["config_dir"] or change["before"] == "not there"]
    return [change for change in ours if change["path"] != params["install_dir"]]


def read_host(params: "dict[str, Any]") -> "dict[str, Any]":
    expect_server(params["user"], (params["data_dir"], params["data_log_dir"]))
    state = unit_state(params["unit"])
    foreign = keeps_operator_unit(params)
    try:
        has_user = bool(pwd.getpwnam(params["user"]))
    except KeyError:
        has_user = False
    return {
        "java": java_of(params["java"]),
        "heap": params["heap"] or heap_of(memory_kb()),
        "user": has_user,
        "systemd": bool(state),
        "systemd_version": systemd_version(),
        "foreign_unit": foreign,
        "unit": state,
        "unit_sha1": sha1_of(f"/etc/systemd/system/{params['unit']}.service"),
        "folders": folder_changes(params, foreign),
        "at_rest": at_rest(f"{params['config_dir']}/zoo.cfg", params["unit"]),
        "release_there": bool(params["release"]) and is_installed(params["install_dir"], params["release"]),
        "current": current(params["install_dir"]),
        "data": [
            folder for folder in dict.fromkeys((params["data_dir"], params["data_log_dir"])) if holds_data(folder)
        ],
        "disabled": os.path.exists(f"{params['control']}/disabled"),
        "fenced_by": holder(params["control"])[0],
        "free_mb": {
            folder: free_mb(folder)
            for folder in dict.fromkeys(
                (params["install_dir"], params["data_dir"], params["data_log_dir"], params["log_dir"])
            )
        },
    }


def missing(params: "dict[str, Any]", seen: "dict[str, Any]") -> "list[tuple[str, str]]":
    """(problem, remedy) for each thing without which no server can be installed or started."""
    if params["start_command"]:
        return []
    problems = []
    if not seen["systemd"]:
        problems.append(("no systemd", "set zkprov_start_command, zkprov_stop_command and zkprov_is_active_command"))
    problems += missing_java(params, seen["java"])
    problems += missing_release(params, seen)
    for folder, megabytes in seen["free_mb"].items():
        if megabytes < 100:
            problems.append((f"less than 100 MB are free at {folder}", "free disk space there"))
    return problems


def missing_java(params: "dict[str, Any]", java: "dict[str, Any]") -> "list[tuple[str, str]]":
    """With `java_comes`, the playbook installs Java if there is none."""
    remedy = f"install Java {params['least_java']} or later, or name it with zkprov_java"
    if not java["path"]:
        problem = f"no executable {params['java']}"
        if not params["java_comes"]:
            return [(problem, remedy)]
        if any(map(shutil.which, PACKAGE_MANAGERS)):
            return []
        return [(f"{problem}, and zkprov installs Java only with {', '.join(PACKAGE_MANAGERS)}", remedy)]
    if java["major"] >= params["least_java"]:
        return []
    version = f"Java {java['major']}" if java["major"] else "no Java"
    return [(f"{java['path']} is {version}", remedy)]


def missing_release(params: "dict[str, Any]", seen: "dict[str, Any]") -> "list[tuple[str, str]]":
    if seen["foreign_unit"] or params["classpath"] or seen["release_there"]:
        return []
    if not params["release"]:
        return [] if seen["current"] else [("no release is set", "set zkprov_release")]
    if params["archive"]:
        return []

    remedy = "set zkprov_archive to an URL, or to a path on the machine that runs Ansible"
    if seen["unit"].get("LoadState") != "loaded":
        remedy += f", or correct zkprov_unit: there is no unit {params['unit']} here"
    return [(f"ZooKeeper {params['release']} is not in {params['install_dir']}", remedy)]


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
            "least_java": {"type": "int", "default": 11},
        },
        supports_check_mode=True,
        no_log=True,  # the URL of the archive may have a token, which must not reach the host's syslog
    )
    with failing_on_problem(module):
        check_no_container(module.params)
        seen = read_host(module.params)
    problems = missing(module.params, seen) if module.params["require"] else []
    if len(problems) == 1:
        module.fail_json(**Problem("unhealthy", *problems[0]).as_failure(), **seen)
    if problems:
        text = "; ".join(f"{problem} ({remedy})" for problem, remedy in problems)
        module.fail_json(**Problem("unhealthy", text).as_failure(), **seen)
    module.exit_json(changed=False, zkprov_result={"java": seen["java"]["path"], "current": seen["current"]}, **seen)


if __name__ == "__main__":
    main()
