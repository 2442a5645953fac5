"""Changes a host without Ansible. Ansible's modules use some of the same functions.

`zkprov.hosts.acts` has the arguments, and `result_of` the form of the answer.
"""

import json
import os
import shlex

from ..files.file_changes import make_folders
from ..files.records import own_zoo_cfg, write
from ..files.safe_files import follow_no_links_in
from ..files.start_paths import retired_drop_in_path
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem
from ..process.command_user import ServerFiles
from ..process.fence import borrow, check_fence, fence, holder, unfence
from ..process.programs import answer_of
from ..process.service import at_rest, expect_server, is_active
from ..process.systemd import systemctl, unit_state
from .data_folders import add_vote_barrier, content_of_folder, empty_data, holds_data, set_aside
from .disabled_marker import enable, enable_after_repair, is_disabled, marker_in, note_unit_was_enabled, write_marker
from .operator_commands import OperatorCommands
from .outdated_epoch import drop_outdated_epoch
from .repair_files import logged_transaction, newest_dynamic_file, write_dynamic_file
from .server_files import (
    check_files,
    check_same_dynamic_file,
    check_same_voters,
    drop_former,
    edit_zoo_cfg,
    kept_files,
    mark_disk,
    put_back,
    read_zoo_cfg,
    replace_files,
    rewrite_dynamic_file,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict


def disable(control: str, unit: str, for_repair: bool = False) -> bool:
    """Keeps the unit from starting, with a marker file that it checks. Returns whether anything changed."""
    marker = marker_in(control)
    changed = write_marker(control, for_repair)
    state = unit_state(unit)
    if state.get("LoadState") != "loaded":
        return changed
    if marker not in systemctl("cat", unit + ".service"):
        # only zkprov's own unit checks the marker
        add_start_condition(unit, marker)
        if marker not in systemctl("cat", unit + ".service"):
            problem = f"{unit}.service could start again, because systemd does not use zkprov-retired.conf"
            raise Problem("unhealthy", problem, f"see: systemctl cat {shlex.quote(unit)}")
        changed = True
    if state.get("UnitFileState") in ("enabled", "enabled-runtime"):
        note_unit_was_enabled(control)
        systemctl("disable", "--quiet", unit + ".service")
        changed = True
    return changed


def add_start_condition(unit: str, marker: str) -> None:
    """Gives the unit a drop-in with which it does not start while the file `marker` exists."""
    folder = f"/etc/systemd/system/{unit}.service.d"
    make_folders(folder, 0o755)
    text = (
        "# Written by zkprov: a server that left is not started again while the file is there.\n"
        "[Unit]\n"
        f"ConditionPathExists=!{marker}\n"
    )
    write(os.path.join(folder, "zkprov-retired.conf"), text.encode(), 0o644)
    systemctl("daemon-reload")


FENCED = frozenset(
    [
        "add_vote_barrier",
        "check_files",
        "drop_former",
        "drop_outdated_epoch",
        "edit_zoo_cfg",
        "empty_data",
        "lay_files",
        "put_back",
        "lay_list",
        "write_dynamic_file",
        "enable_after_repair",
    ]
)
"""Acts for which the run must have the fence."""


def needs_stopped_server(arguments: "Dict[str, Any]") -> bool:
    if arguments["act"] in ("lay_files", "put_back", "lay_list"):
        return not arguments.get("running")
    return arguments["act"] in ("set_aside", "empty_data", "drop_outdated_epoch")


def with_zoo_cfg_at(zoo_cfg: str, usual: str, files: "Any") -> "Any":
    """`files` (paths, or path → text) with the path `zoo_cfg` in place of `usual`. zoo.cfg may have moved, or have another name."""
    if usual == zoo_cfg or usual not in files:
        return files
    others = [path for path in files if path != usual]
    if not isinstance(files, dict):
        return [*others, zoo_cfg]
    texts = {path: files[path] for path in others}
    texts[zoo_cfg] = files[usual]
    return texts


def run_act(arguments: "Dict[str, Any]") -> "Any":
    """Checks the fence and the server, finds zoo.cfg, and does what `arguments["act"]` names."""
    control = arguments.get("control", "")
    follow_no_links_in(arguments.get("mounted_folders", []))
    expect_server(arguments.get("user", ""), arguments.get("data_folders", []))
    if arguments["act"] in FENCED:
        check_fence(control, arguments["run"], arguments["attempt"])
    zoo_cfg = own_zoo_cfg(control, zoo_cfg_in_use(arguments))
    files = with_zoo_cfg_at(zoo_cfg, arguments.get("zoo_cfg", ""), arguments.get("files", {}))
    if needs_stopped_server(arguments) and not at_rest(zoo_cfg, arguments.get("unit", "")):
        raise Problem("unhealthy", "a server is running here", "stop it first")
    return result_of_act(dict(arguments, zoo_cfg=zoo_cfg, files=files))


def result_of_act(arguments: "Dict[str, Any]") -> "Any":
    """The act without the checks before it. For a host that is its own machine, zkprov has other checks."""
    act = arguments["act"]
    control = arguments.get("control", "")
    folders = arguments.get("folders", [])
    run = arguments.get("run", "")
    unit = arguments.get("unit", "")
    zoo_cfg = arguments["zoo_cfg"]
    kept = os.path.join(control, "before-" + run)

    def is_active_by_command() -> bool:
        server = ServerFiles(zoo_cfg, arguments["user"], arguments["data_folders"])
        return OperatorCommands(server).is_active(arguments["command"])

    acts: Dict[str, Callable[[], Any]] = {
        # the fence
        "fence": lambda: fence(control, run, arguments["attempt"]),
        "unfence": lambda: unfence(control, run, arguments["attempt"]),
        "fenced_by": lambda: holder(control)[0] or None,
        "borrow_fence": lambda: None if is_disabled(control) else borrow(control, run),
        # the service
        "is_active": lambda: is_active(zoo_cfg, unit),
        "at_rest": lambda: at_rest(zoo_cfg, unit),
        "succeeds": is_active_by_command,
        "disabled": lambda: is_disabled(control) or os.path.exists(retired_drop_in_path(unit)),
        "enable": lambda: enable(control, unit),
        "enable_after_repair": lambda: enable_after_repair(control, unit),
        "disable": lambda: disable(control, unit, arguments.get("for_repair", False)),
        # the data
        "exists": lambda: os.path.isfile(zoo_cfg) or any(content_of_folder(folder) for folder in folders),
        "has_data": lambda: any(holds_data(folder) for folder in arguments["data_folders"]),
        "logged_transaction": lambda: logged_transaction(arguments["folder"], arguments["zxid"]),
        "mark_disk": lambda: mark_disk(arguments["data_folders"]),
        "drop_outdated_epoch": lambda: drop_outdated_epoch(*arguments["data_folders"]),
        "set_aside": lambda: set_aside(folders, arguments["label"]),
        "empty_data": lambda: empty_data(
            arguments["data_folders"],
            arguments["label"],
            arguments["server"],
            arguments["bars_vote"],
            arguments["user"],
        ),
        "add_vote_barrier": lambda: add_vote_barrier(arguments["data_folders"][0], arguments["user"]),
        # the files
        "check_files": lambda: check_files(arguments["files"]),
        "check_dynamic_file": lambda: check_same_dynamic_file(zoo_cfg, arguments["text"]),
        "check_voters": lambda: check_same_voters(zoo_cfg, arguments["server"], arguments["others"]),
        "lay_files": lambda: replace_files(kept, arguments["files"], unit),
        "read_zoo_cfg": lambda: read_zoo_cfg(arguments.get("moved") or zoo_cfg),
        "edit_zoo_cfg": lambda: edit_zoo_cfg(kept, zoo_cfg, arguments["text"], arguments["was"]),
        "newest_dynamic_file": lambda: newest_dynamic_file(zoo_cfg, arguments["list_folders"]),
        "write_dynamic_file": lambda: write_dynamic_file(zoo_cfg, arguments["version"], arguments["text"]),
        "lay_list": lambda: rewrite_dynamic_file(
            arguments["path"], arguments["text"].encode(), arguments["list_folders"]
        ),
        "has_former": lambda: bool(kept_files(kept)),
        "put_back": lambda: put_back(kept, unit),
        "drop_former": lambda: drop_former(kept),
    }
    if act not in acts:
        raise Problem("unhealthy", f"unknown action {act!r}")
    return acts[act]()


def answer(arguments: "Dict[str, Any]") -> "Dict[str, Any]":
    return answer_of(lambda: run_act(arguments))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
