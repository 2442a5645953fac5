"""Runs the backup programs of `zkprov.remote` on this machine, or prepares them for another host."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from typing import Any, NamedTuple

from zkprov.debug_log import Exchange
from zkprov.hosts.transport import result_or_raise
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.resources import program
from zkprov.system.environment import for_others

QUICK_S = 60.0
"""The time limit for a program that reads a manifest."""
SLOW_S = 3600.0
"""The time limit for a program that reads all data."""
_SLOW_ACTS = frozenset({"damaged", "load", "history", "reached", "restore", "disk_files"})
_PROGRAM_OF_ACT = {"load": "backup_load", "disk_files": "disk_files", "disk_read": "disk_files"}
"""All other acts belong to the program `backup`."""


class BackupCall(NamedTuple):
    """The text of a program for another host, its arguments, and its time limit."""

    text: str
    arguments: dict[str, Any]
    timeout_s: float


def backup_program(host: InventoryHost, act: str, arguments: Mapping[str, Any]) -> BackupCall:
    """The call that does `act` on another host."""
    return BackupCall(
        text=program(_PROGRAM_OF_ACT.get(act, "backup")),
        arguments=_all_arguments(host, act, arguments),
        timeout_s=SLOW_S if act in _SLOW_ACTS else QUICK_S,
    )


def backup_variables(host: InventoryHost, arguments: Mapping[str, Any]) -> dict[str, object]:
    """Variables for the playbook that copies data."""
    return {
        "zkprov_backup_dir": host.backups,
        "zkprov_backup_keep": host.backup_keep,
        "zkprov_backup_name": arguments["name"],
        "zkprov_backup_data": True,
        "zkprov_backup_seal": False,
        "zkprov_backup_config": arguments.get("has_config", True),
        "zkprov_mounted_folders": arguments.get("mounted_folders", []),
    }


def backup_here(host: InventoryHost, act: str, arguments: Mapping[str, Any]) -> Any:
    """The result of `act` for a host that is this machine."""
    with Exchange(host.name, f"run backup {act}"):
        all_arguments = _all_arguments(host, act, arguments)
        match _PROGRAM_OF_ACT.get(act):
            case "backup_load":
                reply = _load_in_own_process(all_arguments, host.name)
            case "disk_files":
                from zkprov.remote.backup import disk_files

                reply = disk_files.answer(all_arguments)
            case _:
                from zkprov.remote.backup import actions

                reply = actions.answer(all_arguments)
        return result_or_raise(reply, act, host.name)


def _load_in_own_process(arguments: Mapping[str, Any], place: str) -> Any:
    """The program starts a server, which must end with it in any case."""
    literal = json.dumps(json.dumps(arguments))
    text = f"import json\nARGUMENTS = json.loads({literal})\n{program('backup_load')}"
    process = subprocess.run(
        [sys.executable, "-"],
        input=text.encode(),
        capture_output=True,
        check=False,
        timeout=SLOW_S,
        env=for_others(os.environ),
    )
    try:
        return json.loads(process.stdout)
    except json.JSONDecodeError:
        last_line = process.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        reason = last_line or "no answer"
        raise NotHealthyError(f"load: {reason}"[:300], place=place) from None


def _all_arguments(host: InventoryHost, act: str, of_act: Mapping[str, Any]) -> dict[str, Any]:
    arguments: dict[str, Any] = {
        "act": act,
        "host": host.name,
        "dir": host.backups,
        "keep": host.backup_keep,
        "zoo_cfg": host.zoo_cfg,
        "config_dir": host.config_dir,
        "data_dir": host.data_dir,
        "data_log_dir": host.data_log_dir,
        **of_act,
    }
    if act == "load":
        arguments |= {
            "java": host.java,
            "classpath": host.classpath,
            "install_dir": host.install_dir,
            "flags": list(host.flags),
            "unit": host.unit,
            "user": "" if host.is_local or host.has_image else host.user,
        }
    return arguments
