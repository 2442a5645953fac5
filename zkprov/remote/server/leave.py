"""Finds and removes what zkprov has put on a host, while its server keeps running.

Java has opened all its jars at its start. So it needs neither the links nor the mounts by which it has found them.
"""

import contextlib
import glob
import json
import os
import re
from typing import TYPE_CHECKING, Any, Callable, Dict, List

from ..files.file_changes import make_folders, remove_folder, remove_tree
from ..files.records import OURS, layout_record, own_zoo_cfg, text_in, write
from ..files.safe_files import entries, follow_no_links_in, is_there, read_file
from ..files.start_paths import (
    UNIT_FOLDER,
    drop_in_path,
    links_folder,
    links_unit_path,
    parked_drop_in_path,
    plain_drop_in_path,
    plain_folder,
    retired_drop_in_path,
    start_folder,
)
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Command, Problem, disk_problem, result_of
from ..process.fence import check_fence
from ..process.programs import run_program
from ..process.service import expect_server
from ..process.systemd import systemctl, unit_state
from ..software.jar_places import jars_in_folder
from ..software.releases import current, releases
from ..software.unit_files import drop_ins_of
from .bound_units import BOUND_RECORDS
from .data_folders import ASIDE, COPY
from .disabled_marker import is_disabled, marker_in
from .drop_in_files import link_script, plain_files
from .server_files import DISK, NOTE, forget_layout, replace, return_to_plain_start

if TYPE_CHECKING:
    from ..requests.acts import Detach, Leave, ReadTraces
    from ..requests.parts import Server

CONFIG_FILES = ("logback.xml", "log4j.properties")
OWN_COMMENT = re.compile(rb"(?m)^(?:#.*\bzkprov\b.*|<!-- Written by zkprov.*-->)\n")
OWN_CONDITION = re.compile(rb"(?m)^(?:# A server that left for good.*\n)?ConditionPathExists=!/var/lib/zkprov/.*\n")
FENCE_FILES = ("run", ".lock")
LINKS_S = 60.0


def without_zkprov(text: bytes) -> bytes:
    """The text of a unit or a configuration file without zkprov's comments and start condition. It starts the same server."""
    return OWN_CONDITION.sub(b"", OWN_COMMENT.sub(b"", text))


def signed_files(arguments: "Server") -> List[str]:
    """The files of the server that zkprov has written, and that say so."""
    paths = [own_zoo_cfg(arguments["control"], zoo_cfg_in_use(arguments))]
    paths += [os.path.join(arguments["config_dir"], name) for name in CONFIG_FILES]
    if arguments["unit"]:
        paths.append(f"{UNIT_FOLDER}/{arguments['unit']}.service")
    texts = {path: read_file(path) for path in paths if os.path.isfile(path) and not os.path.islink(path)}
    return [path for path, text in texts.items() if is_signed(text)]


def is_signed(text: bytes) -> bool:
    return OURS.encode() in text and without_zkprov(text) != text


def unit_parts(unit: str) -> List[str]:
    """zkprov's drop-ins of the unit, and what they need."""
    if not unit:
        return []
    drop_ins = [path for path in drop_ins_of(unit) if os.path.basename(path).startswith(("zkprov-", "zz-zkprov-"))]
    others = (links_unit_path(unit), start_folder(unit), links_folder(unit), os.path.join(BOUND_RECORDS, unit))
    return drop_ins + [path for path in others if os.path.lexists(path)]


def runbook_timers(ensemble: str) -> List[str]:
    """The timers that run a runbook on this ensemble, as `zkprov runbook` prints them."""
    timers = glob.glob(f"{UNIT_FOLDER}/zkprov-*-{glob.escape(ensemble)}.timer")
    # the name of another ensemble may end in the same way
    selects = re.compile(r' "?-E"? "?{}"? '.format(re.escape(ensemble)))
    return sorted(timer for timer in timers if selects.search(text_in(service_of(timer))))


def service_of(timer: str) -> str:
    return os.path.splitext(timer)[0] + ".service"


def disk_marks(arguments: "Server") -> List[str]:
    """`NOTE` comes first, because with it, a missing copy would mean that the data was wiped."""
    paths = [os.path.join(arguments["data_dir"], NOTE)]
    paths += [os.path.join(folder, "version-2", COPY) for folder in arguments["data_folders"]]
    paths.append(os.path.join(arguments["data_dir"], DISK))
    return [path for path in dict.fromkeys(paths) if is_there(path)]


def moved_aside(arguments: "Server") -> List[str]:
    """The folders with data and configuration of former servers."""
    folders = [glob.escape(folder) for folder in (*arguments["data_folders"], *arguments["list_folders"])]
    patterns = [folder + end for folder in folders for end in (".*-*", "/" + ASIDE + "*")]
    return sorted({path for pattern in patterns for path in glob.glob(pattern) if os.path.isdir(path)})


def look(arguments: "ReadTraces") -> Dict[str, Any]:
    """The fields of `zkprov.model.host.traces.Traces`. Changes nothing."""
    unit = arguments["unit"]
    control = arguments["control"]
    zoo_cfg = own_zoo_cfg(control, arguments["zoo_cfg"])
    return {
        "signed": signed_files(arguments),
        "unit_parts": unit_parts(unit),
        "timers": runbook_timers(arguments["ensemble"]),
        "records": disk_marks(arguments) + ([control] if is_there(control) else []),
        "has_drop_in": bool(unit) and is_there(drop_in_path(unit)),
        "disabled": is_disabled(control),
        "backups": " and ".join(
            folder for folder in (arguments["dir"], arguments["lasting_dir"]) if folder and entries(folder)
        ),
        "aside": moved_aside(arguments),
        "has_releases": bool(releases(arguments["install_dir"])),
        "moved_zoo_cfg": zoo_cfg if zoo_cfg != arguments["zoo_cfg"] else "",
    }


def park_plain_drop_in(arguments: "Server") -> bool:
    """Writes a plain drop-in that starts what zkprov's starts, to a place where it does not count yet.

    Returns False if the unit needs none, or has it already.
    """
    unit = arguments["unit"]
    if not unit or not is_there(drop_in_path(unit)) or is_there(plain_drop_in_path(unit)):
        return False
    record = layout_record(arguments["control"])
    if not record:
        raise Problem("unhealthy", "it is not recorded how the server was started", commands=[Command("adopt")])

    plain = plain_folder(unit)
    remove_tree(plain)
    make_folders(plain + "/former", 0o755)
    about: Dict[str, Any] = {key: record[key] for key in ("folder", "owner", "rights", "places") if key in record}
    about["release"] = current(arguments["install_dir"], unit)
    if "start" in record:
        about.update(fixed=record["start"]["fixed"], logging=record["start"]["logging"])
        files = plain_files(record["start"], link_jars(record["start"], plain))
    else:
        files = files_with_command_line(arguments["control"], unit)

    write(plain + "/about.json", json.dumps(about).encode(), 0o644)
    # a command may have a password
    modes = {plain + "/environment": 0o600, parked_drop_in_path(unit): os.stat(drop_in_path(unit)).st_mode & 0o777}
    for path, content in files.items():
        write(path, content, modes.get(path, 0o644))
    return True


def link_jars(start: Dict[str, Any], plain: str) -> List[str]:
    """Makes the links that the unit would get at its next start, and returns them."""
    script = "umask 022\n" + link_script(dict(start, files=[]), plain, plain)
    done = run_program(["/bin/sh", "-c", script + 'rmdir "$links/numbered"\nsync -f "$links" || sync'], LINKS_S)
    if done.returncode != 0:
        reason = done.stderr.decode(errors="replace").strip()[-200:]
        raise Problem("unhealthy", f"cannot link the jars in {plain}: {reason}", "check it on the host")
    return [f"{plain}/jars/{name}" for name in jars_in_folder(plain + "/jars")]


def files_with_command_line(control: str, unit: str) -> Dict[str, bytes]:
    """Like `plain_files`, for a drop-in that has Java's command line."""
    former = os.path.join(control, "environment")
    environment = plain_folder(unit) + "/environment"
    text = without_zkprov(read_file(drop_in_path(unit))).replace(former.encode(), environment.encode())
    return {environment: read_file(former) if is_there(former) else b"", parked_drop_in_path(unit): text}


def drop_parked(arguments: "Server") -> None:
    """Undoes `park_plain_drop_in`."""
    if not is_there(plain_drop_in_path(arguments["unit"])):
        remove_tree(plain_folder(arguments["unit"]))


def detach(arguments: "Detach") -> None:
    """Makes the unit and the server's files independent of zkprov. `is_member`: whether its server must be able to start."""
    unit = arguments["unit"]
    for timer in runbook_timers(arguments["ensemble"]):
        systemctl("disable", "--quiet", "--now", os.path.basename(timer))
        remove_tree(timer)
        remove_tree(service_of(timer))
        remove_tree(os.path.splitext(timer)[0] + ".trial.service")

    if unit and arguments["is_member"]:
        return_to_plain_start(unit)
    elif unit:
        keep_down(arguments["control"], unit)
    for path in unit_parts(unit):
        remove_with_empty_parent(path)
    for path in signed_files(arguments):
        replace(path, without_zkprov(read_file(path)))
    if unit_state(unit):
        systemctl("daemon-reload")


def keep_down(control: str, unit: str) -> None:
    """Gives the unit of a removed server an ordinary drop-in in the place of zkprov's marker (R7)."""
    was_server = is_there(marker_in(control)) or is_there(drop_in_path(unit))
    if not was_server or unit_state(unit).get("LoadState") != "loaded":
        return
    path = retired_drop_in_path(unit)
    make_folders(os.path.dirname(path), 0o755)
    text = f"# This server was removed from its ensemble. It does not start while this file exists.\n[Unit]\nConditionPathExists=!{path}\n"
    write(path, text.encode(), 0o644)
    forget_layout(control, unit)


def remove_with_empty_parent(path: str) -> None:
    remove_tree(path)
    above = os.path.dirname(path)
    if "zkprov" in os.path.basename(above) or above.endswith(".service.d"):
        # it stays if it has other content
        with contextlib.suppress(OSError):
            remove_folder(above)


def erase_records(arguments: "Server") -> None:
    """Removes the marks of the disk and the control folder, the fence last."""
    control = arguments["control"]
    for path in disk_marks(arguments):
        remove_tree(path)
    for name in set(entries(control)).difference(FENCE_FILES):
        remove_tree(os.path.join(control, name))
    remove_with_empty_parent(control)


LEAVE_ACTS: Dict[str, Callable[[Any], Any]] = {
    "look": look,
    "park": park_plain_drop_in,
    "drop_parked": drop_parked,
    "detach": detach,
    "erase": erase_records,
}


def answer(arguments: "Leave") -> Dict[str, Any]:
    def checked_act() -> Any:
        follow_no_links_in(arguments.get("mounted_folders", []))
        expect_server(arguments["user"], arguments["data_folders"])
        if arguments["act"] != "look":
            check_fence(arguments["control"], arguments["run"], arguments["attempt"])
        unit = arguments["unit"] if arguments["has_unit"] else ""
        return LEAVE_ACTS[arguments["act"]](dict(arguments, unit=unit))

    return result_of(checked_act, disk_problem)
