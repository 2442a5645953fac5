"""Changes a host without Ansible."""

import os
import shlex

from ..files.file_changes import make_folders
from ..files.records import own_zoo_cfg, write
from ..files.safe_files import follow_no_links_in
from ..files.start_paths import flags_drop_in_path, retired_drop_in_path, with_own_link
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem
from ..process.application import check_no_application
from ..process.command_user import ServerFiles
from ..process.fence import borrow, check_fence, fence, holder, unfence
from ..process.programs import answer_of
from ..process.service import at_rest, expect_server, is_active, servers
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
from .unit_flags import planned_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Final

    from ..requests.acts import HostRequest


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


FENCED: "Final" = (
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
)
"""Acts for which the run must have the fence."""


def needs_stopped_server(arguments: "HostRequest") -> bool:
    if arguments["act"] == "put_back":
        return not arguments["running"]
    return arguments["act"] in ("lay_files", "lay_list", "set_aside", "empty_data", "drop_outdated_epoch")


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


def run_act(arguments: "HostRequest") -> "Any":
    """Checks the fence and the server, finds zoo.cfg, and does what `arguments["act"]` names."""
    control = arguments["control"]
    follow_no_links_in(arguments.get("mounted_folders", []))
    expect_server(arguments["user"], arguments["data_folders"])
    if arguments["act"] in FENCED:
        check_fence(control, arguments["run"], arguments["attempt"])
    zoo_cfg = own_zoo_cfg(control, zoo_cfg_in_use(arguments))
    if needs_stopped_server(arguments) and not at_rest(zoo_cfg, arguments["unit"]):
        raise Problem("unhealthy", "a server is running here", "stop it first")
    if arguments["act"] == "disable" and not servers(zoo_cfg):
        check_no_application(arguments["ports"].values(), arguments["unit"])
    if arguments["act"] in ("check_files", "lay_files"):
        arguments["files"] = with_zoo_cfg_at(zoo_cfg, arguments["zoo_cfg"], arguments["files"])
    arguments["zoo_cfg"] = zoo_cfg
    return result_of_act(arguments)


def result_of_act(request: "HostRequest") -> "Any":  # noqa: C901, PLR0911, PLR0912 - mypy finds each type by its tag
    """The act without the checks before it. For a host that is its own machine, zkprov has other checks."""
    control = request["control"]
    unit = request["unit"]
    zoo_cfg = request["zoo_cfg"]

    def kept_by(run: str) -> str:
        return os.path.join(control, "before-" + run)

    # the fence
    if request["act"] == "fence":
        return fence(control, request["run"], request["attempt"])
    if request["act"] == "unfence":
        return unfence(control, request["run"], request["attempt"])
    if request["act"] == "fenced_by":
        return holder(control)[0] or None
    if request["act"] == "borrow_fence":
        return None if is_disabled(control) else borrow(control, request["run"])

    # the service
    if request["act"] == "is_active":
        return is_active(zoo_cfg, unit)
    if request["act"] == "at_rest":
        return at_rest(zoo_cfg, unit)
    if request["act"] == "succeeds":
        server = ServerFiles(zoo_cfg, request["user"], request["data_folders"])
        return OperatorCommands(server).is_active(request["command"])
    if request["act"] == "disabled":
        return is_disabled(control) or os.path.exists(retired_drop_in_path(unit))
    if request["act"] == "enable":
        return enable(control, unit)
    if request["act"] == "enable_after_repair":
        return enable_after_repair(control, unit)
    if request["act"] == "disable":
        return disable(control, unit, request["for_repair"])

    # the data
    if request["act"] == "exists":
        return os.path.isfile(zoo_cfg) or any(content_of_folder(folder) for folder in request["folders"])
    if request["act"] == "has_data":
        return any(holds_data(folder) for folder in request["data_folders"])
    if request["act"] == "logged_transaction":
        return logged_transaction(request["folder"], request["zxid"])
    if request["act"] == "mark_disk":
        return mark_disk(request["data_folders"])
    if request["act"] == "drop_outdated_epoch":
        return drop_outdated_epoch(*request["data_folders"])
    if request["act"] == "set_aside":
        return set_aside(request["folders"], request["label"])
    if request["act"] == "empty_data":
        folders = request["data_folders"]
        return empty_data(folders, request["label"], request["server"], request["bars_vote"], request["user"])
    if request["act"] == "add_vote_barrier":
        return add_vote_barrier(request["data_folders"][0], request["user"])

    # the files
    if request["act"] == "check_files":
        return check_files(request["files"])
    if request["act"] == "check_dynamic_file":
        return check_same_dynamic_file(zoo_cfg, request["text"])
    if request["act"] == "check_voters":
        return check_same_voters(zoo_cfg, request["server"], request["others"])
    if request["act"] == "lay_files":
        files = dict(request["files"])
        for path in [path for path in files if path.endswith(f"/{unit}.service")]:
            files[path] = with_own_link(files[path], request["install_dir"], unit)
        if flags_drop_in_path(unit) in files:
            files[flags_drop_in_path(unit)] = planned_text(unit, files[flags_drop_in_path(unit)].splitlines())
        return replace_files(kept_by(request["run"]), files, unit)
    if request["act"] == "read_zoo_cfg":
        return read_zoo_cfg(request["moved"] or zoo_cfg)
    if request["act"] == "edit_zoo_cfg":
        return edit_zoo_cfg(kept_by(request["run"]), zoo_cfg, request["text"], request["was"])
    if request["act"] == "newest_dynamic_file":
        return newest_dynamic_file(zoo_cfg, request["list_folders"])
    if request["act"] == "write_dynamic_file":
        return write_dynamic_file(zoo_cfg, request["version"], request["text"])
    if request["act"] == "lay_list":
        return rewrite_dynamic_file(request["path"], request["text"].encode(), request["list_folders"])
    if request["act"] == "has_former":
        return bool(kept_files(kept_by(request["run"])))
    if request["act"] == "put_back":
        return put_back(kept_by(request["run"]), unit)
    if request["act"] == "drop_former":
        return drop_former(kept_by(request["run"]))
    raise Problem("unhealthy", f"unknown action {request['act']!r}")


def answer(arguments: "HostRequest") -> "Dict[str, Any]":
    return answer_of(lambda: run_act(arguments))
