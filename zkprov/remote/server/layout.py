"""Lets a server's unit start the release in `current`, and undoes that. `server/drop_in_files.py` says how.

The file `layout` in the control folder records what is needed for both directions:

`release`: the one that ran before the adoption
`start`: the argument of `start_files`; `places`: of the former release
`folder`: where zoo.cfg has moved; `owner`: of that folder; `rights`: owner and mode of the former file
`run`: the run that wrote the record
`is_returnable`: whether a change back to `release` removes the drop-in; an adoption by zkprov 2.0 or older keeps it
`previous`: the record that this one has replaced, and `moved_again`: whether zoo.cfg moved a second time for it
`drop_in`, `environment`: in the place of `start`, the texts of a drop-in that has the server's command line

After `zkprov leave`, the unit has a plain drop-in. An adoption parks it, and its undo brings it back.
"""

import contextlib
import json
import os
import pwd
import re
import shlex
import stat
from typing import TYPE_CHECKING, Any, Callable, Dict, List, Optional, Tuple

from ..files.file_changes import make_folders, remove_file, replace_link
from ..files.records import layout_record, own_zoo_cfg, plain_record, record_in, text_in, write
from ..files.safe_files import is_folder, is_there, read_file, status_of
from ..files.start_paths import drop_in_path, parked_drop_in_path, plain_drop_in_path, release_link, start_folder
from ..files.volatile import lasting_folder
from ..files.zoo_cfg import zoo_cfg_in_use
from ..links.ports import listeners_beside
from ..problem import Command, Problem, disk_problem, result_of
from ..process.fence import check_fence
from ..process.proc import descriptors_of, executable_of, open_by, owner_of
from ..process.server_owner import may_write
from ..process.server_processes import full_path, list_server_commands, unit_of
from ..process.service import at_rest, expect_server, servers
from ..process.shared_unit import why_not_stopped, why_shared
from ..process.systemd import systemctl
from ..secrets.disclosure import passes_password
from ..software.jar_places import jars_in_folder
from ..software.releases import has_release, inseparable_from, point_current_to, releases, starts_current
from ..software.server_software import release_of_jars
from ..software.shared_link import adopted_link, has_our_command
from ..software.start_software import java_major_of, release_of_jar, server_jars_of
from .drop_in_files import start_files
from .drop_in_setup import describe_start, former_places
from .moved_zoo_cfg import keep_status_usable, move_zoo_cfg, return_zoo_cfg, undo_second_move
from .server_files import check_plain_file, move_drop_in, remove_start_files, return_to_plain_start

if TYPE_CHECKING:
    from ..requests.acts import LeaveLayout, NoteLayout, WithRelease
    from ..requests.parts import Fenced, Server

NOTED = "layout.next"
"""The record of a change that has not begun."""


def look_at_layout(arguments: "Fenced") -> Dict[str, Any]:
    """The fields of `zkprov.model.host.layout.Layout`. Changes nothing."""
    record = layout_record(arguments["control"])
    pid = running_server(arguments)
    has_drop_in = is_adopted(arguments)
    linked = is_linked(arguments)
    places = former_places(arguments["unit"], 0, {}) if has_drop_in else {}
    plain = plain_start(arguments["unit"])
    folder = folder_for_zoo_cfg(arguments, pid)
    install_dir, unit = arguments["install_dir"], arguments["unit"]
    layout: Dict[str, Any] = {
        "switches": starts_current(install_dir, unit) and not inseparable_from(install_dir, unit),
        # the link shows a drop-in that has been deleted
        "moved": has_drop_in or bool(adopted_link(unit)) or (linked and not plain.get("folder")),
        "has_drop_in": has_drop_in,
        "whole": has_drop_in and (linked or not record.get("folder")),
        "former": plain.get("release") or places.get("release") or record.get("release", ""),
        "returns_to": release_to_return_to(unit, record) if has_drop_in else "",
        "releases": releases(arguments["install_dir"]),
        "folder": "" if linked and folder == linked_folder(arguments) else folder,
        "java": java_major_of(executable_of(pid)) if pid else 0,
        "ports": ports_of(pid) if pid else [],
        "shared": why_not_stopped(arguments["unit"], pid),
        "frozen": has_drop_in and "start" not in record,
        "edited": has_drop_in and is_edited(arguments["unit"], record),
        "changed_by": record.get("run", ""),
    }
    if layout["switches"] and not layout["folder"] and not layout["moved"]:
        return layout
    try:
        start = new_record(arguments, pid)["start"]
    except Problem as problem:
        layout["problem"] = "; ".join(filter(None, (problem.text, problem.remedy)))
        return layout
    layout["outdated"] = layout["moved"] and not is_in_place(arguments, start, pid)
    layout["hidden"] = [path for path in (start["folder"], *start["files"]) if path]
    layout["copies_command"] = bool(start["command"])
    return layout


def release_to_return_to(unit: str, record: Dict[str, Any]) -> str:
    """The release before the drop-in; empty if its jars are gone, or if the moved zoo.cfg needs the drop-in."""
    plain = plain_start(unit)
    if not record.get("is_returnable") or (record["folder"] and not plain.get("folder")):
        return ""
    if plain:
        return str(plain["release"])
    places = former_places(unit, 0, record["places"])
    jars = server_jars_of([*places["files"], *([places["folder"] + "/*"] if places["folder"] else [])])
    is_there_still = jars and release_of_jar(jars[0]) in ("", record["release"])
    return str(record["release"]) if is_there_still else ""


def plain_start(unit: str) -> Dict[str, Any]:
    """`plain_record`, if the unit has a plain drop-in, or gets it back when zkprov's is removed; otherwise empty."""
    has_drop_in = is_there(plain_drop_in_path(unit)) or is_there(parked_drop_in_path(unit))
    return plain_record(unit) if has_drop_in else {}


def ports_of(pid: int) -> List[int]:
    """The ports at which the process listens."""
    return [listener["port"] for listener in listeners_beside(pid, open_by(pid)) if listener["own"]]


def is_edited(unit: str, record: Dict[str, Any]) -> bool:
    """Whether the drop-in differs from the text in the record, if that has one."""
    return "drop_in" in record and text_in(drop_in_path(unit)) != record["drop_in"].strip()


def link_of(arguments: "Server") -> str:
    return release_link(arguments["install_dir"], arguments["unit"])


def running_server(arguments: "Server") -> int:
    """Its pid; 0 if it is down."""
    return next((pid for pid, _ in servers(arguments["zoo_cfg"])), 0)


def is_adopted(arguments: "Server") -> bool:
    """Whether the unit has zkprov's drop-in."""
    return is_there(drop_in_path(arguments["unit"]))


def is_linked(arguments: "Server") -> bool:
    """Whether zoo.cfg has moved, and a link leads to it."""
    return own_zoo_cfg(arguments["control"], arguments["zoo_cfg"]) != arguments["zoo_cfg"]


def linked_folder(arguments: "Server") -> str:
    return os.path.dirname(os.readlink(arguments["zoo_cfg"]))


def folder_for_zoo_cfg(arguments: "Server", pid: int) -> str:
    """The folder in which zoo.cfg must be, because the server cannot write at its usual place; empty if it can."""
    before = ""
    if is_adopted(arguments):
        before = str(layout_record(arguments["control"]).get("folder", ""))
    if is_linked(arguments):
        present = linked_folder(arguments)
        # the drop-in that `zkprov leave` has written names the present folder
        must_stay = not before or plain_start(arguments["unit"]).get("folder")
        return present if must_stay else lasting_folder(present, arguments["lasting_config_dir"])
    if not pid:
        return before
    usual_folder = os.path.dirname(os.path.realpath(arguments["zoo_cfg"]))
    # None means unknown
    if may_write(pid, usual_folder) is False:
        return before or lasting_folder(arguments["own_config_dir"], arguments["lasting_config_dir"])
    return ""


def new_record(arguments: "Fenced", pid: int, release: str = "", is_new: bool = False) -> Dict[str, Any]:
    """The record for the unit as it is now. Raises `Problem` if zkprov cannot change its release. `pid`: 0 if the server is down."""
    adopted = is_adopted(arguments)
    record = layout_record(arguments["control"]) if adopted or is_linked(arguments) else {}
    record = record or plain_start(arguments["unit"])
    if not is_new:
        check_own_unit(arguments, pid, adopted=bool(record))
    check_plain_file(os.path.realpath(arguments["zoo_cfg"]))
    places = former_places(arguments["unit"], 0 if adopted or record else pid, record.get("places", {}))
    folder = folder_for_zoo_cfg(arguments, pid)
    process = owner_of(pid) if pid else None
    if is_new:
        user = pwd.getpwnam(arguments["user"])
        record = {"owner": [user.pw_uid, user.pw_gid], "release": release_of_jars(places.get("files", []))}
    zoo_cfg = status_of(arguments["zoo_cfg"])
    rights = [zoo_cfg.st_uid, zoo_cfg.st_gid, stat.S_IMODE(zoo_cfg.st_mode)]
    return {
        "release": record.get("release") or release,
        "start": describe_start(arguments, places, folder),
        "places": places,
        "folder": folder,
        "owner": [process.st_uid, process.st_gid] if process else record["owner"],
        "rights": record["rights"] if is_linked(arguments) else rights,
        "run": arguments["run"],
        "is_returnable": bool(record.get("is_returnable")) or not adopted,
        "moved_again": bool(record and folder) and not is_linked(arguments),
    }


def check_own_unit(arguments: "Server", pid: int, *, adopted: bool) -> None:
    """Raises `Problem` unless the unit runs this server, and nothing else."""
    unit = arguments["unit"]
    name = unit + ".service"
    if why_shared(unit, pid):
        raise Problem("unhealthy", why_shared(unit, pid), "give ZooKeeper a unit of its own")
    if not pid and not adopted:
        raise Problem("unhealthy", f"no server runs on {arguments['zoo_cfg']}", "start the server with its unit")
    if pid and unit_of(pid) != name:
        raise Problem("unhealthy", f"its server was not started by {name}", "correct zkprov_unit, or start it so")
    if not adopted and has_our_command(unit) and not starts_current(arguments["install_dir"], unit):
        text = f"zkprov's {name} starts no release in {arguments['install_dir']}"
        raise Problem("unhealthy", text, "correct zkprov_install_dir")


def is_in_place(arguments: "Server", start: Dict[str, Any], pid: int) -> bool:
    """Whether the host has these start files, and `current` leads to the release that runs."""
    for path, content in start_files(start).items():
        if not is_there(path) or read_file(path) != content:
            return False
    return not pid or runs_current(arguments, pid)


def runs_current(arguments: "Server", pid: int) -> bool:
    """Whether the server has opened a jar in `current`."""
    folder = link_of(arguments) + "/lib/"
    # inside the unit, a jar may have another path
    jars = {identity_of(folder + name) for name in jars_in_folder(folder)} - {None}
    return any(identity_of(descriptor) in jars for descriptor in descriptors_of(pid))


def identity_of(path: str) -> Optional[Tuple[int, int]]:
    """The device and the inode of a file; None if it is gone."""
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_dev, status.st_ino


def note_layout(arguments: "NoteLayout") -> bool:
    """Records how the unit must change, before its server is stopped. An earlier attempt may have stopped it already."""
    pid = running_server(arguments)
    record = layout_record(arguments["control"])
    noted = record_in(os.path.join(arguments["control"], NOTED))
    adopted = is_adopted(arguments)
    if record.get("run") == arguments["run"] and adopted:
        return False
    if not pid and not adopted and (record or noted) and not arguments["is_new"]:
        return False
    new = new_record(arguments, pid, arguments["release"], arguments["is_new"])
    if adopted and record:
        new["previous"] = {key: value for key, value in record.items() if key != "previous"}
        if "start" not in record:
            # the operator may have edited it
            new["previous"]["drop_in"] = text_in(drop_in_path(arguments["unit"])) + "\n"
    write(os.path.join(arguments["control"], NOTED), json.dumps(new).encode())
    return True


def take_layout(arguments: "WithRelease") -> None:
    """Makes the next start run `release` from `current`."""
    noted = record_in(os.path.join(arguments["control"], NOTED))
    record = noted if noted.get("run") == arguments["run"] else layout_record(arguments["control"])
    if not record:
        raise Problem("unhealthy", "it is not recorded how the server was started", commands=[Command("abort")])
    if not has_release(arguments["install_dir"], arguments["release"]):
        text = f"ZooKeeper {arguments['release']} is not in {arguments['install_dir']}"
        raise Problem("unhealthy", text, "install it first: release.yml")

    write(os.path.join(arguments["control"], "layout"), json.dumps(record).encode())
    if noted:
        remove_file(os.path.join(arguments["control"], NOTED))
    point_current_to(arguments["install_dir"], arguments["unit"], arguments["release"])
    if record["folder"]:
        move_zoo_cfg(arguments["control"], arguments["zoo_cfg"], record["folder"], record["owner"])
    with contextlib.suppress(OSError):  # the server does not need it
        keep_status_usable(arguments["zoo_cfg"], arguments["ports"]["zkprov_client_port"])
    write_start(arguments, record)

    if not starts_current(arguments["install_dir"], arguments["unit"]):
        text = f"{arguments['unit']}.service still does not start {link_of(arguments)}"
        raise Problem(
            "unhealthy", text, f"see which file overrides the drop-in: systemctl cat {shlex.quote(arguments['unit'])}"
        )


def write_start(arguments: "Server", record: Dict[str, Any]) -> None:
    """Writes the drop-in of a record, and the files that it needs."""
    own = start_folder(arguments["unit"])
    drop_in = drop_in_path(arguments["unit"])
    if "start" in record:
        files = start_files(record["start"])
        make_folders(own + "/former", 0o755)
        replace_link(own + "/current", release_link(record["start"]["install_dir"], arguments["unit"]))
        replace_link(own + "/zoo.cfg", arguments["zoo_cfg"])
    else:
        remove_start_files(arguments["unit"])
        variables = "".join(f"{key}={environment_word(value)}\n" for key, value in record["environment"].items())
        write(os.path.join(arguments["control"], "environment"), variables.encode())
        files = {drop_in: record["drop_in"].encode()}
    make_folders(os.path.dirname(drop_in), 0o755)
    for path, content in files.items():
        secret = path == drop_in and passes_password(content.decode("latin-1"))
        write(path, content, 0o600 if secret else 0o644)
    move_drop_in(plain_drop_in_path(arguments["unit"]), parked_drop_in_path(arguments["unit"]))
    systemctl("daemon-reload")


def environment_word(value: str) -> str:
    return '"{}"'.format(re.sub(r'(["\\$`])', r"\\\1", value))


def confirm_layout(arguments: "Server") -> None:
    """Raises `Problem` unless the server has started as `take_layout` meant it."""
    pid = running_server(arguments)
    folder = layout_record(arguments["control"]).get("folder")
    remedy = f"see how it starts the server: systemctl cat {shlex.quote(arguments['unit'])}"
    if not pid:
        raise Problem(
            "unhealthy", f"{arguments['unit']}.service has not started a server on {arguments['zoo_cfg']}", remedy
        )
    if not runs_current(arguments, pid):
        raise Problem("unhealthy", f"{arguments['unit']}.service has not started {link_of(arguments)}", remedy)
    commands = [command for command in list_server_commands() if command.pid == pid]
    started_on = [os.fsdecode(full_path(pid, command.argument)) for command in commands]
    if folder and started_on != [folder + "/zoo.cfg"]:
        raise Problem(
            "unhealthy", f"{arguments['unit']}.service has not started the server on {folder}/zoo.cfg", remedy
        )


def leave_layout(arguments: "LeaveLayout") -> None:
    """Makes the next start run what ran before the adoption. The dynamic configuration stays as it is now (R10)."""
    record = layout_record(arguments["control"])
    if record.get("folder") and not plain_start(arguments["unit"]).get("folder"):
        return_zoo_cfg(arguments["control"], arguments["zoo_cfg"], record, arguments["members"], arguments["version"])
    return_to_plain_start(arguments["unit"])
    systemctl("daemon-reload")


def take_previous_layout(arguments: "WithRelease") -> None:
    """Undoes `take_layout` on a host that was adopted before this run. `release`: the one that ran."""
    record = layout_record(arguments["control"])
    if record.get("run") != arguments["run"] or "previous" not in record:
        return
    if record["moved_again"]:
        undo_second_move(arguments["control"], arguments["zoo_cfg"], record)
    elif record["previous"].get("folder") and is_linked(arguments):
        move_zoo_cfg(arguments["control"], arguments["zoo_cfg"], record["previous"]["folder"], record["owner"])
    if has_release(arguments["install_dir"], arguments["release"]):
        point_current_to(arguments["install_dir"], arguments["unit"], arguments["release"])
    write_start(arguments, record["previous"])
    write(os.path.join(arguments["control"], "layout"), json.dumps(record["previous"]).encode())


def make_room(arguments: "Server") -> bool:
    """Makes the folder for releases, which the server's user must be able to enter."""
    if is_folder(arguments["install_dir"]):
        return False
    make_folders(arguments["install_dir"], 0o755)
    return True


LAYOUT_ACTS: Dict[str, Callable[[Any], Any]] = {
    "look": look_at_layout,
    "make_room": make_room,
    "note": note_layout,
    "take": take_layout,
    "confirm": confirm_layout,
    "leave": leave_layout,
    "take_previous": take_previous_layout,
}


def answer(arguments: "Fenced") -> Dict[str, Any]:
    def checked_act() -> Any:
        act = arguments["act"]
        arguments["zoo_cfg"] = zoo_cfg_in_use(arguments)
        expect_server(arguments["user"], arguments["data_folders"])
        if act != "look":
            check_fence(arguments["control"], arguments["run"], arguments["attempt"])
        if act in ("take", "leave", "take_previous") and not at_rest(arguments["zoo_cfg"], arguments["unit"]):
            raise Problem("unhealthy", "a server is running here", "stop it first")
        return LAYOUT_ACTS[act](arguments)

    return result_of(checked_act, disk_problem)
