"""Prints what is installed on a host: a server's files, its unit, releases and Java. It changes nothing."""

import base64
import errno
import os
import subprocess

from ..files.safe_files import Refused, open_file
from ..files.start_paths import as_in_template
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem
from ..process.java import find_java, memory_kb
from ..process.java_options import started_options
from ..process.systemd import runs_systemd, show_unit, systemd_version
from ..server.unit_flags import compare_unit_flags
from ..software.releases import current, releases
from .running import running_differences, server_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..requests.reads import Installed


UNIT_PROPERTIES = ("LoadState", "FragmentPath", "DropInPaths", "NeedDaemonReload")


def content(path: str, max_bytes: int) -> "dict[str, Any]":
    """`data` in base64; `absent`; or the `problem` why it was not read."""
    try:
        with open_file(path) as file:
            size = os.fstat(file.fileno()).st_size
            if size > max_bytes:
                return {"problem": "too large (%d bytes); not read" % size}
            return {"data": base64.b64encode(file.read(max_bytes)).decode("ascii")}
    except Refused as error:
        return {"problem": error.advice}
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR):
            return {"absent": True}
        return {"problem": error.strerror}


def read_unit(name: str, install_dir: str, max_bytes: int) -> "dict[str, Any] | None":
    if not name or not runs_systemd():
        return None
    try:
        properties = show_unit(name + ".service", UNIT_PROPERTIES)
    except subprocess.TimeoutExpired:
        return {"problem": "systemctl does not end"}
    except (OSError, Problem) as error:
        return {"problem": str(error)}
    if not properties:
        return {"problem": "systemctl cannot be run"}

    path = properties.get("FragmentPath", "")
    file: "dict[str, Any]" = content(path, max_bytes) if path else {"absent": True}
    if "data" in file:
        file["data"] = base64.b64encode(as_in_template(base64.b64decode(file["data"]), install_dir, name)).decode()
    # without a path, the file was removed after systemd had read it
    return {
        "path": "" if file.get("absent") else path,
        "file": file,
        "drop_ins": properties.get("DropInPaths", "").split(),
        "stale": properties.get("NeedDaemonReload") == "yes",
    }


def releases_in(install_dir: str) -> "list[str]":
    """The installed releases; none if they are behind a link of another user, which a change would refuse."""
    try:
        return list(releases(install_dir))
    except Refused:
        return []


def read_unit_flags(wanted: "Installed") -> "dict[str, Any]":
    """Empty if the unit cannot be read. Then the flags that the running server lacks are still named."""
    if not wanted["unit"] or wanted["running"]["container"]:
        return {}
    server = server_of(wanted["running"])
    try:
        return compare_unit_flags(wanted["unit"], wanted["unit_flags"], started_options(server) if server else None)
    except OSError:
        return {}


def main(wanted: "Installed") -> "dict[str, Any]":
    max_bytes = wanted["max_bytes"]
    files = {**wanted["files"], "zoo.cfg": zoo_cfg_in_use(wanted)}
    return {
        "files": {name: content(path, max_bytes) for name, path in files.items()},
        "zoo_cfg": files["zoo.cfg"],
        "unit": read_unit(wanted["unit"], wanted["install_dir"], max_bytes),
        "unit_flags": read_unit_flags(wanted),
        "current": current(wanted["install_dir"], wanted["unit"]),
        "releases": releases_in(wanted["install_dir"]),
        "java": find_java(wanted["java"]) or "",
        "memory_kb": memory_kb(),
        "systemd_version": systemd_version(),
        "running": running_differences(wanted["running"]),
    }
