"""Writes the files of a new server, which zkprov has rendered and checked, and starts it.

All files are written or none, and only where no server has been.
"""

import base64
import contextlib
import hashlib
import json
import os
import pwd
import re
import shlex

from ..files.file_changes import create_file, make_folders, move, remove_file, sync_folder
from ..files.safe_files import allows, is_there, open_file, read_whole, status_of, user_groups
from ..files.zoo_cfg import properties, zoo_cfg_in_use
from ..problem import Problem
from ..process.host_state import (
    answer_of,
    at_rest,
    check_fence,
    control_locked,
    expect_server,
    holds_data,
    systemctl,
    unit_state,
    write,
)
from ..secrets.disclosure import HIDDEN, public_value
from ..secrets.disclosure_files import masked_lines, masked_markup
from .server_files import forget_layout, mark_disk
from .unit_start import start_unit

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


# only the server's user may read these
PRIVATE = {"jaas.conf": 0o600}
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")
KEPT = ("zoo.cfg", "logback.xml", "log4j.properties")
OF_UNIT = ("jvm_flags", "logback.xml", "log4j.properties")
OURS = "Written by zkprov"


def content_of(path: str) -> "bytes | None":
    try:
        with open_file(path) as file:
            return read_whole(file)
    except FileNotFoundError:
        return None


def shown(path: str, content: "bytes | None") -> str:
    """For a diff: the file with only its harmless values. A properties file loses its comments."""
    name = os.path.basename(path)
    text = (content or b"").decode(errors="replace")
    if name in PRIVATE and content:
        return HIDDEN + "\n"
    if name == "myid":
        return text
    if name == "jvm_flags":
        return masked_lines(text)
    if name == "logback.xml":
        return masked_markup(text)
    return "".join(f"{key}={public_value(key, value)}\n" for key, value in properties(text).items())


def foreign(unit: str) -> bool:
    """Whether somebody else wrote the unit."""
    return unit_state(unit).get("LoadState") == "loaded" and OURS not in systemctl("cat", unit + ".service")


def new_zoo_cfg(p: "dict[str, Any]") -> str:
    """Where the new server reads zoo.cfg: in `config_dir` with zkprov's unit, otherwise where the inventory says.

    Raises `Problem` if the server could not write its dynamic configuration there.
    """
    usual = f"{p['config_dir']}/zoo.cfg"
    named = str(p.get("zoo_cfg") or usual)
    if named == usual or (unit_state(p["unit"]).get("LoadState") == "loaded" and not foreign(p["unit"])):
        return usual
    uid = pwd.getpwnam(p["user"]).pw_uid
    folder = os.path.dirname(named)
    if uid and not allows(status_of(folder), uid, user_groups(uid), 2):
        remedy = "remove zkprov_config_file and zkprov_unit for this host, so that zkprov installs its own unit"
        raise Problem("unhealthy", f"the user {p['user']} cannot write next to {named}", remedy)
    return named


def laid_before(control: str) -> "dict[str, str]":
    """Name → SHA-256 of the files that zkprov wrote here last."""
    with contextlib.suppress(OSError, ValueError), open(f"{control}/laid", "rb") as file:
        known = json.loads(read_whole(file).decode())
        return known if isinstance(known, dict) else {}
    return {}


def original(path: str, run: str) -> str:
    """A name beside `path` that is free."""
    name = f"{path}.{run or 'by-hand'}.orig"
    number = 1
    while is_there(name):
        number += 1
        name = f"{path}.{run or 'by-hand'}.{number}.orig"
    return name


def lay_all(files: "dict[str, bytes]", owner: str, modes: "dict[str, int]", zoo_cfg: str) -> None:
    """All on the disk under other names, then renamed; zoo.cfg last, without which no server starts."""
    ready: dict[str, str] = {}
    user = pwd.getpwnam(owner)
    try:
        for path, content in files.items():
            folder, name = os.path.split(path)
            ready[path] = f"{folder}/.{name}.{os.urandom(8).hex()}"
            with create_file(ready[path], (user.pw_uid, user.pw_gid), modes.get(name, 0o640)) as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
        for path in sorted(ready, key=lambda path: path == zoo_cfg):
            move(ready.pop(path), path)
            sync_folder(os.path.dirname(path))
    finally:
        for unfinished in ready.values():
            with contextlib.suppress(OSError):
                remove_file(unfinished)


def lay_folders(p: "dict[str, Any]") -> None:
    user = pwd.getpwnam(p["user"])
    for folder in (p["config_dir"], p["data_dir"], p["data_log_dir"], p["log_dir"]):
        make_folders(folder, 0o750, (user.pw_uid, user.pw_gid))


def write_new_files(p: "dict[str, Any]", check: bool) -> "dict[str, Any]":
    folders = {"myid": p["data_dir"], "initialize": p["data_log_dir"]}
    for name in p["files"]:
        if not NAME.fullmatch(name):
            raise Problem("unhealthy", f"not a plain file name: {name!r}", "name files without folders")
    places = {name: f"{folders.get(name, p['config_dir'])}/{name}" for name in p["files"]}
    places["zoo.cfg"], named = new_zoo_cfg(p), p.get("zoo_cfg")
    wanted = {places[name]: base64.b64decode(content) for name, content in p["files"].items()}
    expect_server(p["user"], (p["data_dir"], p["data_log_dir"]))
    check_fence(p["control"], p["run"], p["attempt"])
    before = {path: content_of(path) for path in wanted}
    if foreign(p["unit"]):
        # a unit of the operator decides how the server starts and logs
        wanted = {f: c for f, c in wanted.items() if os.path.basename(f) not in OF_UNIT or before[f] is None}
    other = [path for path, content in wanted.items() if before[path] != content]
    if not other and not p["run"]:
        return {"changed": False}
    if not at_rest(zoo_cfg_in_use(p), p["unit"]):
        raise Problem("unhealthy", "a server is running here", "if it is not needed, stop it first")
    for folder in (p["data_dir"], p["data_log_dir"]):
        if holds_data(folder):
            text = f"{folder}/version-2 is not empty: a new server must have no data (R5)"
            command = f"mv {shlex.quote(folder)} {shlex.quote(folder)}.set-aside"
            raise Problem("unhealthy", text, f"if it is not needed, move it away: {command}")
    diff = [
        {"before_header": f, "after_header": f, "before": shown(f, before[f]), "after": shown(f, wanted[f])}
        for f in other
    ]
    result: dict[str, Any] = {"changed": bool(other), "diff": diff}
    if check:
        return result
    with control_locked(p["control"]):
        # checked again under the lock, so that no other run can take the host now
        check_fence(p["control"], p["run"], p["attempt"])
        lay_folders(p)
        if forget_layout(p["control"], p["unit"]):
            systemctl("daemon-reload")
        known = laid_before(p["control"])
        for path in other:
            there = before[path]
            name = os.path.basename(path)
            if (
                (name in KEPT or path == named)
                and there is not None
                and hashlib.sha256(there).hexdigest() != known.get(name)
            ):
                kept = original(path, p["run"])
                move(path, kept)
                result["kept"] = kept if path == places["zoo.cfg"] else result.get("kept", kept)
        if named and named != places["zoo.cfg"] and is_there(named):
            # as long as it exists, it would count as the server's file
            move(named, original(named, p["run"]))
        if other:
            # what ZooKeeper itself rewrites, it takes over with the folder's mode
            lay_all({path: wanted[path] for path in other}, p["user"], PRIVATE, places["zoo.cfg"])
            sums = {os.path.basename(path): hashlib.sha256(content).hexdigest() for path, content in wanted.items()}
            write(f"{p['control']}/laid", json.dumps({**known, **sums}).encode())
        mark = mark_disk([p["data_dir"], p["data_log_dir"]])
    result["zkprov_result"] = {"mark": mark, **({"kept": result["kept"]} if "kept" in result else {})}
    return result


def bring_up(a: "dict[str, Any]") -> None:
    """Writes the files and starts the server, or does one of both, as `a["act"]` says."""
    if "configure" in a["act"]:
        write_new_files(a, False)
    if "start" in a["act"]:
        expect_server(a["user"], ())
        if a["run"]:
            check_fence(a["control"], a["run"], a["attempt"])
        start_unit(a, False)


def answer(a: "dict[str, Any]") -> "dict[str, Any]":
    return answer_of(lambda: bring_up(a))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
