"""Runs the backup programs of `zkprov.remote` on this machine, or prepares them for another host."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from typing import Any

import msgspec

from zkprov.debug_log import Exchange
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, NotSwitchable, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.resources import program
from zkprov.system.environment import for_others

QUICK_S = 60.0
SLOW_S = 3600.0
"""Time limits for programs that read a manifest, and for those that read all data."""
_SLOW = frozenset({"damaged", "load", "history", "reached", "restore", "disk_files"})
_OF_DISKS = frozenset({"disk_files", "disk_read"})


class _Answer(msgspec.Struct):
    """See `remote.problem.result_of`."""

    ok: Any = None
    problem: str = ""
    text: str = ""
    remedy: str = ""


_ANSWER = msgspec.json.Decoder(_Answer)
_KINDS: dict[str, type[ZkprovError]] = {"busy": BusyError, "interrupted": InterruptedRun, "fixed": NotSwitchable}


def result_or_raise(said: Any, act: str, name: str) -> Any:
    """The result of a program on the host `name`. Raises the problem that it reported."""
    try:
        answer = msgspec.convert(said, _Answer)
    except msgspec.ValidationError:
        raise NotHealthyError(f"{act}: unexpected answer", place=name) from None
    if not answer.problem:
        return answer.ok
    raise problem_of(answer.problem, answer.text, answer.remedy, name)


def problem_of(kind: str, text: str, remedy: str, place: str) -> ZkprovError:
    """The exception for a problem that a program of `zkprov.remote` reported. `place`: the host's name."""
    return _KINDS.get(kind, NotHealthyError)(text, place=place, remedy=remedy)


def backup_here(host: InventoryHost, act: str, given: Mapping[str, Any]) -> Any:
    """On this machine."""
    with Exchange(host.name, f"run backup {act}"):
        return _run_here(host, act, given)


def _run_here(host: InventoryHost, act: str, given: Mapping[str, Any]) -> Any:
    arguments = _arguments(host, act, given)
    if act in _OF_DISKS:
        from zkprov.remote.backup import disk_files

        return result_or_raise(disk_files.answer(arguments), act, host.name)
    if act != "load":
        from zkprov.remote.backup import actions as backup

        return result_or_raise(backup.answer(arguments), act, host.name)
    # in its own process, because the server that it starts must end with it in any case
    text = f"import json\nARGUMENTS = json.loads({json.dumps(json.dumps(arguments))})\n{program('backup_load')}"
    done = subprocess.run(
        [sys.executable, "-"],
        input=text.encode(),
        capture_output=True,
        check=False,
        timeout=SLOW_S,
        env=for_others(os.environ),
    )
    try:
        return result_or_raise(json.loads(done.stdout), act, host.name)
    except json.JSONDecodeError:
        last = done.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        raise NotHealthyError(f"{act}: {last or 'no answer'}"[:300], place=host.name) from None


def backup_program(host: InventoryHost, act: str, given: Mapping[str, Any]) -> tuple[str, dict[str, Any], float]:
    """The program for another host, its arguments and its time limit in seconds."""
    name = "backup_load" if act == "load" else "disk_files" if act in _OF_DISKS else "backup"
    return program(name), _arguments(host, act, given), SLOW_S if act in _SLOW else QUICK_S


def backup_variables(host: InventoryHost, given: Mapping[str, Any]) -> dict[str, str | float | bool]:
    """Variables for the playbook that copies data."""
    return {
        "zkprov_backup_dir": host.backups,
        "zkprov_backup_keep": host.backup_keep,
        "zkprov_backup_name": given["name"],
        "zkprov_backup_data": True,
        "zkprov_backup_seal": False,
    }


def _arguments(host: InventoryHost, act: str, given: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = {
        "act": act,
        "host": host.name,
        "dir": host.backups,
        "keep": host.backup_keep,
        "zoo_cfg": host.zoo_cfg,
        "config_dir": host.config_dir,
        "data_dir": host.data_dir,
        "data_log_dir": host.data_log_dir,
        **given,
    }
    if act == "load":
        found |= {
            "java": host.java,
            "classpath": host.classpath,
            "install_dir": host.install_dir,
            "flags": list(host.flags),
            "unit": host.unit,
            "user": host.user if host.connection != "local" else "",
        }
    return found
