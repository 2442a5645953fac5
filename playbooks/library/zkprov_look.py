#!/usr/bin/python
# ruff: noqa: PTH110, PTH120, PTH123
"""What a host has of what a server needs; changes nothing. With `require`, what is missing is one error that tells all of it."""

import hashlib
import os
import pwd
import shutil
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.host_state import (
    at_rest,
    disk_problem,
    expect_server,
    holder,
    holds_data,
    systemctl,
    unit_state,
)
from ansible.module_utils.zkprov.process.java import heap_of, java_of, memory_kb
from ansible.module_utils.zkprov.process.systemd_version import systemd_version
from ansible.module_utils.zkprov.software.releases import current, has_release
from ansible.module_utils.zkprov_owned import differs

OURS = "Written by zkprov"


def free_mb(folder: str) -> int:
    while not os.path.exists(folder):
        folder = os.path.dirname(folder)
    return shutil.disk_usage(folder).free // 1_000_000


def sha1_of(path: str) -> str:
    """Of root's file that everybody may read; empty for any other."""
    try:
        with open(path, "rb") as file:
            found = os.fstat(file.fileno())
            ours = (found.st_uid, found.st_gid, found.st_mode & 0o7777) == (0, 0, 0o644)
            # a larger file is none that zkprov wrote, and its beginning has another hash too
            return hashlib.sha1(file.read(1_000_000)).hexdigest() if ours else ""  # noqa: S324
    except OSError:
        return ""


def folders_of(p: "dict[str, Any]", foreign: bool) -> "list[dict[str, str]]":
    """Those that are not as they should be. Whoever wrote the unit laid the folders too: of those that are there only zoo.cfg's is
    closed to others, for a secret will lie in it.
    """
    changes = [change for wish in p["folders"] for change in [differs(wish, p["user"])] if change]
    if not foreign:
        return changes
    ours = [c for c in changes if c["path"] == p["config_dir"] or c["before"] == "not there"]
    return [c for c in ours if c["path"] != p["install_dir"]]


def look(p: "dict[str, Any]") -> "dict[str, Any]":
    expect_server(p["user"], (p["data_dir"], p["data_log_dir"]))
    state = unit_state(p["unit"])
    loaded = state.get("LoadState") == "loaded"
    foreign = loaded and OURS not in systemctl("cat", p["unit"] + ".service")
    try:
        user = bool(pwd.getpwnam(p["user"]))
    except KeyError:
        user = False
    return {
        "java": java_of(p["java"]),
        "heap": p["heap"] or heap_of(memory_kb()),
        "user": user,
        "systemd": bool(state),
        "systemd_version": systemd_version(),
        "foreign_unit": foreign,
        "unit": state,
        "unit_sha1": sha1_of(f"/etc/systemd/system/{p['unit']}.service"),
        "folders": folders_of(p, foreign),
        "at_rest": at_rest(f"{p['config_dir']}/zoo.cfg", p["unit"]),
        "release_there": bool(p["release"]) and has_release(p["install_dir"], p["release"]),
        "current": current(p["install_dir"]),
        "data": [f for f in dict.fromkeys((p["data_dir"], p["data_log_dir"])) if holds_data(f)],
        "disabled": os.path.exists(f"{p['control']}/disabled"),
        "fenced_by": holder(p["control"])[0],
        "free_mb": {
            f: free_mb(f) for f in dict.fromkeys((p["install_dir"], p["data_dir"], p["data_log_dir"], p["log_dir"]))
        },
    }


def missing(p: "dict[str, Any]", seen: "dict[str, Any]") -> "list[tuple[str, str]]":
    """(what, remedy) for each thing without which no server can be installed or started."""
    if p["start_command"]:
        return []
    wrong = []
    if not seen["systemd"]:
        wrong.append(("no systemd", "set zkprov_start_command, zkprov_stop_command and zkprov_is_active_command"))
    java = seen["java"]
    get = f"install Java {p['least_java']} or later, or name it with zkprov_java"
    if not java["path"] and not p["java_comes"]:
        wrong.append((f"no executable {p['java']}", get))
    elif java["path"] and java["major"] < p["least_java"]:
        what = f"Java {java['major']}" if java["major"] else "no Java"
        wrong.append((f"{java['path']} is {what}", get))
    if not seen["foreign_unit"] and not p["classpath"] and not seen["release_there"]:
        if not p["release"] and not seen["current"]:
            wrong.append(("no release is set", "set zkprov_release"))
        elif p["release"] and not p["archive"]:
            what = f"ZooKeeper {p['release']} is not in {p['install_dir']}"
            get = "set zkprov_archive to an URL, or to a path on the machine that runs Ansible"
            own = f", or correct zkprov_unit: there is no unit {p['unit']} here"
            wrong.append((what, get + ("" if seen["unit"].get("LoadState") == "loaded" else own)))
    wrong += [
        (f"less than 100 MB are free at {f}", "free disk space there") for f, mb in seen["free_mb"].items() if mb < 100
    ]
    return wrong


def main() -> None:
    words = (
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
    texts = ("heap", "classpath", "archive", "start_command")
    module = AnsibleModule(
        argument_spec={
            **{word: {"type": "str", "required": True} for word in words},
            **{word: {"type": "str", "default": ""} for word in texts},
            "folders": {"type": "list", "elements": "dict", "default": []},
            "require": {"type": "bool", "default": False},
            "java_comes": {"type": "bool", "default": False},
            "least_java": {"type": "int", "default": 11},
        },
        supports_check_mode=True,
        no_log=True,  # the URL of the archive may have a token, which must not reach the host's syslog
    )
    try:
        seen = look(module.params)
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    except OSError as error:
        module.fail_json(**disk_problem(error).as_failure())
    wrong = missing(module.params, seen) if module.params["require"] else []
    if len(wrong) == 1:
        module.fail_json(**Problem("unhealthy", *wrong[0]).as_failure(), **seen)
    if wrong:
        text = "; ".join(f"{what} ({remedy})" for what, remedy in wrong)
        module.fail_json(**Problem("unhealthy", text).as_failure(), **seen)
    module.exit_json(changed=False, zkprov_result={"java": seen["java"]["path"], "current": seen["current"]}, **seen)


if __name__ == "__main__":
    main()
