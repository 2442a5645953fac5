"""Changes a host without Ansible. Ansible's modules use some of the same functions.

`zkprov.hosts.ansible.host` has the arguments, and `result_of` the form of the answer.
"""

import contextlib
import json
import os

from ..files.file_changes import sync_folder
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem
from ..process.command_user import ServerFiles
from ..process.host_state import (
    answer_of,
    at_rest,
    check_fence,
    content_of_folder,
    expect_server,
    fence,
    holder,
    holds_data,
    is_active,
    own_zoo_cfg,
    set_aside,
    systemctl,
    unfence,
    unit_state,
    write,
)
from .operator_commands import OperatorCommands
from .repair_files import logged_transaction, newest_dynamic_file, write_dynamic_file
from .server_files import (
    check_files,
    drop_former,
    edit_zoo_cfg,
    index_of,
    lay_files,
    lay_list,
    mark_disk,
    put_back,
    read_zoo_cfg,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict


def disable(control: str, unit: str) -> bool:
    """Keeps the unit from starting, with a marker file that it checks. Returns whether anything changed."""
    marker = os.path.join(control, "disabled")
    changed = False
    if not os.path.exists(marker):
        os.makedirs(control, mode=0o700, exist_ok=True)
        write(marker, b"")
        changed = True
    state = unit_state(unit)
    if state.get("LoadState") != "loaded":
        return changed
    if marker not in systemctl("cat", unit + ".service"):
        # only zkprov's own unit checks the marker
        folder = f"/etc/systemd/system/{unit}.service.d"
        os.makedirs(folder, mode=0o755, exist_ok=True)
        text = "# Written by zkprov: a server that left is not started again while the file is there.\n[Unit]\n"
        write(os.path.join(folder, "zkprov-retired.conf"), f"{text}ConditionPathExists=!{marker}\n".encode(), 0o644)
        systemctl("daemon-reload")
        changed = True
    if state.get("UnitFileState") in ("enabled", "enabled-runtime"):
        systemctl("disable", "--quiet", unit + ".service")
        changed = True
    return changed


def enable(control: str) -> bool:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(os.path.join(control, "disabled"))
        sync_folder(control)
        return True
    return False


FENCED = frozenset(
    ["check_files", "drop_former", "edit_zoo_cfg", "lay_files", "put_back", "lay_list", "write_dynamic_file"]
)
"""Acts for which the run must have the fence."""


def act(a: "Dict[str, Any]") -> "Any":
    """Does what `a["act"]` names. Its other arguments are in `a` too."""
    kind = a["act"]
    control = a.get("control", "")
    folders = a.get("folders", [])
    run = a.get("run", "")
    zoo_cfg = a.get("zoo_cfg", "")
    unit = a.get("unit", "")
    kept = os.path.join(control, "before-" + run)
    expect_server(a.get("user", ""), a.get("data_folders", []))
    if kind in FENCED:
        check_fence(control, run, a["attempt"])
    written = zoo_cfg
    zoo_cfg = own_zoo_cfg(control, zoo_cfg_in_use(a))
    files = a.get("files", {})
    if written != zoo_cfg and written in files:
        # paths, or path → text
        others = [path for path in files if path != written]
        files = (
            {**{p: files[p] for p in others}, zoo_cfg: files[written]} if kind == "lay_files" else [*others, zoo_cfg]
        )
    needs_rest = kind == "set_aside" or (kind in ("lay_files", "put_back", "lay_list") and not a.get("running"))
    if needs_rest and not at_rest(zoo_cfg, unit):
        raise Problem("unhealthy", "a server is running here", "stop it first")
    acts: Dict[str, Callable[[], Any]] = {
        "fence": lambda: fence(control, run, a["attempt"]),
        "unfence": lambda: unfence(control, run, a["attempt"]),
        "fenced_by": lambda: holder(control)[0] or None,
        "is_active": lambda: is_active(zoo_cfg, unit),
        "at_rest": lambda: at_rest(zoo_cfg, unit),
        "exists": lambda: os.path.isfile(zoo_cfg) or any(content_of_folder(folder) for folder in folders),
        "has_data": lambda: any(holds_data(folder) for folder in folders),
        "mark_disk": lambda: mark_disk(folders),
        "set_aside": lambda: set_aside(folders, a["label"]),
        "has_former": lambda: bool(index_of(kept)),
        "check_files": lambda: check_files(files),
        "drop_former": lambda: drop_former(kept),
        "read_zoo_cfg": lambda: read_zoo_cfg(zoo_cfg),
        "edit_zoo_cfg": lambda: edit_zoo_cfg(kept, zoo_cfg, a["text"], a["was"]),
        "lay_files": lambda: lay_files(kept, files, unit),
        "put_back": lambda: put_back(kept, unit),
        "lay_list": lambda: lay_list(a["path"], a["text"].encode(), a["list_folders"]),
        "newest_dynamic_file": lambda: newest_dynamic_file(zoo_cfg, a["list_folders"]),
        "write_dynamic_file": lambda: write_dynamic_file(zoo_cfg, a["version"], a["text"]),
        "logged_transaction": lambda: logged_transaction(a["folder"], a["zxid"]),
        "disabled": lambda: os.path.exists(os.path.join(control, "disabled")),
        "enable": lambda: enable(control),
        "disable": lambda: disable(control, unit),
        "succeeds": lambda: OperatorCommands(ServerFiles(zoo_cfg, a["user"], a["data_folders"])).succeeds(a["command"]),
    }
    if kind not in acts:
        raise Problem("unhealthy", f"unknown action {kind!r}")
    return acts[kind]()


def answer(a: "Dict[str, Any]") -> "Dict[str, Any]":
    return answer_of(lambda: act(a))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
