"""Lets a server's unit start the release in `current`, and undoes that. `start_files.py` says how.

The file `layout` in the control folder records what is needed for both directions:

`release`: the one that ran before the adoption
`start`: the argument of `start_files`; `places`: of the former release
`folder`: where zoo.cfg has moved; `owner`: of that folder; `rights`: owner and mode of the former file
`run`: the run that wrote the record
`previous`: the record that this one has replaced, and `moved_again`: whether zoo.cfg moved a second time for it
`drop_in`, `environment`: in the place of `start`, the texts of a drop-in that has the server's command line
"""

import json
import os
import re
import shlex
import stat
from typing import Any, Callable, Dict, Optional, Tuple

from ..files.file_changes import make_folders, remove_file, replace_link
from ..files.safe_files import is_folder, is_there, open_file, read_whole, status_of
from ..files.start_paths import drop_in_path, start_folder
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem, result_of
from ..process.host_state import (
    at_rest,
    check_fence,
    disk_problem,
    expect_server,
    layout_record,
    own_zoo_cfg,
    record_in,
    servers,
    systemctl,
    text_in,
    write,
)
from ..process.java import java_of
from ..process.server_owner import may_write
from ..process.server_processes import full_path, server_commands, unit_of
from ..process.shared_unit import is_general_unit, why_not_stopped, why_shared
from ..secrets.disclosure import passes_password
from ..software.jar_places import jars_in_folder
from ..software.releases import current, has_release, point, releases, starts_current
from ..start.files import start_files
from ..start.ports import listeners_beside, open_by
from ..start.setup import describe_start, former_places
from .moved_zoo_cfg import move_zoo_cfg, return_zoo_cfg, undo_second_move
from .server_files import check_plain_file, remove_start_files

NOTED = "layout.next"
"""The record of a change that has not begun."""


def look_at_layout(a: Dict[str, Any]) -> Dict[str, Any]:
    """The fields of `zkprov.model.host.layout.Layout`. Changes nothing."""
    known = layout_record(a["control"])
    pid = running_server(a)
    dropped = is_there(drop_in_path(a["unit"]))
    linked = is_linked(a)
    places = former_places(a["unit"], 0, {}) if dropped else {}
    found: Dict[str, Any] = {
        "switches": starts_current(a["install_dir"], a["unit"]),
        "moved": dropped or linked,
        "has_drop_in": dropped,
        "whole": dropped and (linked or not known.get("folder")),
        "former": places.get("release") or known.get("release", ""),
        "releases": releases(a["install_dir"]),
        "folder": "" if linked else folder_for_zoo_cfg(a, pid),
        "java": java_of(os.readlink("/proc/%d/exe" % pid))["major"] if pid else 0,
        "ports": [one["port"] for one in listeners_beside(pid, open_by(pid)) if one["own"]] if pid else [],
        "shared": why_not_stopped(a["unit"], pid),
        "frozen": dropped and "start" not in known,
        "edited": dropped and "drop_in" in known and text_in(drop_in_path(a["unit"])) != known["drop_in"].strip(),
        "changed_by": known.get("run", ""),
    }
    if found["switches"] and not found["folder"] and not found["moved"]:
        return found
    try:
        start = new_record(a, pid)["start"]
    except Problem as problem:
        return dict(found, problem="; ".join(filter(None, (problem.text, problem.remedy))))
    found["outdated"] = found["moved"] and not is_in_place(a, start, pid)
    found["hidden"] = [path for path in (start["folder"], *start["files"]) if path]
    found["copies_command"] = bool(start["command"])
    return found


def running_server(a: Dict[str, Any]) -> int:
    """Its pid; 0 if it is down."""
    return next((pid for pid, _ in servers(a["zoo_cfg"])), 0)


def is_linked(a: Dict[str, Any]) -> bool:
    return bool(own_zoo_cfg(a["control"], a["zoo_cfg"]) != a["zoo_cfg"])


def folder_for_zoo_cfg(a: Dict[str, Any], pid: int) -> str:
    """The folder in which zoo.cfg must be, because the server cannot write at its usual place; empty if it can."""
    before = str(layout_record(a["control"]).get("folder", "")) if is_there(drop_in_path(a["unit"])) else ""
    if is_linked(a):
        return os.path.dirname(os.readlink(str(a["zoo_cfg"])))
    if not pid:
        return before
    closed = may_write(pid, os.path.dirname(os.path.realpath(a["zoo_cfg"]))) is False
    return (before or str(a["folder"])) if closed else ""


def new_record(a: Dict[str, Any], pid: int) -> Dict[str, Any]:
    """The record for the unit as it is now. Raises `Problem` if zkprov cannot change its release. `pid`: 0 if the server is down."""
    adopted = is_there(drop_in_path(a["unit"]))
    known = layout_record(a["control"]) if adopted or is_linked(a) else {}
    check_own_unit(a, pid, adopted=bool(known))
    check_plain_file(os.path.realpath(a["zoo_cfg"]))
    places = former_places(a["unit"], 0 if adopted else pid, known.get("places", {}))
    folder = folder_for_zoo_cfg(a, pid)
    process = os.stat("/proc/%d" % pid) if pid else None
    zoo_cfg = status_of(a["zoo_cfg"])
    rights = [zoo_cfg.st_uid, zoo_cfg.st_gid, stat.S_IMODE(zoo_cfg.st_mode)]
    return {
        "release": known.get("release") or a.get("release", ""),
        "start": describe_start(a, places, folder),
        "places": places,
        "folder": folder,
        "owner": [process.st_uid, process.st_gid] if process else known["owner"],
        "rights": known["rights"] if is_linked(a) else rights,
        "run": a["run"],
        "moved_again": bool(known and folder) and not is_linked(a),
    }


def check_own_unit(a: Dict[str, Any], pid: int, *, adopted: bool) -> None:
    """Raises `Problem` unless the unit runs this server, and nothing else."""
    name = a["unit"] + ".service"
    if adopted and is_general_unit(a["unit"]):
        text = f"an earlier zkprov has replaced the command of {name}, so its other programs do not run"
        raise Problem("unhealthy", text, "run zkprov adopt --revert, then zkprov discover")
    if why_shared(a["unit"], pid):
        raise Problem("unhealthy", why_shared(a["unit"], pid), "give ZooKeeper a unit of its own")
    if not pid and not adopted:
        raise Problem("unhealthy", f"no server runs on {a['zoo_cfg']}", "start the server with its unit")
    if pid and unit_of(pid) != name:
        raise Problem("unhealthy", f"its server was not started by {name}", "correct zkprov_unit, or start it so")


def is_in_place(a: Dict[str, Any], start: Dict[str, Any], pid: int) -> bool:
    """Whether the host has these start files, and `current` leads to the release that runs."""
    for path, content in start_files(start).items():
        if not is_there(path):
            return False
        with open_file(path) as file:
            if read_whole(file) != content:
                return False
    return not pid or runs_current(a, pid)


def runs_current(a: Dict[str, Any], pid: int) -> bool:
    """Whether the server has opened a jar in `current`."""
    folder = a["install_dir"] + "/current/lib/"
    descriptors = "/proc/%d/fd/" % pid
    # inside the unit, a jar may have another path
    jars = {identity_of(folder + name) for name in jars_in_folder(folder)} - {None}
    return any(identity_of(descriptors + name) in jars for name in os.listdir(descriptors))


def identity_of(path: str) -> Optional[Tuple[int, int]]:
    """The device and the inode of a file; None if it is gone."""
    try:
        found = os.stat(path)
    except OSError:
        return None
    return found.st_dev, found.st_ino


def note_layout(a: Dict[str, Any]) -> bool:
    """Records how the unit must change, before its server is stopped. An earlier attempt may have stopped it already."""
    pid = running_server(a)
    known = layout_record(a["control"])
    noted = record_in(os.path.join(a["control"], NOTED))
    adopted = is_there(drop_in_path(a["unit"]))
    if known.get("run") == a["run"] and adopted:
        return False
    if not pid and not adopted and (known or noted):
        return False
    record = new_record(a, pid)
    if adopted and known:
        record["previous"] = {key: value for key, value in known.items() if key != "previous"}
        if "start" not in known:
            # the operator may have edited it
            record["previous"]["drop_in"] = text_in(drop_in_path(a["unit"])) + "\n"
    write(os.path.join(a["control"], NOTED), json.dumps(record).encode())
    return True


def take_layout(a: Dict[str, Any]) -> None:
    """Makes the next start run `release` from `current`."""
    noted = record_in(os.path.join(a["control"], NOTED))
    known = noted if noted.get("run") == a["run"] else layout_record(a["control"])
    if not known:
        raise Problem("unhealthy", "it is not recorded how the server was started", "zkprov abort")
    if not has_release(a["install_dir"], a["release"]):
        text = f"ZooKeeper {a['release']} is not in {a['install_dir']}"
        raise Problem("unhealthy", text, "install it first: release.yml")
    write(os.path.join(a["control"], "layout"), json.dumps(known).encode())
    if noted:
        remove_file(os.path.join(a["control"], NOTED))
    if current(a["install_dir"]) != a["release"]:
        point(a["install_dir"], a["release"])
    if known["folder"]:
        move_zoo_cfg(a["control"], a["zoo_cfg"], known["folder"], known["owner"])
    write_start(a, known)
    if not starts_current(a["install_dir"], a["unit"]):
        text = f"{a['unit']}.service still does not start {a['install_dir']}/current"
        raise Problem(
            "unhealthy", text, f"see which file overrides the drop-in: systemctl cat {shlex.quote(a['unit'])}"
        )


def write_start(a: Dict[str, Any], record: Dict[str, Any]) -> None:
    """Writes the drop-in of a record, and the files that it needs."""
    own = start_folder(a["unit"])
    drop_in = drop_in_path(a["unit"])
    if "start" in record:
        files = start_files(record["start"])
        make_folders(own + "/former", 0o755)
        replace_link(own + "/current", record["start"]["install_dir"] + "/current")
        replace_link(own + "/zoo.cfg", a["zoo_cfg"])
    else:
        remove_start_files(a["unit"])
        variables = "".join(f"{key}={environment_word(value)}\n" for key, value in record["environment"].items())
        write(os.path.join(a["control"], "environment"), variables.encode())
        files = {drop_in: record["drop_in"].encode()}
    make_folders(os.path.dirname(drop_in), 0o755)
    for path, content in files.items():
        secret = path == drop_in and passes_password(content.decode("latin-1"))
        write(path, content, 0o600 if secret else 0o644)
    systemctl("daemon-reload")


def environment_word(value: str) -> str:
    return '"{}"'.format(re.sub(r'(["\\$`])', r"\\\1", value))


def confirm_layout(a: Dict[str, Any]) -> None:
    """Raises `Problem` unless the server has started as `take_layout` meant it."""
    pid = running_server(a)
    folder = layout_record(a["control"]).get("folder")
    remedy = f"see how it starts the server: systemctl cat {shlex.quote(a['unit'])}"
    if not pid:
        raise Problem("unhealthy", f"{a['unit']}.service has not started a server on {a['zoo_cfg']}", remedy)
    if not runs_current(a, pid):
        raise Problem("unhealthy", f"{a['unit']}.service has not started {a['install_dir']}/current", remedy)
    given = [os.fsdecode(full_path(pid, argument)) for other, _, _, argument in server_commands() if other == pid]
    if folder and given != [folder + "/zoo.cfg"]:
        raise Problem("unhealthy", f"{a['unit']}.service has not started the server on {folder}/zoo.cfg", remedy)


def leave_layout(a: Dict[str, Any]) -> None:
    """Makes the next start run what ran before the adoption. The member list stays as it is now (R10)."""
    known = layout_record(a["control"])
    if known.get("folder"):
        return_zoo_cfg(a["control"], a["zoo_cfg"], known, a["members"], a["version"])
    remove_start_files(a["unit"])
    systemctl("daemon-reload")


def take_previous_layout(a: Dict[str, Any]) -> None:
    """Undoes `take_layout` on a host that was adopted before this run. `release`: the one that ran."""
    known = layout_record(a["control"])
    if known.get("run") != a["run"] or "previous" not in known:
        return
    if known["moved_again"]:
        undo_second_move(a["control"], a["zoo_cfg"], known)
    if has_release(a["install_dir"], a["release"]):
        point(a["install_dir"], a["release"])
    write_start(a, known["previous"])
    write(os.path.join(a["control"], "layout"), json.dumps(known["previous"]).encode())


def make_room(a: Dict[str, Any]) -> bool:
    """Makes the folder for releases, which the server's user must be able to enter."""
    if is_folder(a["install_dir"]):
        return False
    make_folders(a["install_dir"], 0o755)
    return True


LAYOUT_ACTS: Dict[str, Callable[[Dict[str, Any]], Any]] = {
    "look": look_at_layout,
    "make_room": make_room,
    "note": note_layout,
    "take": take_layout,
    "confirm": confirm_layout,
    "leave": leave_layout,
    "take_previous": take_previous_layout,
}


def answer(a: Dict[str, Any]) -> Dict[str, Any]:
    def checked() -> Any:
        kind, a["zoo_cfg"] = a["act"], zoo_cfg_in_use(a)
        expect_server(a["user"], a["data_folders"])
        if kind != "look":
            check_fence(a["control"], a["run"], a["attempt"])
        if kind in ("take", "leave", "take_previous") and not at_rest(a["zoo_cfg"], a["unit"]):
            raise Problem("unhealthy", "a server is running here", "stop it first")
        return LAYOUT_ACTS[kind](a)

    return result_of(checked, disk_problem)


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
