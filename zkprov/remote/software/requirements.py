"""What a host must have so that the playbook `install` can set up a server."""

import os
import shutil

from ..files.selinux import has_closed_link, is_closed
from ..problem import Problem
from ..process.java import java_of
from ..process.systemd import unit_state
from .jar_places import RELEASE_DROP_INS
from .releases import current, is_installed
from .unit_files import unit_settings

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..requests.parts import Requirements


PACKAGE_MANAGERS = ("apt-get", "dnf", "yum")
"""Those with which install.yml installs Java."""


def free_mb(folder: str) -> int:
    while not os.path.exists(folder):
        folder = os.path.dirname(folder)
    return shutil.disk_usage(folder).free // 1_000_000


def read_requirements(arguments: "Requirements") -> "dict[str, Any]":
    state = unit_state(arguments["unit"])
    folders = (arguments["install_dir"], arguments["data_dir"], arguments["data_log_dir"], arguments["log_dir"])
    return {
        "java": java_of(arguments["java"]),
        "systemd": bool(state),
        "unit": state,
        "release_there": bool(arguments["release"]) and is_installed(arguments["install_dir"], arguments["release"]),
        "current": current(arguments["install_dir"], arguments["unit"]),
        "free_mb": {folder: free_mb(folder) for folder in folders},
    }


def problem_with(arguments: "Requirements", seen: "dict[str, Any]") -> "Problem | None":
    """One problem that names all that is missing. `seen`: `read_requirements`, and `foreign_unit`."""
    problems = missing(arguments, seen)
    if not problems:
        return None
    texts, remedies = zip(*problems)
    return Problem("unhealthy", "; ".join(texts), "\n".join(sorted(set(remedies), key=remedies.index)))


def missing(arguments: "Requirements", seen: "dict[str, Any]") -> "list[tuple[str, str]]":
    """(problem, remedy) for each thing without which no server can be installed or started."""
    if arguments["start_command"]:
        return []
    problems = []
    if not seen["systemd"]:
        problems.append(("no systemd", "set zkprov_start_command, zkprov_stop_command and zkprov_is_active_command"))
    # the operator's unit chooses its own Java
    if not (seen["foreign_unit"] and seen["java"]["major"]):
        problems += missing_java(arguments, seen["java"])
    problems += missing_release(arguments, seen)
    if not seen["foreign_unit"] and has_drop_in_for_kafka(arguments["unit"]):
        problem = f"a drop-in of {arguments['unit']}.service would start zkprov's unit on zookeeper.properties"
        problems.append((problem, "remove the lines with ExecStart from that drop-in"))
    for folder, megabytes in seen["free_mb"].items():
        if megabytes < 100:
            problems.append((f"less than 100 MB are free at {folder}", "free disk space there"))
    return problems


def has_drop_in_for_kafka(unit: str) -> bool:
    """zkprov replaces only the unit's own file, so the command of a drop-in would remain."""
    commands = unit_settings(unit, without=RELEASE_DROP_INS, planned="[Service]").get("ExecStart", [])
    return any("zookeeper.properties" in command for command in commands)


def missing_java(arguments: "Requirements", java: "dict[str, Any]") -> "list[tuple[str, str]]":
    """With `java_comes`, the playbook installs Java if there is none."""
    install = f"install Java {arguments['least_java']} or later"
    remedy = f"{install}, or name it with zkprov_java"
    if not java["path"]:
        problem = f"no executable {arguments['java']}"
        if not arguments["java_comes"]:
            return [(problem, remedy)]
        if any(map(shutil.which, PACKAGE_MANAGERS)):
            return []
        return [(f"{problem}, and zkprov installs Java only with {', '.join(PACKAGE_MANAGERS)}", remedy)]
    if java["major"] < arguments["least_java"]:
        version = f"Java {java['major']}" if java["major"] else "no Java"
        # on RHEL, `java` remains the old one
        return [(f"{java['path']} is {version}", f"{install}, and name it with zkprov_java")]
    if has_closed_link(java["path"]) or is_closed(os.path.realpath(java["path"])):
        return [(f"SELinux forbids systemd to start {java['path']}", "set zkprov_java to a Java in /usr or /opt")]
    return []


def missing_release(arguments: "Requirements", seen: "dict[str, Any]") -> "list[tuple[str, str]]":
    if seen["foreign_unit"] or arguments["classpath"] or seen["release_there"]:
        return []
    if not arguments["release"]:
        return [] if seen["current"] else [("no release is set", "set zkprov_release")]
    if arguments["archive"]:
        return missing_download(arguments) if "is_listed" in arguments and "://" in arguments["archive"] else []

    # zkprov_archive counts only for zkprov_release, which need not be the members' release
    remedy = f"set archive (a URL, or a path on this machine) and sha512 of {arguments['release']} in zkprov_releases"
    if seen["unit"].get("LoadState") != "loaded":
        remedy += f", or correct zkprov_unit: there is no unit {arguments['unit']} here"
    return [(f"ZooKeeper {arguments['release']} is not in {arguments['install_dir']}", remedy)]


def missing_download(arguments: "Requirements") -> "list[tuple[str, str]]":
    from .download import Source, problem_with_url  # urllib takes long to import

    problem = problem_with_url(Source(arguments["archive"], arguments["release"], arguments["is_listed"]))
    return [(problem.text, problem.remedy)] if problem else []
